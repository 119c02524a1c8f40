package import ConcordBytes
package import ConcordRaft
package import ConcordState
package import ConcordStorage

/// A file operation for `SnapshotWorker`. Jobs run in order, except that writing a snapshot is interleaved with later
/// jobs.
package enum SnapshotJob: Sendable {
    /// Writes a snapshot of this state. Only one may be in progress at a time.
    indirect case write(SnapshotHeader, StateMachine)
    /// Reads a chunk of a snapshot file to send to a member.
    case read(SnapshotIdentity, offset: UInt64, count: Int, for: MemberID)
    /// Appends bytes to the snapshot being received. A different identity starts a new file.
    case receive(SnapshotIdentity, cluster: ClusterID, bytes: [UInt8])
    /// Discards the snapshot being received.
    case discardReceived
    /// Verifies a whole snapshot file after a receiver has rejected it.
    case verify(SnapshotIdentity)
    /// Deletes all snapshot files except the newest ones and those in `keeping`.
    case prune(keeping: Set<SnapshotIdentity>)
    /// Durably marks the local state and snapshots as diverged, and aborts any snapshot being written.
    case markStateDiverged(upTo: LogIndex)
    /// Deletes all other snapshot files, then clears the divergence mark.
    case keepOnly(SnapshotIdentity)
}

/// The result of a `SnapshotJob`.
package enum SnapshotResult: Sendable {
    /// The snapshot file and its directory entry are durable.
    case written(StoredSnapshot)
    case read(SnapshotIdentity, offset: UInt64, bytes: [UInt8], for: MemberID)
    /// The file to read no longer exists.
    case gone(SnapshotIdentity, for: MemberID)
    /// The file is intact or no longer exists.
    case verified(SnapshotIdentity)
    /// The file is corrupt and will no longer be used. It is left on disk.
    case unusable(SnapshotIdentity)
    /// The bytes up to this offset are written but not yet durable.
    case received(SnapshotIdentity, upTo: UInt64)
    /// The snapshot was received, verified and made durable. Carries the restored state.
    indirect case installed(StoredSnapshot, StateMachine)
    /// The fully received snapshot was invalid and has been deleted.
    case refused(SnapshotIdentity)
    /// The received snapshot needs a newer build and has been deleted. The level is `nil` if this build cannot read the
    /// format at all.
    case unsupported(SnapshotIdentity, featureLevel: UInt16?)
    /// The disk filled up while writing a snapshot. The partial file has been deleted.
    case noSpaceToWrite
    /// The disk filled up while receiving a snapshot. The partial file has been deleted.
    case noSpaceToReceive(SnapshotIdentity)
    /// The state being written does not match its hash, so memory is corrupt. The file has been deleted.
    case unsound(LogPosition)
    /// The divergence mark is durable.
    case stateDivergence(upTo: LogIndex)
    /// The diverged snapshots and the divergence mark have been durably removed.
    case divergenceCleared(SnapshotIdentity)
}

/// Settings for taking and sending snapshots.
package struct SnapshotSettings: Equatable, Sendable {
    /// A snapshot is due when the log has grown by this many bytes or by the last snapshot's size, whichever is larger.
    package var logBytes: UInt64
    /// Once the log has reached `logBytes`, a snapshot is also due when applying it would take as long as applying this
    /// many bytes of large values, or half a snapshot's. The default is about a second's work.
    package var replayBytes: UInt64 = 640 << 20
    /// The size of one snapshot chunk.
    package var chunkBytes: Int
    /// The maximum number of unacknowledged bytes per receiver.
    package var windowBytes: Int

    package init(logBytes: UInt64 = 64 << 20, chunkBytes: Int = 256 << 10, windowBytes: Int = 1 << 20) {
        precondition(
            logBytes > 0 && 1...ReplicaLimits.snapshotChunkBytesMax ~= chunkBytes && windowBytes >= chunkBytes,
            "snapshot settings are out of range")
        self.logBytes = logBytes
        self.chunkBytes = chunkBytes
        self.windowBytes = windowBytes
    }
}

/// The snapshot loaded at startup.
package struct RestoredSnapshot: Sendable {
    package var snapshot: StoredSnapshot
    @Indirect package var state: StateMachine
    /// The previous snapshot, kept as a fallback.
    package var older: StoredSnapshot?

    package init(snapshot: StoredSnapshot, state: StateMachine, older: StoredSnapshot?) {
        self.snapshot = snapshot
        self.state = state
        self.older = older
    }
}
