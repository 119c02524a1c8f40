import ConcordRaft

package enum StorageLimits {
    /// The alignment of groups and vote slots. It matches the kernel page size and the physical sector size of current
    /// disks, so a write never touches a block that holds other durable data.
    package static let blockBytes = 4096
    /// The default segment size: small enough to zero in tens of milliseconds, large enough that a busy member switches
    /// segments about once a second.
    package static let segmentBytesDefault = 16 << 20
    /// The minimum segment size: one group and its trailing zero block.
    package static let segmentBytesMin = 2 * blockBytes
    /// The maximum segment size. Startup reads each segment into memory and rejects larger files.
    package static let segmentBytesMax = 1 << 30
    /// The maximum size of the member file. 64 members with the longest names and addresses take less than 70 KiB.
    package static let memberFileBytesMax = 1 << 20
    /// How far a read of evicted entries goes beyond its first group. It fills one follower's window, and delays the
    /// next log write by only milliseconds.
    static let logReadBytes = RaftLimits.inflightBytesMax
    /// The size of the entries after the snapshot that a server keeps from its scan at startup. The rest is read again
    /// while these are applied.
    package static let startupPayloadBytes = 16 << 20
    /// The size of each write when zeroing a segment.
    static let preparationBytes = 1 << 20
    /// The maximum length of a member's name.
    package static let nameBytesMax = RaftLimits.memberTextBytesMax
    /// The maximum log index. No real log reaches it, and sums of indices cannot overflow.
    static let indexMax: UInt64 = 1 << 62
    /// The maximum size of a snapshot piece, which is read into memory at once. It fits several of the largest records.
    package static let snapshotPieceBytesMax = 16 << 20
    /// 64 members with the longest names and addresses take less than 70 KiB.
    package static let snapshotHeaderBytesMax = 128 << 10
    /// The maximum size of a snapshot file: far above any permitted state, and low enough to rule out overflow.
    package static let snapshotBytesMax: UInt64 = 1 << 40
    /// The bytes of a snapshot written between fsyncs. The log shares the disk, and a larger fsync would stall it.
    /// Writers and readers release the page cache behind them in steps of this size.
    package static let snapshotSyncBytes = 4 << 20
    /// Large pieces are gathered into aligned writes of this size, which can bypass the page cache.
    package static let snapshotWriteBytes = snapshotSyncBytes / 4
    /// A smaller piece is written at once, unless others wait before it. Only a small snapshot has such pieces.
    package static let snapshotGatheredBytesMin = 64 << 10
    /// The number of snapshots to keep: the newest, and a fallback in case it becomes unreadable.
    package static let snapshotsKept = 2
}
