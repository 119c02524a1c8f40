/// Limits of the `concord` tool.
enum ToolLimits {
    /// Well above the largest value size that a cluster can be configured to accept.
    static let fileBytesMax = 16 << 20
    /// The maximum file name length on Linux (`NAME_MAX`).
    static let fileNameBytesMax = 255
    /// The files and paths in one transaction of an import. A file above a quarter of this goes alone, unencoded.
    static let importBatchBytes = 64 << 10
    /// The transactions of an import, or pages of an export, that are under way at once. This many transactions cross a
    /// link of 1 Mbit/s within the 3 s of an attempt.
    static let batchesInFlightMax = 4
    /// A larger export syncs its file system once, which also waits for the writes of other programs.
    static let singlySyncedFilesMax = 100
    /// The chunk size for reading input, which is the capacity of a pipe on Linux.
    static let readBytes = 64 << 10
    /// How much of a check command's output is searched for its first line. A reason is shorter still.
    static let checkOutputBytes = 1024
    /// By how much a lease exceeds `--hold`. It covers the time from the lease's grant to that of a free lock.
    static let holdSlackMilliseconds = 1000
    /// An eviction that takes longer than this says what it waits for. With the default TTL, a holder stops sooner.
    static let evictionNoticeMilliseconds = 5000
    /// How often a lasting command looks for the other members.
    static let memberRefreshMilliseconds = 10_000
    /// How long that may delay the start of a child command.
    static let memberLookupMilliseconds = 500
    /// A member that the leader has not heard from for this long has missed 40 heartbeats at the default interval.
    static let memberSilentMilliseconds: UInt64 = 2000
    /// How long `status` and `member list` watch a member that is behind, to see whether it applies anything.
    static let applyPatienceMilliseconds = 1000
    /// The lines for each kind of change in the preview of `undo`, which should fit a terminal. `--dry-run` lists all.
    static let undoPreviewLines = 10
    /// The JSON of one request of `undo`, safely below the API's 4 MiB.
    static let undoBatchBytes = 3 << 20
    /// The same for a single step, which the API's limit alone bounds.
    static let undoStepBytes = (4 << 20) - 64
    /// How long `undo` waits for a quota of written bytes, which refuses for at most a minute.
    static let undoWaitSeconds = 90
    /// How many revisions above the oldest `undo` begins to read, in each attempt. Writes keep moving the oldest.
    static let undoHistoryMargins: [UInt64] = [0, 10_000, 1_000_000]
    /// What ZooKeeper's metadata adds to the size of a node in a quota.
    static let attributesBytes = 47
    /// A command that is about to finish gets this long to do so after the reader of its output has left.
    static let brokenOutputMilliseconds: Int32 = 200
    /// How long it waits for news of every link and disk, which takes up to three seconds, and how often it asks.
    static let stopPatienceMilliseconds: UInt64 = 5000
    static let stopPollMilliseconds: UInt64 = 250
}
