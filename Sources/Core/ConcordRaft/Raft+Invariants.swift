import ConcordBytes

extension Raft {
    /// The order of the log's positions, as it must be once the output has been taken:
    ///
    ///     released ≤ delivered ≤ committed ≤ last
    ///                              durable ≤ last
    ///              a follower's match < its next ≤ last + 1
    ///
    /// - Parameter taken: the last entry that the caller has got, or `nil` if it discards them.
    package func brokenInvariants(taken: LogIndex?) -> [String] {
        let peers = role == .leader ? leaderState.peers : []
        let invariants: Invariants = [
            "only delivered entries are released": log.released.index <= deliveredIndex,
            "the caller has all delivered entries": taken ?? deliveredIndex == deliveredIndex,
            "only committed entries are delivered": deliveredIndex <= commitIndex,
            "the log has all committed entries": commitIndex <= log.lastIndex,
            "the log has all durable entries": persistence.durableIndex <= log.lastIndex,
            "no entry is of a later term than this member": log.lastTerm <= term,
            "the log has its configuration": log.configurationIndex <= log.lastIndex,
            "a leader follows itself": (role == .leader) == (leader == id),
            "a leader's log ends in its term": role != .leader || log.lastTerm == term,
            "a follower's next entry is after its match": peers.allSatisfy { $0.match < $0.next },
            "a follower's next entry is in the log or follows it": peers.allSatisfy { $0.next <= log.lastIndex.next },
        ]
        return invariants.broken
    }
}
