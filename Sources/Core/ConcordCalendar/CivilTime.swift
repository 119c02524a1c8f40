import ConcordText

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
        let date = CivilDay(daysSince1970: minute.floored(by: minutesPerDay))
        return "\(date.year)-\(date.month.twoDigits)-\(date.day.twoDigits)T" + clock(minute.modulo(minutesPerDay))
    }

    static func clock(_ minutes: Int) -> String { "\((minutes / 60).twoDigits):\((minutes % 60).twoDigits)" }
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
