// Keeps a member from mistaking its own stall for the silence of its peers (docs/decisions/0031).

extension Raft {
    /// Extends the timeouts that measure the peers' silence if this turn is much later than `nextDeadline` asked for.
    /// Call it before `tick`. There is only one extension until the peers are heard again, so repeated stalls cannot
    /// hide a partition.
    package mutating func allowForStall(now time: UInt64) {
        switch role {
        case .leader:
            // A shorter stall leaves time for a heartbeat round before CheckQuorum fires.
            let timeout = settings.electionTimeoutMilliseconds
            let slack = min(timeout / 2, timeout - 2 * settings.heartbeatMilliseconds)
            guard time >= leaderState.heartbeatDueAt + ElectionTimer.stallMilliseconds else { return }
            // Several shorter stalls in a row can reach the deadline while the answers wait to be read.
            let isLate = time >= leaderState.heartbeatDueAt + slack || time >= quorumContactEnd
            if isLate, !awaitsQuorumAfterStall { leaderState.resumedAt = time }
        case .follower:
            if leader != nil { timer.allowForStall(now: time) }
        case .preCandidate, .candidate: break
        }
    }

    /// Whether this leader has stalled, and no quorum has answered a round that began afterwards.
    var awaitsQuorumAfterStall: Bool { (quorumContact ?? 0) < leaderState.resumedAt }
}
