/// Decides when to warn that this member knows no leader.
package struct LeaderlessTimer: Sendable {
    /// An election normally takes well under a second, so this delay keeps ordinary failovers out of the warnings.
    private static let delayMilliseconds: UInt64 = 5000
    private static let intervalMilliseconds: UInt64 = 10_000

    private var outage: (start: UInt64, nextWarning: UInt64)?

    package init() {}

    /// - Returns: the milliseconds without a leader if a warning is due, otherwise `nil`.
    package mutating func update(isLeaderless: Bool, now: UInt64) -> UInt64? {
        guard isLeaderless, let (start, nextWarning) = outage else {
            outage = isLeaderless ? (now, now + LeaderlessTimer.delayMilliseconds) : nil
            return nil
        }
        guard now >= nextWarning else { return nil }
        outage = (start, now + LeaderlessTimer.intervalMilliseconds)
        return now - start
    }
}
