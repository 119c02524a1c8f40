/// Decides when to warn that the state is approaching one of its limits.
package struct QuotaAlarm: Sendable {
    private static let thresholdPercent: UInt64 = 80
    private static let intervalMilliseconds: UInt64 = 600_000

    private var nextWarning: UInt64 = 0

    package init() {}

    /// - Returns: whether a warning is due.
    package mutating func update(used: UInt64, limit: UInt64, now: UInt64) -> Bool {
        guard now >= nextWarning, UInt128(used) * 100 >= UInt128(limit) * UInt128(QuotaAlarm.thresholdPercent) else {
            return false
        }
        nextWarning = now + QuotaAlarm.intervalMilliseconds
        return true
    }
}
