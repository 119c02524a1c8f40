/// How long the disk takes to store a write. The log's syncs tell that, and those of `SelfCheck` while the log is idle.
package struct DiskPace {
    package struct Probe: Sendable {
        let endedAt: UInt64
        let microseconds: UInt64
        /// A sync with nothing to store may never reach the device, so it cannot show that the disk is fast.
        let hasWritten: Bool

        package init(endedAt: UInt64, microseconds: UInt64, hasWritten: Bool) {
            self.endedAt = endedAt
            self.microseconds = microseconds
            self.hasWritten = hasWritten
        }
    }

    private var writeMicroseconds: UInt64 = 0
    private var probes: [Probe] = []

    package init() {}

    package mutating func noteSync(nanoseconds: UInt64) {
        writeMicroseconds = (7 * writeMicroseconds + nanoseconds / 1000) / 8
        // Probes from before the disk became slow would outvote the first ones after a burst of writes.
        let least = min(writeMicroseconds, nanoseconds / 1000) / 2
        probes.removeAll { $0.microseconds < least }
    }

    /// Takes the probes since the last call, and returns the time of a write in microseconds.
    package mutating func measure(adding new: [Probe], now: UInt64) -> UInt64 {
        probes = (probes + new).filter { now < $0.endedAt + ServerLimits.diskProbeMilliseconds }
        if new.contains(where: \.hasWritten), let median = DiskPace.median(probes.filter(\.hasWritten)) {
            writeMicroseconds = median
        }
        return max(writeMicroseconds, DiskPace.median(probes) ?? 0)
    }

    /// A sound disk has a slow sync now and then, which would dominate a mean of so few.
    private static func median(_ probes: [Probe]) -> UInt64? {
        guard probes.count >= ServerLimits.diskProbesMin else { return nil }
        return probes.map(\.microseconds).sorted()[(probes.count - 1) / 2]
    }
}
