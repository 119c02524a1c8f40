import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

/// The sizes of a replica's tables and queues, for monitoring.
package struct ReplicaGauges: Sendable {
    package var writes: Int
    package var writeBytes: Int
    package var reads: Int
    package var keepAlives: Int
    package var lockWaits: Int
    package var polls: Int
    package var unappliedEntries: Int
    /// The other members as the leader sees them; empty on a follower.
    package var peers: [(name: String, lag: UInt64, silentMilliseconds: UInt64, stalledMilliseconds: UInt64)] = []
}

/// What a member's health checks have done since it started, for monitoring.
package struct ProbeMetrics: Equatable, Sendable {
    /// This member's finished probes, indexed by `CheckStatus.rawValue`.
    package var results = [UInt64](repeating: 0, count: CheckStatus.allCases.count)
    /// This member's probes that told nothing about their targets.
    package var voidResults: UInt64 = 0
    package var inFlight = 0
    /// How long the most overdue round has been waiting to start; 0 on a follower.
    package var delayMilliseconds: UInt64 = 0
    /// The changes of a probed check's status that this member has proposed as the leader.
    package var changes: UInt64 = 0
}

extension Replica {
    package var probeMetrics: ProbeMetrics {
        var metrics = probes.metrics
        metrics.delayMilliseconds = healthMonitor?.rounds.delay(now: now) ?? 0
        return metrics
    }

    package var gauges: ReplicaGauges {
        var gauges = ReplicaGauges(
            writes: writes.count, writeBytes: writes.bytes, reads: reads.count, keepAlives: keepAlives.count,
            lockWaits: lockWaits.count, polls: polls.count, unappliedEntries: backlog.count)
        for peer in raft?.progress(now: now) ?? [] where peer.id != record.id {
            let lag = lastIndex.rawValue - min(lastIndex, peer.matchIndex).rawValue
            // A member and its replacement can have the same name for a while.
            let name = name(of: peer.id).flatMap { name in gauges.peers.contains { $0.name == name } ? nil : name }
            let stalled = lag == 0 ? 0 : stalls.milliseconds(of: peer.id, now: now)
            gauges.peers.append((name ?? "\(peer.id)", lag, peer.silentMilliseconds, stalled))
        }
        return gauges
    }
}
