import ConcordModel
import ConcordRaft
package import ConcordState
package import ConcordStorage

/// The contents of a backup: the state when the request was answered, and its log position.
package struct BackupSource: Sendable {
    package var header: SnapshotHeader
    /// A copy-on-write copy of the member's state.
    package var state: StateMachine

    package init(header: SnapshotHeader, state: StateMachine) {
        self.header = header
        self.state = state
    }

    package var indexNumber: UInt64 { header.base.position.index.rawValue }
}

extension Replica {
    mutating func enqueue(_ read: PendingRead, _ consistency: ReadConsistency) {
        guard consistency == .local else { return reads.append(read) }
        // Without a leader, a local backup waits: if none is elected, it must include the unapplied log entries.
        if raftStatus.leader == nil, read.isLocalBackup { return reads.append(read) }
        var read = read
        read.skipsBarrier = reads.hasCaughtUp
        if reads.hasCaughtUp { reads.appendLocal(read) } else { reads.append(read) }
    }

    /// Replies with a copy-on-write copy of the state, which takes constant time.
    mutating func answerBackup(_ read: PendingRead) {
        guard let cluster = record.clusterID, appliedIndex > .zero, let base = raft?.base(at: appliedIndex) else {
            return reply(read.request, .failed(.recovering))
        }
        reply(
            read.request,
            .backup(BackupSource(header: SnapshotHeader(cluster: cluster, base: base), state: state)))
    }
}
