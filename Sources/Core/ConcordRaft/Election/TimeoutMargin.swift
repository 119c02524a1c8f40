/// What a member adds to the election timeout for one link, after messages on it were late (see `Timeouts`).
///
/// Invariant: the margin is at most `RaftSettings.marginMillisecondsMax`.
struct TimeoutMargin: Sendable {
    private static let halfLifeMilliseconds: UInt64 = 30_000

    private(set) var milliseconds: UInt64 = 0
    private var halvesAt: UInt64 = 0
    /// A gap that began before this time includes a stall of this member, and says nothing about the link.
    private var measuresFrom: UInt64 = 0

    /// Takes the time between two signs of life, which is one heartbeat interval on a perfect link.
    @inline(__always) mutating func record(gap: UInt64, now: UInt64, _ settings: RaftSettings) {
        if milliseconds > 0, now >= halvesAt { decay(now: now) }
        let delay = settings.timeouts.delay(ofGap: gap)
        if delay > 0, gap <= settings.timeouts.silenceMax {
            allow(forDelay: delay, since: now - gap, now: now, settings)
        }
    }

    mutating func allow(forDelay delay: UInt64, since: UInt64, now: UInt64, _ settings: RaftSettings) {
        guard since >= measuresFrom else { return }
        let wanted = settings.timeouts.margin(forDelay: delay)
        guard wanted >= milliseconds else { return }
        milliseconds = wanted
        halvesAt = now + TimeoutMargin.halfLifeMilliseconds
    }

    mutating func ignoreDelays(before time: UInt64) { measuresFrom = time }

    private mutating func decay(now: UInt64) {
        let halvings = 1 + (now - halvesAt) / TimeoutMargin.halfLifeMilliseconds
        milliseconds >>= halvings
        halvesAt += halvings * TimeoutMargin.halfLifeMilliseconds
    }
}
