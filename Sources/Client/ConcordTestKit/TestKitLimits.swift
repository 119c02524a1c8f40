/// The limits and timings of a virtual cluster.
enum TestKitLimits {
    static let members = 1...7
    /// Keeps all virtual times far from overflow. Longer sleeps never end.
    static let timeMax = Duration.seconds(365 * 24 * 3600)
    /// The end of the year 9999.
    static let dateSecondsMax = 253_402_300_799.0
    /// The trace keeps this many of its latest events.
    static let traceEventsMax = 100_000
    /// After this many jobs in a row, time advances although tasks are runnable, so that a loop that only yields ends.
    static let busyJobsMax = 100_000
    /// How long cancelled tasks get to finish after the test's body has ended.
    static let shutdownTime = Duration.seconds(60)
    /// The interval at which `VirtualCluster.wait(until:)` checks its condition.
    static let pollInterval = Duration.milliseconds(10)
    /// A replica is a large value, and unoptimized builds copy it onto the stack.
    static let stackBytes = 8 << 20

    /// The time that a message or disk write takes, about that of a local network.
    static let latencyMicroseconds: Range<UInt64> = 100..<500
    /// Small segments and early snapshots keep the in-memory disks small.
    static let segmentBytes = 64 << 10
    static let snapshotLogBytes: UInt64 = 128 << 10
    /// Virtual memory does not decay, so scrubbing it often would only slow tests down.
    static let scrubStepMilliseconds: UInt64 = 10_000
    /// A refused request takes as long as an answered one, so that a loop of them cannot stop the clock.
    static let refusalTime = Duration.milliseconds(1)
}
