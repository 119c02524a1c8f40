/// The exit code of a command-line program.
package enum ExitCode: Int32, Sendable {
    case success = 0
    /// The operation failed, for example because of a missing node or a condition that does not hold.
    case failure = 1
    /// The command line was invalid, so nothing was attempted.
    case usage = 2
    /// The operation succeeded except for the items listed on standard error.
    case partial = 3
    /// The cluster did not serve the request in time: it is unreachable, has no leader or is overloaded.
    case unavailable = 4
    /// The cluster's disks are full, or it has reached its storage quota.
    case noSpace = 5
    /// Standard output cannot be written, or the local disk is full.
    case outputFailed = 6
}
