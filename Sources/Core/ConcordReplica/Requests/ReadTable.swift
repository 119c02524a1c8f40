import ConcordModel
import ConcordRaft

/// A client's read that has not been answered yet.
struct PendingRead {
    enum Question {
        case query(Query)
        case cluster
        /// A backup. If there is no leader, a local backup also includes the unapplied log entries.
        case backup(isLocal: Bool)
        case poll(Poll)
        case watch([WatchRequest])
        /// A lease lookup, with the remaining time reported by the leader.
        case lease(LeaseID, remainingMilliseconds: UInt64)
        /// A keep-alive forwarded by member `from`, or received from a local client if `from` is `nil`.
        case keepAlive(id: UInt64, KeepAlive, from: MemberID?)
        /// A write or leadership transfer whose caller's rights must be checked on an up-to-date state.
        indirect case admission(ReplicaRequest)
    }

    var request: RequestID
    var deadline: UInt64
    var question: Question
    var minimum: Revision
    var principal = Principal.anonymous
    /// Whether this is a local read, which may be checked against outdated tokens.
    var skipsBarrier = false
    /// The minimum revision to wait for once the caller's rights have been checked.
    var deferredMinimum = Revision.zero
}

/// Pending linearizable reads. Each waits for a read barrier (ReadIndex) to start, then for a quorum to confirm it,
/// then for its index to be applied.
///
/// A barrier serves only the reads that arrived before it started (Raft dissertation §6.4). Reusing a barrier causes
/// stale reads, as in etcd issue 20418.
struct ReadTable {
    struct Group {
        var barrier: UInt64
        var begunAt: UInt64
        var reads: [PendingRead]
    }

    /// Reads that arrived after the last barrier started.
    private var newReads: [PendingRead] = []
    private var awaitingBarrier: [Group] = []
    /// Reads with a confirmed barrier, waiting for `index` and their minimum revision to be applied.
    private var awaitingApply: [(index: LogIndex, reads: [PendingRead])] = []
    /// Whether some reads are ready but were deferred to the next turn.
    private(set) var hasAnswerable = false
    /// The index of the first barrier confirmed since this member started.
    private(set) var firstConfirmed: LogIndex?
    private var lastBarrier: UInt64
    private(set) var count = 0

    /// - Parameter boot: prefixes the barrier ids, so that a response from before a restart matches no new barrier.
    init(boot: UInt64) {
        lastBarrier = boot << 32
    }

    mutating func append(_ read: PendingRead) {
        newReads.append(read)
        count += 1
    }

    /// Adds a local read, which skips the barrier and waits only for its minimum revision.
    mutating func appendLocal(_ read: PendingRead) {
        awaitingApply.append((.zero, [read]))
        count += 1
    }

    /// Starts a barrier for all new reads. The first barrier after startup runs even without reads, to learn the index
    /// this member must apply before it serves local reads.
    /// - Returns: a unique barrier id, or `nil` if no reads are waiting or too many barriers are in flight.
    mutating func beginBarrier(now: UInt64) -> UInt64? {
        let isFirst = firstConfirmed == nil && awaitingBarrier.isEmpty
        guard isFirst || !newReads.isEmpty, awaitingBarrier.count < ReplicaLimits.barriersInFlightMax else {
            return nil
        }
        lastBarrier += 1
        awaitingBarrier.append(Group(barrier: lastBarrier, begunAt: now, reads: newReads))
        newReads = []
        return lastBarrier
    }

    mutating func ready(_ barrier: ReadyBarrier) {
        guard let position = awaitingBarrier.firstIndex(where: { $0.barrier == barrier.id }) else { return }
        firstConfirmed = firstConfirmed ?? barrier.index
        awaitingApply.append((barrier.index, awaitingBarrier.remove(at: position).reads))
    }

    /// Requeues the reads of a failed barrier for the next one.
    mutating func lost(_ barrier: UInt64) {
        guard let position = awaitingBarrier.firstIndex(where: { $0.barrier == barrier }) else { return }
        newReads.append(contentsOf: awaitingBarrier.remove(at: position).reads)
    }

    /// Treats barriers started at or before `time` as lost.
    mutating func giveUp(begunUntil time: UInt64) {
        for group in awaitingBarrier where group.begunAt <= time { lost(group.barrier) }
    }

    /// Removes and returns the reads that can be answered from the applied state.
    mutating func takeAnswerable(applied: LogIndex, revision: Revision) -> [PendingRead] {
        guard !awaitingApply.isEmpty else { return [] }
        var answerable: [PendingRead] = []
        var waiting: [(index: LogIndex, reads: [PendingRead])] = []
        for (index, reads) in awaitingApply {
            guard index <= applied else {
                waiting.append((index, reads))
                continue
            }
            let tooEarly = reads.filter { $0.minimum > revision }
            answerable.append(contentsOf: tooEarly.isEmpty ? reads : reads.filter { $0.minimum <= revision })
            if !tooEarly.isEmpty { waiting.append((index, tooEarly)) }
        }
        awaitingApply = waiting
        count -= answerable.count
        return answerable
    }

    /// Requeues, at the front, the ready reads that did not fit in this turn.
    mutating func putBack(_ reads: [PendingRead]) {
        hasAnswerable = !reads.isEmpty
        guard hasAnswerable else { return }
        awaitingApply.insert((.zero, reads), at: 0)
        count += reads.count
    }

    /// Returns the leases with a pending renewal that `isAllowed`.
    func keptAliveLeases(where isAllowed: (KeepAlive, LeaseID) -> Bool) -> Set<LeaseID> {
        var leases: Set<LeaseID> = []
        func add(_ reads: [PendingRead]) {
            for read in reads {
                if case .keepAlive(_, let keepAlive, _) = read.question, keepAlive.renews {
                    leases.formUnion(keepAlive.leases.filter { isAllowed(keepAlive, $0) })
                }
            }
        }
        add(newReads)
        for group in awaitingBarrier { add(group.reads) }
        for group in awaitingApply { add(group.reads) }
        return leases
    }

    /// Requeues reads that cannot be answered until another entry is applied.
    mutating func returnUndecided(_ reads: [PendingRead]) {
        guard !reads.isEmpty else { return }
        awaitingApply.append((.zero, reads))
        count += reads.count
    }

    /// Removes and returns the reads that match the predicate.
    mutating func remove(where leaves: (PendingRead) -> Bool) -> [PendingRead] {
        var removed: [PendingRead] = []
        func keep(_ reads: inout [PendingRead]) {
            guard reads.contains(where: leaves) else { return }
            removed.append(contentsOf: reads.filter(leaves))
            reads.removeAll(where: leaves)
        }
        keep(&newReads)
        for position in awaitingBarrier.indices { keep(&awaitingBarrier[position].reads) }
        for position in awaitingApply.indices { keep(&awaitingApply[position].reads) }
        awaitingApply.removeAll { $0.reads.isEmpty }
        if awaitingApply.isEmpty { hasAnswerable = false }
        count -= removed.count
        return removed
    }
}
