import ConcordText

/// Divides UTC into numbered periods. Times are milliseconds since 1970.
package struct Schedule: Hashable, Sendable {
    package enum Length: Hashable, Sendable {
        /// Counted from a Monday's midnight, so that a week begins on Monday.
        case fixed(milliseconds: Int64)
        case calendarMonth
    }

    private static let day: Int64 = 86_400_000
    /// 5 January 1970.
    private static let firstMonday = 4 * day

    package let length: Length
    /// How much later each period begins; negative for earlier.
    package let offset: Int64

    /// Fails unless the length is within its limits, and the offset is shorter than every period.
    package init?(_ length: Length, offset: Int64 = 0) {
        self.length = length
        self.offset = offset
        guard ScheduleLimits.lengthMilliseconds.contains(shortest), offset.magnitude < shortest else { return nil }
    }

    private var shortest: Int64 { if case .fixed(let milliseconds) = length { milliseconds } else { 28 * Self.day } }

    /// How long before a period a start already counts for it.
    package func early(atLevel level: UInt16) -> Int64 {
        let isFirst = level < ScheduleLimits.calendarsFeatureLevel
        return min(
            shortest / 10, isFirst ? ScheduleLimits.firstEarlyMillisecondsMax : ScheduleLimits.earlyMillisecondsMax)
    }

    /// How far the clocks of the leader and of a caller may differ.
    package var tolerance: Int64 { max(shortest, ScheduleLimits.toleranceMillisecondsMin) }

    /// The period for which a start at this time counts.
    package func period(startedAt time: Int64, level: UInt16) -> Range<Int64> {
        period(containing: time + early(atLevel: level))
    }

    package func period(containing time: Int64) -> Range<Int64> {
        let number = number(at: time)
        return start(of: number)..<start(of: number + 1)
    }

    /// Consecutive periods have consecutive numbers.
    package func number(at time: Int64) -> Int64 {
        let time = time - offset
        if case .fixed(let milliseconds) = length { return (time - Self.firstMonday).flooredQuotient(milliseconds) }
        return Int64(CivilMonth(containingDay: Int(time.flooredQuotient(Self.day))).number)
    }

    private func start(of number: Int64) -> Int64 {
        guard case .fixed(let milliseconds) = length else { return Self.start(ofMonth: number) + offset }
        return Self.firstMonday + number * milliseconds + offset
    }

    /// - Parameter number: 0 for January 1970.
    private static func start(ofMonth number: Int64) -> Int64 { Int64(CivilMonth(number: Int(number)).firstDay) * day }
}

extension Int64 {
    fileprivate func flooredQuotient(_ divisor: Int64) -> Int64 { self / divisor - (self % divisor < 0 ? 1 : 0) }
}
