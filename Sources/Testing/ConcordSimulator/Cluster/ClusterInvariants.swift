package import ConcordRaft

/// Tracks every member's disk writes and messages, across crashes, and records invariant violations. It checks the
/// safety properties of figure 3.2 in the Raft dissertation over the whole run, one vote per term, and that no message
/// reveals state before that state is durable.
///
/// It rebuilds each log from the writes alone and never queries the members.
package struct ClusterInvariants {
    private struct Place: Hashable {
        var index: UInt64
        var term: UInt64
    }

    private struct Vote: Hashable {
        var voter: MemberID
        var term: Term
    }

    /// A member's state, rebuilt from its writes. The logs store only terms; `written` holds the full entries.
    private struct ShadowMember {
        var hardState = HardState(term: .zero, votedFor: nil)
        /// The in-memory log of the running process.
        var memory: [Term] = []
        /// The log known to be durable. The disk may hold more.
        var durable: [Term] = []
        var pending: [LogWrite] = []
        /// The last index covered by a durable snapshot, regardless of the log.
        var snapshot = LogIndex.zero
        /// Logs lost to a wipe or to bit rot. They still count as copies of their entries: a wiped member never votes
        /// again, and a member with log loss votes as if it still had the entries.
        var lost: [[Term]] = []
        /// The highest commit index reported in this boot.
        var commit = 0
    }

    package private(set) var violations: [String] = []
    private var shadowMembers: [ShadowMember]
    private var written: [Place: (entry: Entry, previousTerm: Term)] = [:]
    private var committed: [Term] = []
    /// For each committed entry, the term of the member that first reported it committed.
    private var committedInTerm: [Term] = []
    private var leaders: [Term: MemberID] = [:]
    private var leaderPositions: [Term: Int] = [:]
    private var votes: [Vote: MemberID] = [:]
    /// The target and term of every `timeoutNow` message.
    private var orders: Set<Vote> = []
    var configurations: ConfigurationTracker
    /// The number of entries that followers discarded in favour of a leader's log or snapshot.
    private(set) var truncatedCount = 0

    package init(members: Int) {
        shadowMembers = Array(repeating: ShadowMember(), count: members)
        configurations = ConfigurationTracker(members: members)
    }

    func isLeader(_ member: Int, of term: Term) -> Bool { leaderPositions[term] == member }

    var committedCount: Int { committed.count }
    var lastCommittedTerm: Term? { committed.last }

    /// Whether every other voter in the member's configuration has persisted more of the member's log than it has.
    func othersHavePersistedMore(than member: Int) -> Bool {
        let (memory, count) = (shadowMembers[member].memory, shadowMembers[member].durable.count)
        guard count < memory.count, let voters = configurations.votersExcept(member) else { return false }
        return voters.allSatisfy { other in
            shadowMembers[other].durable.count > count && shadowMembers[other].durable[count] == memory[count]
        }
    }

    func term(before entry: Entry) -> Term {
        written[Place(index: entry.index.rawValue, term: entry.term.rawValue)]?.previousTerm ?? .zero
    }

    func durableTerm(of member: Int) -> Term { shadowMembers[member].hardState.term }

    private mutating func note(_ violation: String) {
        if violations.count < 20 { violations.append(violation) }
    }

    // MARK: Disks

    /// Checks the state recovered at startup. Durable writes must survive; writes in flight may or may not.
    /// - Parameter snapshot: the last entry covered by the newest snapshot.
    /// - Parameter released: the position just before `entries`.
    package mutating func recordStart(
        _ member: Int, hardState: HardState, snapshot: LogPosition? = nil, released: LogPosition = .start,
        entries: [Entry]
    ) {
        let old = shadowMembers[member]
        var kept = old.durable.count
        for write in old.pending {
            if write.base != nil { kept = 0 }
            if let first = write.entries.first { kept = min(kept, Int(first.index.rawValue) - 1) }
        }
        if let snapshot, !holds(snapshot, old.durable) { kept = 0 }
        var lost = old.lost
        let before = committedTerms(upTo: released, of: member)
        let terms = before + entries.map(\.term)
        // A member that knows of a log loss, and where its log ended, votes as if it still had the entries.
        let possibleLogLoss = hardState.possibleLogLoss.flatMap { terms.last ?? .zero < $0.term ? $0 : nil }
        let mayLackSnapshot = possibleLogLoss.map { $0.claim?.index ?? old.snapshot >= old.snapshot } ?? false
        // A snapshot may extend past the durable log, but the member has never acknowledged that part.
        let relied = min(Int(old.snapshot.rawValue), old.durable.count)
        if terms.count < relied, !mayLackSnapshot {
            note("member \(member + 1) lost the snapshot up to \(old.snapshot.rawValue), and its log does not hold it")
        }
        if terms.count < kept || !terms.prefix(kept).elementsEqual(old.durable.prefix(kept)) {
            let end = LastEntry(term: old.durable[kept - 1], index: LogIndex(UInt64(kept)))
            if let possibleLogLoss, possibleLogLoss.claim ?? end >= end {
                lost.append(Array(old.durable.prefix(kept)))
            } else {
                note("member \(member + 1) recovered \(terms.count) entries and not the \(kept) that were durable")
            }
        }
        if hardState.term < old.hardState.term {
            note("member \(member + 1) forgot term \(old.hardState.term.rawValue)")
        } else if hardState.term == old.hardState.term, let vote = old.hardState.votedFor, hardState.votedFor != vote {
            note("member \(member + 1) forgot its vote in term \(hardState.term.rawValue)")
        }
        shadowMembers[member] = ShadowMember(
            hardState: hardState, memory: before, durable: terms, snapshot: snapshot?.index ?? .zero, lost: lost,
            commit: Int(snapshot?.index.rawValue ?? 0))
        takeCommittedConfigurations(of: member, upTo: before.count)
        record(entries, of: member)
    }

    /// Checks that a snapshot covers only committed entries.
    package mutating func checkSnapshotPosition(_ position: LogPosition, at member: Int) {
        _ = committedTerms(upTo: position, of: member)
    }

    package mutating func recordDurableSnapshot(_ position: LogPosition, at member: Int) {
        _ = committedTerms(upTo: position, of: member)
        shadowMembers[member].snapshot = max(shadowMembers[member].snapshot, position.index)
    }

    /// Resets the member's configurations to those in the first `count` committed entries.
    private mutating func takeCommittedConfigurations(of member: Int, upTo count: Int) {
        configurations.truncate(member, after: 0)
        for position in 0..<min(count, committed.count) {
            guard let entry = entry(position, committed[position]), entry.kind == .configuration else { continue }
            configurations.append(entry, of: member, isNew: false)
        }
    }

    private func holds(_ position: LogPosition, _ terms: [Term]) -> Bool {
        let count = Int(position.index.rawValue)
        return count > 0 && count <= terms.count && terms[count - 1] == position.term
    }

    /// Returns the terms of the entries up to `position`, and checks that they are committed.
    private mutating func committedTerms(upTo position: LogPosition, of member: Int) -> [Term] {
        if position.index == .zero { return [] }
        if !holds(position, committed) {
            note("member \(member + 1) treats uncommitted entry \(position.index.rawValue) as committed")
        }
        return Array(committed.prefix(Int(position.index.rawValue)))
    }

    package mutating func recordWipe(_ member: Int) {
        let (durable, lost) = (shadowMembers[member].durable, shadowMembers[member].lost)
        shadowMembers[member] = ShadowMember(lost: durable.isEmpty ? lost : [durable])
    }

    /// Records that the member has regained the entries that its disk lost.
    mutating func recordRepair(_ member: Int) { shadowMembers[member].lost = [] }

    /// Records writes that were issued but are not yet durable.
    package mutating func recordPendingWrites(_ writes: [LogWrite], by member: Int) {
        for write in writes {
            if let base = write.base {
                truncatedCount += shadowMembers[member].memory.count
                shadowMembers[member].memory = committedTerms(upTo: base, of: member)
                takeCommittedConfigurations(of: member, upTo: shadowMembers[member].memory.count)
            }
            record(write.entries, of: member)
            shadowMembers[member].pending.append(write)
        }
    }

    package mutating func durable(_ sequence: WriteSequence, at member: Int) {
        while let write = shadowMembers[member].pending.first, write.sequence <= sequence {
            shadowMembers[member].pending.removeFirst()
            if let hardState = write.hardState { votes(hardState, at: member) }
            if let base = write.base { shadowMembers[member].durable = committedTerms(upTo: base, of: member) }
            guard let first = write.entries.first else { continue }
            let keep = Int(first.index.rawValue) - 1
            if shadowMembers[member].durable.count < keep {
                note("member \(member + 1) wrote entry \(keep + 1) after a gap")
            }
            shadowMembers[member].durable.removeSubrange(min(keep, shadowMembers[member].durable.count)...)
            for entry in write.entries { shadowMembers[member].durable.append(entry.term) }
        }
    }

    private mutating func votes(_ new: HardState, at member: Int) {
        let old = shadowMembers[member].hardState
        if new.term < old.term {
            note("member \(member + 1) went from term \(old.term.rawValue) back to \(new.term.rawValue)")
        } else if new.term == old.term, old.votedFor != nil, new.votedFor != old.votedFor {
            note("member \(member + 1) changed its vote in term \(new.term.rawValue)")
        }
        shadowMembers[member].hardState = new
    }

    /// Checks log matching by induction: each (index, term) has exactly one content and one predecessor.
    private mutating func record(_ entries: [Entry], of member: Int) {
        guard let first = entries.first else { return }
        let keep = Int(first.index.rawValue) - 1
        guard keep <= shadowMembers[member].memory.count else {
            return note("member \(member + 1) appends entry \(keep + 1) after a gap")
        }
        truncatedCount += shadowMembers[member].memory.count - keep
        configurations.truncate(member, after: first.index.rawValue - 1)
        shadowMembers[member].memory.removeSubrange(keep...)
        var previous = shadowMembers[member].memory.last ?? .zero
        for entry in entries {
            let place = Place(index: entry.index.rawValue, term: entry.term.rawValue)
            if entry.kind == .configuration { configurations.append(entry, of: member, isNew: written[place] == nil) }
            if let known = written[place] {
                if known.previousTerm != previous || known.entry != entry {
                    note("two entries at index \(entry.index.rawValue) of term \(entry.term.rawValue)")
                }
            } else {
                written[place] = (entry, previous)
            }
            previous = entry.term
            shadowMembers[member].memory.append(entry.term)
        }
    }

    // MARK: Elections and commitment

    /// Checks election safety and leader completeness when a member wins an election.
    package mutating func recordLeader(_ member: Int, id: MemberID, term: Term) {
        if let other = leaders[term], other != id { note("\(id) and \(other) both lead term \(term.rawValue)") }
        guard leaders.updateValue(id, forKey: term) == nil else { return }
        leaderPositions[term] = member
        if let latest = configurations.latest(of: member) {
            let supporters = latest.members.map(\.id).filter { $0 == id || votes[Vote(voter: $0, term: term)] == id }
            if !latest.isQuorum(Set(supporters)) {
                note(
                    "\(id) leads term \(term.rawValue) by \(supporters.count) votes of \(latest.members.count) members")
            }
        }
        let log = shadowMembers[member].memory
        for position in committed.indices where committedInTerm[position] < term {
            if position >= log.count || log[position] != committed[position] {
                return note("the leader of term \(term.rawValue) lacks committed entry \(position + 1)")
            }
        }
    }

    /// Checks state machine safety, and that each committed entry is actually on the disks of a quorum.
    package mutating func recordCommit(_ member: Int, upTo index: LogIndex, term: Term) {
        let end = Int(index.rawValue)
        guard end > shadowMembers[member].commit else {
            if end < shadowMembers[member].commit { note("member \(member + 1) lowered its commit index") }
            return
        }
        guard end <= shadowMembers[member].memory.count else {
            return note("member \(member + 1) commits \(end) of \(shadowMembers[member].memory.count) entries")
        }
        // A leader commits by counting replicas only for entries of its own term (dissertation §3.6.2).
        if leaderPositions[term] == member, let last = shadowMembers[member].memory[..<end].last, last != term {
            note("the leader of term \(term.rawValue) commits up to entry \(end), of term \(last.rawValue)")
        }
        for position in shadowMembers[member].commit..<end { recordCommit(position, of: member, in: term) }
        shadowMembers[member].commit = end
    }

    private mutating func recordCommit(_ position: Int, of member: Int, in term: Term) {
        let own = shadowMembers[member].memory[position]
        if position < committed.count {
            if committed[position] != own { note("member \(member + 1) commits another entry at \(position + 1)") }
            return
        }
        let holders = shadowMembers.indices.filter { member in
            ([shadowMembers[member].durable] + shadowMembers[member].lost).contains {
                position < $0.count && $0[position] == own
            }
        }
        if !configurations.areQuorum(holders, at: UInt64(position + 1), leader: leaderPositions[term] ?? member) {
            let count = "\(holders.count) of \(shadowMembers.count)"
            note("entry \(position + 1) was committed while \(count) disks held it, which is not a quorum")
        }
        if let last = committed.last, let before = entry(position - 1, last), let now = entry(position, own),
            before.clock > now.clock
        {
            note("the cluster clock went back at entry \(position + 1)")
        }
        committed.append(own)
        committedInTerm.append(term)
    }

    /// Checks the configurations appended in this turn against the committed log.
    mutating func checkNewConfigurations() {
        guard !configurations.unchecked.isEmpty else { return }
        for broken in configurations.brokenRules(committedTerms: committed) { note(broken) }
    }

    /// The configurations that may end up in force: the last committed one, and later ones in any log that contains it.
    var possibleConfigurations: [Configuration] {
        configurations.possible(committed: committed.map(\.rawValue))
    }

    /// The newest configuration that is committed or may still be.
    var latestConfiguration: Configuration? {
        configurations.possible(committed: committed.map(\.rawValue), includesReplaced: false).last
    }

    /// Everything that was committed, in order.
    var committedEntries: [Entry] {
        committed.indices.compactMap { entry($0, committed[$0]) }
    }

    private func entry(_ position: Int, _ term: Term) -> Entry? {
        written[Place(index: UInt64(position + 1), term: term.rawValue)]?.entry
    }

    // MARK: Messages

    /// Checks that an outgoing message is backed by the sender's durable state.
    /// - Parameter target: the receiver's position, if the receiver is up.
    package mutating func checkMessage(_ message: Message, from member: Int, to target: Int? = nil) {
        let (id, term, disk) = (message.from, message.term, shadowMembers[member].hardState)
        switch message.body {
        case .preVoteRequest:
            if term > disk.term.next { note("\(id) asked for pre-votes in a term before its own was durable") }
            return
        case .voteRequest(let request):
            recordVote(of: id, for: id, in: term, disk: disk)
            // A false transfer flag would bypass leader stickiness (dissertation §4.2.3).
            if request.isByTransfer, !orders.contains(Vote(voter: id, term: Term(term.rawValue - 1))) {
                note("\(id) campaigns in term \(term.rawValue) as if its leader had asked for it")
            }
        case .timeoutNow:
            orders.insert(Vote(voter: message.to, term: term))
            if let target { handsOver(term, from: member, to: target) }
        case .voteResponse(let response) where response.granted:
            recordVote(of: id, for: message.to, in: term, disk: disk)
        case .appendResponse(let response):
            guard case .matched(let index) = response.result, disk.term == term else { break }
            if index <= shadowMembers[member].snapshot { break }
            if Int(index.rawValue) > shadowMembers[member].durable.count {
                note("member \(member + 1) acknowledged entry \(index.rawValue) before it was durable")
            } else if index > .zero, let own = leaderTerm(of: index, in: term),
                own != shadowMembers[member].durable[Int(index.rawValue) - 1]
            {
                note("member \(member + 1) acknowledged entry \(index.rawValue) that is not its leader's")
            }
        default:
            break
        }
        if term > disk.term { note("member \(member + 1) showed term \(term.rawValue) before it was durable") }
    }

    /// Checks that a transfer target has persisted the leader's whole log. Otherwise it wins late or not at all
    /// (dissertation §3.10).
    private mutating func handsOver(_ term: Term, from leader: Int, to target: Int) {
        let (log, disk) = (shadowMembers[leader].memory, shadowMembers[target])
        let isInSnapshot = disk.snapshot.rawValue > UInt64(disk.durable.count)
        let other = isInSnapshot ? Array(committed.prefix(Int(disk.snapshot.rawValue))) : disk.durable
        // A target may have lost acknowledged entries to a wipe, to bit rot, or to the leader of a later term.
        guard disk.lost.isEmpty, disk.hardState.term <= term, !other.starts(with: log) else { return }
        note("the leader of term \(term.rawValue) hands over to member \(target + 1), which lacks some of its log")
    }

    func leader(of term: Term) -> MemberID? { leaders[term] }

    /// Returns the term at `index` in the log of the leader of `term`, or `nil` if that leader has moved to a later
    /// term.
    private func leaderTerm(of index: LogIndex, in term: Term) -> Term? {
        guard let position = leaderPositions[term] else { return nil }
        let mirror = shadowMembers[position]
        let hasLaterTerm =
            mirror.hardState.term > term || mirror.pending.contains { ($0.hardState?.term ?? .zero) > term }
        guard !hasLaterTerm, Int(index.rawValue) <= mirror.memory.count else { return nil }
        return mirror.memory[Int(index.rawValue) - 1]
    }

    private mutating func recordVote(of voter: MemberID, for candidate: MemberID, in term: Term, disk: HardState) {
        let vote = Vote(voter: voter, term: term)
        if let other = votes[vote], other != candidate { note("\(voter) voted twice in term \(term.rawValue)") }
        votes[vote] = candidate
        if disk.term == term, disk.votedFor != candidate {
            note("\(voter) gave its vote in term \(term.rawValue) before it was durable")
        }
    }
}
