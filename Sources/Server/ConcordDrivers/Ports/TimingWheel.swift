/// A timing wheel for connection timeouts, which are numerous but rarely expire.
///
/// Each token is stored in one slot of a ring. When the slot comes due, the caller checks the token's current deadline,
/// so extending a deadline costs nothing. A timeout fires at most one slot late.
package struct TimingWheel: Sendable {
    package static let slotMilliseconds: UInt64 = 128
    private static let slotsCount = 64
    private var slots = [[UInt64]](repeating: [], count: slotsCount)
    /// The next slot to expire, counted from time zero.
    private var next: UInt64
    private var count = 0

    package init(now: UInt64) {
        next = now / TimingWheel.slotMilliseconds + 1
    }

    /// When to call `advance` next, or `nil` if the wheel is empty.
    package var nextDeadline: UInt64? {
        count == 0 ? nil : next * TimingWheel.slotMilliseconds
    }

    /// - Parameter token: must not already be in the wheel.
    package mutating func insert(_ token: UInt64, deadline: UInt64) {
        // A deadline beyond one rotation goes in the last slot. The caller reinserts it when that slot expires.
        let slot = min(
            max(deadline / TimingWheel.slotMilliseconds + 1, next), next + UInt64(TimingWheel.slotsCount) - 1)
        slots[Int(slot % UInt64(TimingWheel.slotsCount))].append(token)
        count += 1
    }

    /// Removes and returns the tokens in all expired slots. The caller reinserts those that are not due yet.
    package mutating func advance(to now: UInt64) -> [UInt64] {
        var due: [UInt64] = []
        let current = now / TimingWheel.slotMilliseconds
        var rounds = 0
        while next <= current && rounds < TimingWheel.slotsCount {
            let slot = Int(next % UInt64(TimingWheel.slotsCount))
            due.append(contentsOf: slots[slot])
            slots[slot].removeAll(keepingCapacity: slots[slot].count < 256)
            next += 1
            rounds += 1
        }
        if next <= current { next = current + 1 }
        count -= due.count
        return due
    }
}
