/// What a member has shown to be on its disk. Raft's safety rests on its never forgetting that
/// (docs/internals/decisions/0053).
package struct DiskPromise: Equatable, Sendable {
    /// It has stored this term or a later one.
    package var term = Term.zero
    /// While it is in that term, its log reaches this index. A later leader may replace entries that are not committed.
    package var matchIndex = LogIndex.zero
    /// Its log reaches this index for ever.
    package var committedIndex = LogIndex.zero

    package init(term: Term = .zero, matchIndex: LogIndex = .zero, committedIndex: LogIndex = .zero) {
        self.term = term
        self.matchIndex = matchIndex
        self.committedIndex = committedIndex
    }

    fileprivate mutating func add(_ other: DiskPromise) {
        if other.term > term { matchIndex = .zero }
        term = max(term, other.term)
        if other.term == term { matchIndex = max(matchIndex, other.matchIndex) }
        committedIndex = max(committedIndex, other.committedIndex)
    }
}

extension Raft {
    /// What a peer has shown to this member since this one started.
    package func promise(of member: MemberID) -> DiskPromise {
        var promise = promises[member] ?? DiskPromise()
        if let position = leaderState.position(of: member), leaderState.peers[position].match > .zero {
            let match = leaderState.peers[position].match
            promise.add(DiskPromise(term: term, matchIndex: match, committedIndex: min(match, commitIndex)))
        }
        return promise
    }

    /// Whether this member has all that it has promised to a peer. A loss that it knows of is handled as such.
    package func keeps(_ promise: DiskPromise) -> Bool {
        guard term >= promise.term else { return false }
        let needed = max(promise.committedIndex, term == promise.term ? promise.matchIndex : .zero)
        return log.lastIndex >= needed || hasPossibleLogLoss
    }

    /// Call this before a leadership ends, and before its term does.
    mutating func rememberFollowers() {
        for peer in leaderState.peers where peer.match > .zero { rememberPromise(of: peer.id) }
    }

    /// Remembers that a peer has stored the current term, and what it has acknowledged to this member as its leader.
    mutating func rememberPromise(of member: MemberID) {
        var promise = promise(of: member)
        promise.add(DiskPromise(term: term))
        promises[member] = promise
        guard promises.count > 2 * RaftLimits.membersMax else { return }
        promises = promises.filter { [configuration] in configuration.member($0.key) != nil }
    }
}
