import ConcordBytes
import ConcordModel
package import ConcordRaft
import ConcordStorage

// Notices a data directory that has gone back in time, or has been removed. See docs/internals/decisions/0053.

/// What this member knows of its own run and of its peers'.
struct RunDirectory: Sendable {
    let own: Run
    private let startedAt: UInt64
    private var peers: [MemberID: Run] = [:]
    /// The peers that have told what they remember.
    private var witnesses: Set<MemberID> = []

    init(boot: UInt64, seed: UInt64, now: UInt64) {
        var random = SeededRandom(seed: seed ^ boot << 32)
        // Writes are numbered from here, and must stay below 2⁵³ in JSON.
        own = Run(boot: boot, number: 1 + random.below(1 << 52))
        startedAt = now
    }

    /// Where the numbers of this run's writes begin, so that no write finds the outcome of another run's. A directory
    /// has its first boot only once.
    var firstSequence: UInt64 { own.boot == 1 ? 1 : own.number }

    subscript(peer: MemberID) -> Run { peers[peer] ?? .none }

    mutating func heard(_ peer: MemberID, _ run: Run) {
        witnesses.insert(peer)
        if run.boot > self[peer].boot { peers[peer] = run }
    }

    /// Whether a member that may remember more has yet to say so, and has not had an election timeout for that.
    func awaitsWitness(among members: [MemberID], now: UInt64, timeout: UInt64) -> Bool {
        own.boot > 1 && now < startedAt + timeout && !members.allSatisfy(witnesses.contains)
    }
}

extension Replica {
    package func recollection(of peer: MemberID) -> Recollection {
        Recollection(sender: runs.own, receiver: runs[peer], promise: raft?.promise(of: peer) ?? DiskPromise())
    }

    mutating func receive(_ recollection: Recollection, from sender: MemberID) {
        runs.heard(sender, recollection.sender)
        if let evidence = evidence(in: recollection, of: sender) { haltAfterRollback(evidence) }
    }

    /// - Returns: `nil` if this member has all that a peer remembers of it.
    package func evidence(in recollection: Recollection, of sender: MemberID) -> RollbackEvidence? {
        if recollection.receiver.boot >= record.boot, recollection.receiver != runs.own {
            return .laterRun(witness: sender)
        }
        let isKept = raft?.keeps(recollection.promise) ?? (recollection.promise == DiskPromise())
        return isKept ? nil : .brokenPromise(witness: sender)
    }

    /// Whether a request for a vote comes too early. Its sender asks again.
    @inline(never) mutating func withholdsVote(_ message: Message) -> Bool {
        switch message.body {
        case .preVoteRequest, .voteRequest:
            let others = peers.members.map(\.id).filter { $0 != record.id && waitsFor($0) }
            return runs.awaitsWitness(among: others, now: now, timeout: start.raft.electionTimeoutMilliseconds)
        default: return false
        }
    }

    // MARK: Leaving

    mutating func haltAfterRollback(_ evidence: RollbackEvidence) {
        guard !isHalting else { return }
        effects.halt = .rolledBack(evidence)
        leaveConsensus()
        endAllRequests()
    }

    /// Stops voting and acknowledging for good. The state and the log stay in memory, for a local backup.
    mutating func leaveConsensus() {
        raft?.retire()
        processRaftOutput()
        durability.dropAll()
    }
}
