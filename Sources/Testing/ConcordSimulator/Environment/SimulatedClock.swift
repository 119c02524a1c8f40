import ConcordBytes

/// A member's clocks: a monotonic clock with its own origin and rate, and a wall clock that can be set.
struct SimulatedClock {
    /// Every wall clock begins on 14 November 2023 at 22:13:20 UTC.
    static let wallStart: Int64 = 1_700_000_000_000

    /// The monotonic clock's reading at `since`, in microseconds.
    private var shown: UInt64
    private var since: UInt64 = 0
    /// The clock rate in parts per million; 1,000,000 is exact.
    private var rate: UInt64 = 1_000_000
    private var wallOffset: Int64 = 0

    /// - Parameter start: the monotonic clock's reading at the start of the simulation, in microseconds.
    init(start: UInt64) {
        shown = start
    }

    func milliseconds(_ now: UInt64) -> UInt64 {
        microseconds(now) / 1000
    }

    /// Returns the wall time, which is never before 1970.
    func wallMilliseconds(_ now: UInt64) -> UInt64 {
        UInt64(max(0, SimulatedClock.wallStart + Int64(now / 1000) + wallOffset))
    }

    /// Returns the earliest virtual time at which the clock reads at least `deadline` milliseconds.
    func time(ofMilliseconds deadline: UInt64) -> UInt64 {
        let wanted = deadline.multipliedReportingOverflow(by: 1000)
        guard !wanted.overflow, wanted.partialValue > shown else { return since }
        let ahead = wanted.partialValue - shown
        guard ahead < 1 << 40 else { return .max }
        return since + (ahead * 1_000_000 + rate - 1) / rate
    }

    mutating func setRate(_ newRate: UInt64, now: UInt64) {
        shown = microseconds(now)
        since = now
        rate = newRate
    }

    mutating func leap(byMicroseconds jump: UInt64) {
        shown += jump
    }

    mutating func setWall(byMilliseconds jump: Int64) {
        wallOffset += jump
    }

    private func microseconds(_ now: UInt64) -> UInt64 {
        shown + (now - since) * rate / 1_000_000
    }
}
