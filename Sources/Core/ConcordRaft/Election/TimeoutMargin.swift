/// What a member adds to the election timeout for one link, after messages on it were late
/// (docs/internals/decisions/0052).
///
/// Invariant: the margin is at most `RaftSettings.marginMillisecondsMax`.
struct TimeoutMargin: Sendable {
    /// Timers and schedulers of a healthy machine are this late, which must not slow its failovers.
    private static let noiseMilliseconds: UInt64 = 25
    /// The next delay may be longer than all earlier ones: a stream that loses a packet twice stalls three times as long.
    private static let factor: UInt64 = 5
    private static let halfLifeMilliseconds: UInt64 = 30_000

    private(set) var milliseconds: UInt64 = 0
    private var halvesAt: UInt64 = 0

    /// Takes the time between two signs of life, which is one heartbeat interval on a perfect link.
    @inline(__always) mutating func record(gap: UInt64, now: UInt64, _ settings: RaftSettings) {
        if milliseconds > 0, now >= halvesAt { decay(now: now) }
        // No margin would have bridged a longer gap, so that was an outage.
        guard gap > settings.heartbeatMilliseconds,
            gap <= settings.electionTimeoutMilliseconds + settings.marginMillisecondsMax
        else { return }
        allow(forDelay: gap - settings.heartbeatMilliseconds, now: now, settings)
    }

    mutating func allow(forDelay delay: UInt64, now: UInt64, _ settings: RaftSettings) {
        guard delay > TimeoutMargin.noiseMilliseconds else { return }
        let wanted = min(
            TimeoutMargin.factor * (delay - TimeoutMargin.noiseMilliseconds), settings.marginMillisecondsMax)
        guard wanted >= milliseconds else { return }
        milliseconds = wanted
        halvesAt = now + TimeoutMargin.halfLifeMilliseconds
    }

    private mutating func decay(now: UInt64) {
        let halvings = 1 + (now - halvesAt) / TimeoutMargin.halfLifeMilliseconds
        milliseconds >>= halvings
        halvesAt += halvings * TimeoutMargin.halfLifeMilliseconds
    }
}
