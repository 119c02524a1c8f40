// Log compaction and snapshot installation (dissertation §5).
//
// A snapshot contains only committed entries, so it can be installed at any time, regardless of its sender's term.
// Snapshots are transferred outside the Raft core, which learns of one only after it is durable locally.

extension Raft {
    /// Returns the metadata for a snapshot at `index`, or `nil` if the log was compacted past it. The log is never
    /// compacted past the applied index.
    package func base(at index: LogIndex) -> SnapshotMetadata? {
        log.base(at: index)
    }

    /// Compacts the log up to `index`. A follower that lacks any of those entries will need a snapshot.
    /// - Parameter index: at most the index of a durable local snapshot.
    package mutating func release(upTo index: LogIndex) {
        precondition(index <= deliveredIndex, "cannot compact entries that have not been delivered")
        log.release(upTo: index)
    }

    /// Installs a snapshot that is already durable locally.
    ///
    /// If the log contains the snapshot's last entry, it is kept, because later entries may have been acknowledged.
    /// Otherwise the log is too short or has diverged, and is discarded entirely.
    /// - Returns: false if the snapshot is not ahead of the commit index, or if this member is the leader and so
    ///   already has every committed entry.
    package mutating func install(_ base: SnapshotMetadata) -> Bool {
        let position = base.position
        guard position.index > commitIndex, role != .leader else { return false }
        if position.term > term { adoptTerm(position.term) }
        if log.term(at: position.index) != position.term {
            log = RaftLog(base: base)
            persistence.reset(to: position)
        }
        commitIndex = position.index
        deliveredIndex = position.index
        clock.advance(to: position.clock, in: position.term, log)
        if let leader {
            send(
                .appendResponse(.init(result: .matched(position.index), round: 0)), to: leader, durable: position.index)
        }
        return true
    }

    /// Installs a snapshot to replace a diverged state machine, even if it is not ahead of the commit index. The
    /// committed entries after the snapshot are delivered again.
    /// - Returns: false if the log was compacted past the snapshot, or if this member is the leader and the snapshot is
    ///   ahead of its commit index.
    package mutating func reinstall(_ base: SnapshotMetadata) -> Bool {
        let position = base.position
        if position.index > commitIndex { return install(base) }
        guard log.term(at: position.index) == position.term else { return false }
        deliveredIndex = position.index
        return true
    }
}
