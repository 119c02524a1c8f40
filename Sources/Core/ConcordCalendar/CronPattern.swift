import ConcordText

/// The local minutes that an expression matches. It knows no time zone, and searches a month at a time.
struct CronPattern: Hashable {
    private let minutes: UInt64
    private let hours: UInt64
    private let days: UInt64
    private let hasLastDay: Bool
    private let months: UInt64
    private let weekdays: UInt64
    private let numberedWeekdays: UInt64
    /// Whether a day must match both day fields. Otherwise either is enough.
    private let needsBothDays: Bool
    /// Whether the job goes by the clock as it is, and so loses skipped times and runs at repeated ones again.
    let followsClock: Bool

    init(
        minutes: CronField.Selection, hours: CronField.Selection, days: CronField.Selection,
        months: CronField.Selection, weekdays: CronField.Selection
    ) {
        self.minutes = minutes.values
        self.hours = hours.values
        self.days = days.values
        hasLastDay = days.hasLastDay
        self.months = months.values
        self.weekdays = weekdays.values
        numberedWeekdays = weekdays.numberedWeekdays
        // Both rules are those of Debian's cron, whose calls must meet the occurrences of the same expression.
        needsBothDays = days.beginsWithStar || weekdays.beginsWithStar
        followsClock = minutes.beginsWithStar || hours.beginsWithStar
    }

    var words: [UInt64] {
        [minutes, hours, days, months, weekdays, numberedWeekdays]
            + [hasLastDay, needsBothDays, followsClock].map { $0 ? 1 : 0 }
    }

    /// Any 28 years within a century have every kind of month.
    var everMatches: Bool {
        let start = CivilMonth(year: 2001, month: 1).number
        return (start..<start + 28 * 12).contains { matchingDays(in: CivilMonth(number: $0)) != 0 }
    }

    func first(in range: Range<Int>) -> Int? {
        for number in monthNumbers(of: range) {
            let month = CivilMonth(number: number)
            var days = matchingDays(in: month, touching: range)
            while days != 0 {
                let start = (month.firstDay + days.trailingZeroBitCount) * CivilTime.minutesPerDay
                if let minute = firstOfDay(from: max(0, range.lowerBound - start)) {
                    return start + minute < range.upperBound ? start + minute : nil
                }
                days &= days - 1
            }
        }
        return nil
    }

    func last(in range: Range<Int>) -> Int? {
        for number in monthNumbers(of: range).reversed() {
            let month = CivilMonth(number: number)
            var days = matchingDays(in: month, touching: range)
            while days != 0 {
                let start = (month.firstDay + days.highestBit) * CivilTime.minutesPerDay
                if let minute = lastOfDay(before: min(CivilTime.minutesPerDay, range.upperBound - start)) {
                    return start + minute >= range.lowerBound ? start + minute : nil
                }
                days ^= 1 << days.highestBit
            }
        }
        return nil
    }

    func count(in range: Range<Int>) -> Int {
        monthNumbers(of: range).reduce(0) { sum, number in
            let month = CivilMonth(number: number)
            let days = matchingDays(in: month)
            let start = month.firstDay * CivilTime.minutesPerDay
            return sum + count(on: days, before: range.upperBound - start)
                - count(on: days, before: range.lowerBound - start)
        }
    }

    /// - Parameter limit: in minutes since the start of the month.
    private func count(on days: UInt64, before limit: Int) -> Int {
        guard limit > 0 else { return 0 }
        let day = limit / CivilTime.minutesPerDay
        let hour = limit % CivilTime.minutesPerDay / 60
        var wholeHours = days.below(day).nonzeroBitCount * hours.nonzeroBitCount
        if days.has(day) { wholeHours += hours.below(hour).nonzeroBitCount }
        let rest = days.has(day) && hours.has(hour) ? minutes.below(limit % 60).nonzeroBitCount : 0
        return wholeHours * minutes.nonzeroBitCount + rest
    }

    private func firstOfDay(from start: Int) -> Int? {
        let hour = start / 60
        let rest = minutes.notBelow(start % 60)
        if hours.has(hour), rest != 0 { return hour * 60 + rest.trailingZeroBitCount }
        let later = hours.notBelow(hour + 1)
        return later == 0 ? nil : later.trailingZeroBitCount * 60 + minutes.trailingZeroBitCount
    }

    private func lastOfDay(before end: Int) -> Int? {
        let hour = end / 60
        let rest = minutes.below(end % 60)
        if hours.has(hour), rest != 0 { return hour * 60 + rest.highestBit }
        let earlier = hours.below(hour)
        return earlier == 0 ? nil : earlier.highestBit * 60 + minutes.highestBit
    }

    private func monthNumbers(of range: Range<Int>) -> Range<Int> {
        guard let first = range.first, let last = range.last else { return 0..<0 }
        let firstMonth = CivilMonth(containingDay: first.floored(by: CivilTime.minutesPerDay))
        return firstMonth.number..<CivilMonth(containingDay: last.floored(by: CivilTime.minutesPerDay)).number + 1
    }

    private func matchingDays(in month: CivilMonth, touching range: Range<Int>) -> UInt64 {
        let first = range.lowerBound.floored(by: CivilTime.minutesPerDay) - month.firstDay
        let last = (range.upperBound - 1).floored(by: CivilTime.minutesPerDay) - month.firstDay
        return matchingDays(in: month).notBelow(first).below(last + 1)
    }

    /// Bit 0 is the month's first day.
    private func matchingDays(in month: CivilMonth) -> UInt64 {
        guard months.has(month.month) else { return 0 }
        let length = month.length
        let byDate = days >> 1 | (hasLastDay ? 1 << (length - 1) : 0)
        // The bits 0, 7, 14, 21 and 28.
        let everyWeek: UInt64 = 0x1020_4081
        let firstSunday = month.daysUntil(weekday: 0)
        var byWeekday: UInt64 = 0
        for weekday in 0..<7 {
            let first = (firstSunday + weekday) % 7
            byWeekday |= (weekdays.has(weekday) ? everyWeek : numberedWeekdays >> weekday & everyWeek) << first
            if numberedWeekdays.has(35 + weekday) { byWeekday |= 1 << (first + (length - 1 - first) / 7 * 7) }
        }
        return (needsBothDays ? byDate & byWeekday : byDate | byWeekday).below(length)
    }
}

extension UInt64 {
    fileprivate var highestBit: Int { 63 - leadingZeroBitCount }
    fileprivate func has(_ bit: Int) -> Bool { self >> bit & 1 != 0 }
    fileprivate func notBelow(_ bit: Int) -> UInt64 { bit <= 0 ? self : (self >> bit) << bit }
    fileprivate func below(_ bit: Int) -> UInt64 { self ^ notBelow(bit) }
}
