/// A month of the Gregorian calendar.
struct CivilMonth: Hashable {
    /// 0 for January 1970.
    let number: Int

    init(number: Int) { self.number = number }

    init(year: Int, month: Int) { number = (year - 1970) * 12 + month - 1 }

    /// - Parameter day: 0 for 1 January 1970.
    init(containingDay day: Int) {
        // 400 years have 4,800 months and 146,097 days, so the estimate is off by at most one.
        let estimate = CivilMonth(number: (day * 4800).floored(by: 146_097))
        if day < estimate.firstDay {
            self = estimate.previous
        } else {
            self = day < estimate.next.firstDay ? estimate : estimate.next
        }
    }

    var year: Int { 1970 + number.floored(by: 12) }
    /// From 1 to 12.
    var month: Int { number.modulo(12) + 1 }
    var next: CivilMonth { CivilMonth(number: number + 1) }
    var previous: CivilMonth { CivilMonth(number: number - 1) }
    var length: Int { next.firstDay - firstDay }

    /// In days since 1970.
    var firstDay: Int {
        // Years are counted from March, which puts the leap day at their end.
        let sinceYearZero = number + 1970 * 12 - 2
        let year = sinceYearZero / 12
        return 365 * year + year / 4 - year / 100 + year / 400 + (153 * (sinceYearZero % 12) + 2) / 5 - 719_468
    }

    /// How many days after the month's first day this weekday first comes. Sunday is 0.
    func daysUntil(weekday: Int) -> Int { (weekday - firstDay - 4).modulo(7) }
}

/// What a wall clock shows. This module counts it in minutes since that clock showed the start of 1970, and calls
/// that count a local minute. An instant is the same count in UTC.
enum CivilTime {
    static let minutesPerDay = 1440
    static let millisecondsPerMinute: Int64 = 60_000

    /// The instant in which a time falls. A time outside the supported years gives one just outside them.
    static func instant(of time: Int64) -> Int {
        time < 0 ? -1 : Int(min(time / millisecondsPerMinute, Int64(CalendarLimits.minutes.upperBound)))
    }

    static func time(of instant: Int) -> Int64 { Int64(instant) * millisecondsPerMinute }

    /// Such as `2027-03-28T02:30`.
    static func text(_ minute: Int) -> String {
        let day = minute.floored(by: minutesPerDay)
        let month = CivilMonth(containingDay: day)
        return "\(month.year)-\(month.month.twoDigits)-\((day - month.firstDay + 1).twoDigits)T"
            + clock(minute.modulo(minutesPerDay))
    }

    static func clock(_ minutes: Int) -> String { "\((minutes / 60).twoDigits):\((minutes % 60).twoDigits)" }
}

extension Int {
    func floored(by divisor: Int) -> Int { self / divisor - (self % divisor < 0 ? 1 : 0) }
    func modulo(_ divisor: Int) -> Int { self - floored(by: divisor) * divisor }
    var twoDigits: String { self < 10 ? "0\(self)" : "\(self)" }
}

/// Reads ASCII text from the front.
struct TextScanner {
    private var rest: ArraySlice<UInt8>

    init(_ bytes: some Sequence<UInt8>) { rest = ArraySlice(bytes) }

    var isAtEnd: Bool { rest.isEmpty }

    mutating func take(_ text: String) -> Bool {
        guard rest.starts(with: text.utf8) else { return false }
        rest = rest.dropFirst(text.utf8.count)
        return true
    }

    mutating func take(while isWanted: (UInt8) -> Bool) -> ArraySlice<UInt8> {
        let taken = rest.prefix(while: isWanted)
        rest = rest.dropFirst(taken.count)
        return taken
    }

    /// Takes a number of at most `digits` digits, and returns it if it is in the range.
    mutating func number(in range: ClosedRange<Int>, digits: Int) -> Int? {
        let taken = rest.prefix(digits).prefix(while: \.isDecimalDigit)
        rest = rest.dropFirst(taken.count)
        let value = taken.reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) }
        return !taken.isEmpty && range.contains(value) ? value : nil
    }
}

extension UInt8 {
    var isDecimalDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
    var isLatinLetter: Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self | 0x20) }
}
