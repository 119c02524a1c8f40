/// The time by which a leader ends leases, in milliseconds. It never runs faster than the member's clock, so no lease
/// ends early.
///
/// A stalled leader answers no keep-alives, so it leaves a stall out, and the holders get their chance afterwards. A
/// leader that kept doing so would hardly ever end a lease. So once it has left out a second, further stalls count, until
/// it has run without one for a while (docs/internals/decisions/0063).
struct LeaseClock: Sendable {
    private(set) var time: UInt64 = 0
    private var lastTick: UInt64?
    private var stalledAt: UInt64 = 0
    /// What has been left out of the present series of stalls.
    private var leftOut: UInt64 = 0
    private let stepMax: UInt64

    /// - Parameter stepMax: the longest time between two turns that is no stall.
    init(stepMax: UInt64) { self.stepMax = stepMax }

    @inline(__always) mutating func advance(to now: UInt64) {
        let gap = now - min(now, lastTick ?? now)
        lastTick = now
        time += gap <= stepMax ? gap : count(stall: gap, now: now)
    }

    private mutating func count(stall gap: UInt64, now: UInt64) -> UInt64 {
        if now - gap >= stalledAt + ReplicaLimits.leaseStallsApartMilliseconds { leftOut = 0 }
        stalledAt = now
        guard leftOut < ReplicaLimits.leaseStallsLeftOutMilliseconds else {
            return min(gap, stepMax + ReplicaLimits.leaseStallCountedMillisecondsMax)
        }
        leftOut += gap - stepMax
        return stepMax
    }
}
