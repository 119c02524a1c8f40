// Keeps a member from mistaking its own stall for the silence of its peers (docs/internals/decisions/0031).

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
            leaderState.lateAt = time
            if time >= leaderState.heartbeatDueAt + timeout { persistence.processStalled() }
            if time >= leaderState.heartbeatDueAt + slack, !awaitsQuorumAfterStall { leaderState.resumedAt = time }
        case .follower, .preCandidate, .candidate:
            guard time > timer.deadline + ElectionTimer.stallMilliseconds else { return }
            if time >= timer.deadline + settings.electionTimeoutMilliseconds { persistence.processStalled() }
            if leader != nil { timer.allowForStall(now: time) }
        }
    }

    /// Decides CheckQuorum once the turn has read its input, where the answers wait if the last turns were slow.
    /// - Returns: whether this leader may stay.
    mutating func recheckQuorum() -> Bool {
        leaderState.isQuorumOverdue = false
        // Several shorter stalls in a row can add up to the timeout.
        if now >= quorumContactEnd, leaderState.lateAt == now, !awaitsQuorumAfterStall { leaderState.resumedAt = now }
        return now < quorumContactEnd
    }

    /// Whether this leader has stalled, and no quorum has answered a round that began afterwards.
    package var awaitsQuorumAfterStall: Bool { (quorumContact ?? 0) < leaderState.resumedAt }
}
