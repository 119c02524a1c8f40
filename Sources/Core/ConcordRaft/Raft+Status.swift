/// A member's replication progress, as seen by the leader.
package struct MemberProgress: Equatable, Sendable {
    package var id: MemberID
    /// The member's log is durable and matches the leader's up to this index.
    package var matchIndex: LogIndex
    package var nextIndex: LogIndex
    /// The time since the leader last heard from the member.
    package var silentMilliseconds: UInt64
    /// Whether the member lacks entries that the leader has compacted.
    package var needsSnapshot: Bool

    package init(
        id: MemberID, matchIndex: LogIndex, nextIndex: LogIndex, silentMilliseconds: UInt64,
        needsSnapshot: Bool = false
    ) {
        self.id = id
        self.matchIndex = matchIndex
        self.nextIndex = nextIndex
        self.silentMilliseconds = silentMilliseconds
        self.needsSnapshot = needsSnapshot
    }
}

/// What a driver looks at in every turn.
package struct RaftPosition: Sendable {
    package var commitIndex = LogIndex.zero
    package var lastIndex = LogIndex.zero
    package var configurationIndex = LogIndex.zero
    package var clusterClock: UInt64 = 0
    package var nextDeadline = UInt64.max
    package var hasLaggingPeers = false
    package var mayHaveLogLoss = false
    /// Whether `readUndeliveredEntries`, `evictEntries` or `takeLogReads` may have anything to do.
    package var hasCacheWork = false
    package var leaderlessCause: LeaderlessCause?

    /// The position of a member without a cluster.
    package static var none: RaftPosition { RaftPosition() }
}

extension Raft {
    /// As a mutating method, this reads the value in place, where a getter would have it copied.
    package mutating func takePosition() -> RaftPosition {
        var deadline = timerDeadline
        if role == .leader, deadline > earliestContactEnd { deadline = nextDeadline }
        return RaftPosition(
            commitIndex: commitIndex, lastIndex: log.lastIndex, configurationIndex: log.configurationIndex,
            clusterClock: clusterClock, nextDeadline: hardState.possibleLogLoss == nil ? deadline : nextDeadline,
            hasLaggingPeers: role == .leader && leaderState.peers.contains(where: \.needsSnapshot),
            mayHaveLogLoss: hardState.possibleLogLoss != nil,
            hasCacheWork: deliveredIndex < commitIndex || !pendingReads.isEmpty || log.hasReloadedEntries
                || log.cachedBytes > settings.cachedLogBytes,
            leaderlessCause: leader == nil ? leaderlessCause : nil)
    }

    package var raftStatus: RaftStatus { RaftStatus(role: role, term: term, leader: leader) }

    /// The latest time at which `tick` must next be called, in milliseconds.
    package var nextDeadline: UInt64 {
        let deadline = min(timerDeadline, hasPossibleLogLoss ? logLossInquiry.askAgainAt : .max)
        return role == .leader ? min(deadline, quorumContactEnd) : deadline
    }

    @inline(__always) private var timerDeadline: UInt64 {
        if role == .leader { return min(leaderState.heartbeatDueAt, leaderState.transfer?.deadline ?? .max) }
        let barriers = pendingBarriers.oldestRequestedAt.map { $0 + settings.electionTimeoutMilliseconds }
        return min(timer.deadline, barriers ?? .max)
    }

    /// The election timeout with the margin that this member adds to it as a follower.
    package var electionTimeoutMilliseconds: UInt64 { settings.electionTimeoutMilliseconds + timer.margin.milliseconds }

    package var lastIndex: LogIndex { log.lastIndex }

    /// The last index that is durable on this member.
    package var durableIndex: LogIndex { persistence.durableIndex }

    /// The latest configuration in the log, committed or not.
    package var configuration: Configuration { log.configuration }

    /// Returns the term at `index` (0 at index 0), or `nil` if the log does not have it.
    package func term(at index: LogIndex) -> Term? {
        log.term(at: index)
    }

    /// Returns the entries in `range`, all of which must be in the log. Some may be evicted.
    package func entries(in range: ClosedRange<LogIndex>) -> [Entry] {
        Array(log.entries(in: range))
    }

    /// Returns the progress of every member, sorted by id. The result is empty unless this member leads.
    package func progress(now: UInt64) -> [MemberProgress] {
        guard role == .leader else { return [] }
        return configuration.members.compactMap { member in
            if member.id == id {
                return MemberProgress(
                    id: id, matchIndex: persistence.durableIndex, nextIndex: log.lastIndex.next, silentMilliseconds: 0)
            }
            guard let position = leaderState.position(of: member.id) else { return nil }
            let peer = leaderState.peers[position]
            return MemberProgress(
                id: member.id, matchIndex: peer.match, nextIndex: peer.next,
                silentMilliseconds: now < peer.contact.heardAt ? 0 : now - peer.contact.heardAt,
                needsSnapshot: peer.needsSnapshot)
        }
    }

    /// How long a follower took to answer this leader's latest round, in milliseconds.
    package func roundTrip(to member: MemberID) -> UInt64? {
        leaderState.position(of: member).map { leaderState.peers[$0].contact.roundTripMilliseconds }
    }

    /// The peers that need a snapshot to catch up. Empty unless this member leads.
    package var membersThatNeedSnapshot: [MemberID] {
        role == .leader ? leaderState.peers.filter(\.needsSnapshot).map(\.id) : []
    }

    /// The index of the last compacted entry.
    package var releasedIndex: LogIndex { log.released.index }
}
