/// A month of the proleptic Gregorian calendar. Monthly schedules in the log depend on these results.
@usableFromInline package struct CivilMonth: Hashable, Sendable {
    /// 0 for January 1970.
    @usableFromInline package let number: Int

    @inlinable package init(number: Int) { self.number = number }

    @inlinable package init(year: Int, month: Int) { number = (year - 1970) * 12 + month - 1 }

    /// - Parameter day: 0 for 1 January 1970.
    @inlinable package init(containingDay day: Int) {
        // 400 years have 4,800 months and 146,097 days, so the estimate is off by at most one.
        let estimate = CivilMonth(number: (day * 4800).floored(by: 146_097))
        if day < estimate.firstDay {
            self = estimate.previous
        } else {
            self = day < estimate.next.firstDay ? estimate : estimate.next
        }
    }

    @inlinable package var year: Int { 1970 + number.floored(by: 12) }
    /// From 1 to 12.
    @inlinable package var month: Int { number.modulo(12) + 1 }
    @inlinable package var next: CivilMonth { CivilMonth(number: number + 1) }
    @inlinable package var previous: CivilMonth { CivilMonth(number: number - 1) }
    @inlinable package var length: Int { next.firstDay - firstDay }

    /// In days since 1970.
    @inlinable package var firstDay: Int {
        // Years are counted from March, which puts the leap day at their end.
        let sinceYearZero = number + 1970 * 12 - 2
        let year = sinceYearZero / 12
        return 365 * year + year / 4 - year / 100 + year / 400 + (153 * (sinceYearZero % 12) + 2) / 5 - 719_468
    }

    /// How many days after the month's first day this weekday first comes. Sunday is 0.
    @inlinable package func daysUntil(weekday: Int) -> Int { (weekday - firstDay - 4).modulo(7) }
}

/// A date. Months and days count from 1.
package struct CivilDay: Sendable {
    package let year: Int
    package let month: Int
    package let day: Int

    package init(daysSince1970 days: Int) {
        let containing = CivilMonth(containingDay: days)
        year = containing.year
        month = containing.month
        day = days - containing.firstDay + 1
    }
}

extension Int {
    @inlinable package func floored(by divisor: Int) -> Int { self / divisor - (self % divisor < 0 ? 1 : 0) }
    @inlinable package func modulo(_ divisor: Int) -> Int { self - floored(by: divisor) * divisor }
    package var twoDigits: String { self < 10 ? "0\(self)" : "\(self)" }
}
