/// The exit codes of `concordd`, which follow sysexits.h where possible. See docs/reference/operations.md.
package enum ServerExit: Int32, Sendable {
    case success = 0
    /// The command line is invalid.
    case usage = 2
    /// The data directory failed verification.
    case damaged = 65
    /// This member was removed from its cluster, or another cluster has taken over from that.
    case removed = 69
    /// An internal error or an unexpected system error occurred.
    case failed = 70
    /// A port or the data directory is in use.
    case inUse = 73
    /// A write or fsync failed.
    case storageFailed = 74
    /// The member cannot run with this configuration, or does not belong to the cluster that it contacted.
    case configuration = 78
}
