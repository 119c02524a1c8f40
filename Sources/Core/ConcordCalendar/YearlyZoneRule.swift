import ConcordText

/// A POSIX `TZ` string, with the extensions of RFC 8536 §3.3.1. It ends a zone's file, and covers all later years.
struct YearlyZoneRule: Hashable {
    private enum Day: Hashable {
        /// `Jn`: from 1 to 365, where 29 February is never counted.
        case ignoringLeapDay(Int)
        /// `n`: from 0 to 365.
        case ofYear(Int)
        /// `Mm.w.d`, where week 5 is the last.
        case weekday(Int, week: Int, month: Int)
    }

    /// When the clock changes each year.
    private struct Moment: Hashable {
        let day: Day
        /// After that day's midnight, by the clock before the change.
        let minutes: Int

        func local(in year: Int) -> Int {
            let january = CivilMonth(year: year, month: 1).firstDay
            let number: Int
            switch day {
            case .ignoringLeapDay(let day):
                number = day < 60 ? january + day - 1 : CivilMonth(year: year, month: 3).firstDay + day - 60
            case .ofYear(let day): number = january + day
            case .weekday(let weekday, let week, let month):
                let month = CivilMonth(year: year, month: month)
                let days = month.daysUntil(weekday: weekday) + 7 * (week - 1)
                number = month.firstDay + (days < month.length ? days : days - 7)
            }
            return number * CivilTime.minutesPerDay + minutes
        }
    }

    private struct Summer: Hashable {
        let offset: Int
        let start: Moment
        let end: Moment
    }

    private var standardOffset: Int
    private var summer: Summer?

    init(_ text: [UInt8]) throws(CalendarError) {
        let refusal = CalendarError("\(String(decoding: text, as: UTF8.self).quotedInMessage) is not a POSIX TZ string")
        var scanner = TextScanner(text)
        guard Self.skipName(&scanner), let standard = Self.offset(&scanner) else { throw refusal }
        standardOffset = standard
        if scanner.isAtEnd { return }
        guard Self.skipName(&scanner) else { throw refusal }
        var offset = standard + 60
        if !scanner.take(",") {
            guard let given = Self.offset(&scanner), scanner.take(",") else { throw refusal }
            offset = given
        }
        guard abs(offset) <= CalendarLimits.offsetMinutesMax, let start = Self.moment(&scanner), scanner.take(","),
            let end = Self.moment(&scanner), scanner.isAtEnd
        else { throw refusal }
        // Summer time that ends when the next begins lasts all year.
        if (2003...2004).allSatisfy({ end.local(in: $0) - offset >= start.local(in: $0 + 1) - standard }) {
            standardOffset = offset
        }
        guard offset != standardOffset else { return }
        summer = Summer(offset: offset, start: start, end: end)
        // Any 28 years within a century have every sequence of two kinds of year.
        let changes = changes(in: 2001...2029)
        try ZoneRules.checkDistances(changes)
        guard zip(changes, changes.dropFirst()).allSatisfy({ $0.offset != $1.offset }) else { throw refusal }
    }

    func offset(at instant: Int) -> Int {
        changes(around: instant).last { $0.instant <= instant }?.offset ?? standardOffset
    }

    /// In order, with at least two changes before the instant and one after it, unless the clock never changes.
    func changes(around instant: Int) -> [ZoneRules.Change] {
        let year = CivilMonth(containingDay: instant.floored(by: CivilTime.minutesPerDay)).year
        return changes(in: year - 2...year + 2)
    }

    private func changes(in years: ClosedRange<Int>) -> [ZoneRules.Change] {
        guard let summer else { return [] }
        var changes: [ZoneRules.Change] = []
        for year in years {
            let start = ZoneRules.Change(instant: summer.start.local(in: year) - standardOffset, offset: summer.offset)
            let end = ZoneRules.Change(instant: summer.end.local(in: year) - summer.offset, offset: standardOffset)
            changes.append(start.instant < end.instant ? start : end)
            changes.append(start.instant < end.instant ? end : start)
        }
        return changes
    }

    private static func skipName(_ scanner: inout TextScanner) -> Bool {
        guard scanner.take("<") else { return scanner.take(while: \.isLatinLetter).count >= 3 }
        return !scanner.take(while: { $0 != UInt8(ascii: ">") }).isEmpty && scanner.take(">")
    }

    /// POSIX counts the hours behind UTC.
    private static func offset(_ scanner: inout TextScanner) -> Int? {
        minutes(&scanner).flatMap { abs($0) <= CalendarLimits.offsetMinutesMax ? -$0 : nil }
    }

    /// Reads `[+-]h[:mm[:ss]]`, and drops the seconds.
    private static func minutes(_ scanner: inout TextScanner) -> Int? {
        let isNegative = !scanner.take("+") && scanner.take("-")
        guard let hours = scanner.number(in: 0...167, digits: 3),
            let minutes = scanner.take(":") ? scanner.number(in: 0...59, digits: 2) : 0,
            !scanner.take(":") || scanner.number(in: 0...59, digits: 2) != nil
        else { return nil }
        return (hours * 60 + minutes) * (isNegative ? -1 : 1)
    }

    private static func moment(_ scanner: inout TextScanner) -> Moment? {
        guard let day = day(&scanner), let minutes = scanner.take("/") ? minutes(&scanner) : 120 else { return nil }
        return Moment(day: day, minutes: minutes)
    }

    private static func day(_ scanner: inout TextScanner) -> Day? {
        if scanner.take("J") { return scanner.number(in: 1...365, digits: 3).map(Day.ignoringLeapDay) }
        guard scanner.take("M") else { return scanner.number(in: 0...365, digits: 3).map(Day.ofYear) }
        guard let month = scanner.number(in: 1...12, digits: 2), scanner.take("."),
            let week = scanner.number(in: 1...5, digits: 1), scanner.take("."),
            let weekday = scanner.number(in: 0...6, digits: 1)
        else { return nil }
        return .weekday(weekday, week: week, month: month)
    }
}
