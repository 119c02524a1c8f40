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
    package var peers: [(name: String, lag: UInt64, silentMilliseconds: UInt64)] = []
}

extension Replica {
    package var gauges: ReplicaGauges {
        var gauges = ReplicaGauges(
            writes: writes.count, writeBytes: writes.bytes, reads: reads.count, keepAlives: keepAlives.count,
            lockWaits: lockWaits.count, polls: polls.count, unappliedEntries: backlog.count)
        for peer in raft?.progress(now: now) ?? [] where peer.id != record.id {
            let lag = lastIndex.rawValue - min(lastIndex, peer.matchIndex).rawValue
            // A member and its replacement can have the same name for a while.
            let name = name(of: peer.id).flatMap { name in gauges.peers.contains { $0.name == name } ? nil : name }
            gauges.peers.append((name ?? "\(peer.id)", lag, peer.silentMilliseconds))
        }
        return gauges
    }
}
