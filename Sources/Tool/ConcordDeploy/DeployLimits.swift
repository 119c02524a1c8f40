import ConcordModel

package enum DeployLimits {
    /// The lowest feature level at which a member of this release serves, and accepts a peer.
    package static let featureLevelFloor = Int(ModelLimits.featureLevelFloor)
    /// The first release that has that level.
    package static let floorRelease = "0.5.0"

    /// It is also the default of `concord tls`.
    static let certificateDays = 365

    /// Settings, keys and reports take a few kilobytes, so a larger file is the wrong one.
    static let fileBytesMax = 1 << 20
    /// A machine that is out of reach for this many changes is taken for one of another copy of the directory.
    static let versionsMax = 5000
    /// A refusal names this many machines of a fleet.
    static let namedMachinesMax = 10

    /// A member that the leader has not heard from for this long has missed 40 heartbeats at the default interval.
    static let silentMilliseconds: UInt64 = 2000
    /// The time for one request, which is also the default of `concord`.
    static let requestTimeout = Duration.seconds(10)
    static let pollInterval = Duration.milliseconds(250)
}
