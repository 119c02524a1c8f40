import ConcordBytes

/// The random choices of a `JobTrial`.
final class JobDice {
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed ^ 0x4A4F_4253) }

    func below(_ bound: Int) -> Int { Int(random.below(UInt64(max(bound, 1)))) }
    func chance(_ percent: Int) -> Bool { below(100) < percent }
    func draw<Element>(_ elements: [Element]) -> Element { elements[below(elements.count)] }
}

/// A day of the Gregorian calendar. Days and minutes are numbered from the start of 1970.
struct CountedDate {
    private(set) var year: Int
    private(set) var month = 1
    private(set) var day: Int
    /// Sunday is 0.
    let weekday: Int

    init(_ number: Int) {
        weekday = (number + 4) % 7
        year = 1970 + number / 366
        day = number - Self.number(year, 1, 1) + 1
        while day > monthLength {
            day -= monthLength
            year += month / 12
            month = month % 12 + 1
        }
    }

    var monthLength: Int { Self.length(year, month) }

    static func number(_ year: Int, _ month: Int, _ day: Int) -> Int {
        func leapDays(through year: Int) -> Int { year / 4 - year / 100 + year / 400 }
        let january = 365 * (year - 1970) + leapDays(through: year - 1) - leapDays(through: 1969)
        return (1..<month).reduce(january + day - 1) { $0 + length(year, $1) }
    }

    static func length(_ year: Int, _ month: Int) -> Int {
        guard month == 2 else { return month == 4 || month == 6 || month == 9 || month == 11 ? 30 : 31 }
        return year.isMultiple(of: year.isMultiple(of: 100) ? 400 : 4) ? 29 : 28
    }

    /// Such as `2026-03-04T07:00`.
    static func text(minute: Int) -> String {
        let date = CountedDate(minute / 1440)
        return "\(date.year)-\(digits(date.month))-\(digits(date.day))T\(clock(minute % 1440))"
    }

    /// RFC 3339, for a clock that is `offset` minutes ahead of UTC.
    static func text(time: Int, offset: Int = 0) -> String {
        let suffix = offset == 0 ? "Z" : (offset < 0 ? "-" : "+") + clock(abs(offset))
        return "\(text(minute: time / 60_000 + offset)):\(digits(time / 1000 % 60))\(suffix)"
    }

    static func clock(_ minutes: Int) -> String { "\(digits(minutes / 60)):\(digits(minutes % 60))" }

    private static func digits(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
}

/// A made-up time zone: the changes of its clock, and a file that describes them. Offsets are minutes ahead of UTC.
struct DrawnZone {
    struct Change {
        let minute: Int
        let before: Int
        let after: Int
    }

    /// The years before and after a job's own for which a zone knows its changes.
    static let years = -16...40

    let firstOffset: Int
    private(set) var changes: [Change] = []
    private(set) var file: [UInt8] = []

    init(offset: Int) {
        firstOffset = offset
        write(listing: [], rule: "STD\(Self.posix(-offset))")
    }

    /// A zone that changes once in this year, by up to a day.
    init(changingIn year: Int, _ dice: JobDice) {
        let (before, step) = dice.draw([
            (60, 60), (-300, -60), (345, 30), (0, 180), (540, -180), (-600, 1440), (600, -1380),
        ])
        let local = 1440 * (CountedDate.number(year, 1, 1) + dice.below(365)) + dice.draw([0, 60, 150])
        firstOffset = before
        changes = [Change(minute: local - before, before: before, after: before + step)]
        write(
            listing: changes,
            rule: year < 2037 && dice.chance(50) ? nil : dice.draw(["", "STD\(Self.posix(-before - step))"]))
    }

    /// A zone with summer time. Its file lists the changes up to about this year, and has a rule for the others.
    init(withSummerAround year: Int, _ dice: JobDice) {
        let standard = dice.draw([0, 60, -300, 570, -210])
        let summer = standard + dice.draw([60, 60, 60, 30, 120, -60])
        let month = dice.below(12)
        let start = Self.drawMoment(in: month + 1, dice)
        let end = Self.drawMoment(in: (month + 5 + dice.below(3)) % 12 + 1, dice)
        for other in Self.years {
            changes.append(Change(minute: start.local(year + other) - standard, before: standard, after: summer))
            changes.append(Change(minute: end.local(year + other) - summer, before: summer, after: standard))
        }
        changes.sort { $0.minute < $1.minute }
        firstOffset = changes[0].before
        let listedCount = dice.chance(30) ? 0 : -2 * Self.years.lowerBound + dice.below(5) - 1
        let names = "<+std>\(Self.posix(-standard))DST" + (summer == standard + 60 ? "" : Self.posix(-summer))
        write(listing: Array(changes.prefix(listedCount)), rule: "\(names),\(start.text),\(end.text)")
    }

    func offset(at minute: Int) -> Int { changes.last { $0.minute <= minute }?.after ?? firstOffset }

    /// Draws one of the three forms in which POSIX names a time of each year.
    private static func drawMoment(in month: Int, _ dice: JobDice) -> (text: String, local: (_ year: Int) -> Int) {
        let time = dice.draw([120, 120, 0, 60, 165, 1440, -60, 1560])
        let suffix = time == 120 ? "" : "/\(posix(time))"
        let (day, week, weekday) = (1 + dice.below(28), dice.draw([1, 2, 3, 4, 5, 5]), dice.below(7))
        let ordinal = CountedDate.number(1970, month, day)
        switch dice.below(5) {
        case 0: return ("J\(ordinal + 1)\(suffix)", { 1440 * CountedDate.number($0, month, day) + time })
        case 1: return ("\(ordinal)\(suffix)", { 1440 * (CountedDate.number($0, 1, 1) + ordinal) + time })
        default:
            func local(in year: Int) -> Int {
                let first = CountedDate.number(year, month, 1)
                let days = (first..<first + CountedDate.length(year, month)).filter { ($0 + 4) % 7 == weekday }
                return 1440 * days[min(week, days.count) - 1] + time
            }
            return ("M\(month).\(week).\(weekday)\(suffix)", local)
        }
    }

    private static func posix(_ minutes: Int) -> String {
        (minutes < 0 ? "-" : "")
            + (minutes.isMultiple(of: 60) ? "\(abs(minutes) / 60)" : CountedDate.clock(abs(minutes)))
    }

    /// Writes TZif (RFC 8536): version 2, or without a rule version 1.
    private mutating func write(listing listed: [Change], rule: String?) {
        func number(_ value: Int, bytes: Int) -> [UInt8] {
            (0..<bytes).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
        }
        let offsets = [firstOffset] + listed.prefix(1).map(\.after)
        for timeBytes in rule == nil ? [4] : [4, 8] {
            let fitting = listed.filter { timeBytes == 8 || $0.minute * 60 <= Int(Int32.max) }
            file += Array("TZif".utf8) + [rule == nil ? 0 : 0x32] + [UInt8](repeating: 0, count: 15)
            for count in [0, offsets.count, 0, fitting.count, offsets.count, 2] { file += number(count, bytes: 4) }
            for change in fitting { file += number(change.minute * 60, bytes: timeBytes) }
            for change in fitting { file.append(change.after == firstOffset ? 0 : 1) }
            for offset in offsets { file += number(offset * 60, bytes: 4) + [0, 0] }
            file += [0x58, 0] + [UInt8](repeating: 0, count: offsets.count)
        }
        if let rule { file += Array("\n\(rule)\n".utf8) }
    }
}
