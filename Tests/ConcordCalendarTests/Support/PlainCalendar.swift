import ConcordBytes
import Testing

/// A day, from a table that is made by counting.
struct PlainDay {
    let year: Int
    let month: Int
    let day: Int
    let weekday: Int
    let monthLength: Int

    /// From 1970 to 2110.
    static let all: [PlainDay] = {
        var days: [PlainDay] = []
        for year in 1970...2110 {
            let february = year % 4 == 0 && year != 2100 ? 29 : 28
            for (month, length) in zip(1...12, [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]) {
                for day in 1...length {
                    days.append(
                        PlainDay(year: year, month: month, day: day, weekday: (days.count + 4) % 7, monthLength: length)
                    )
                }
            }
        }
        return days
    }()

    static func text(ofMinute minute: Int) -> String {
        func padded(_ number: Int) -> String { (number < 10 ? "0" : "") + String(number) }
        let day = all[minute / 1440]
        return "\(day.year)-\(padded(day.month))-\(padded(day.day))T\(padded(minute / 60 % 24)):\(padded(minute % 60))"
    }
}

/// A zone's offsets as the C library reads them, in minutes.
struct PlainZone {
    private(set) var changes: [(instant: Int, offset: Int)] = []
    private var firstOffset = 0

    private static let firstDays = Dictionary(
        uniqueKeysWithValues: PlainDay.all.enumerated().filter { $1.day == 1 }.map { ($1.year * 12 + $1.month, $0) })

    init(_ name: String) throws {
        func minutes(_ digits: Substring) throws -> Int {
            let digits = digits.filter(\.isNumber)
            return try #require(Int(digits.prefix(2))) * 60 + (Int(digits.dropFirst(2).prefix(2)) ?? 0)
        }
        // Each line has the local date and time after a change, and the offset from then on.
        for line in try output(of: "zdump", "-i", "-c", "1973,2105", name).dropFirst() {
            let fields = line.split(separator: "\t")
            let offset = try minutes(fields[2]) * (fields[2].hasPrefix("-") ? -1 : 1)
            let date = fields[0].split(separator: "-").compactMap { Int($0) }
            guard date.count == 3 else {
                firstOffset = offset
                continue
            }
            let day = try #require(Self.firstDays[date[0] * 12 + date[1]]) + date[2] - 1
            changes.append((try day * 1440 + minutes(fields[1]) - offset, offset))
        }
    }

    func offset(at instant: Int) -> Int { changes.last { $0.instant <= instant }?.offset ?? firstOffset }
}

/// A random expression, with what it means worked out while it is written.
struct PlainExpression {
    private struct Field {
        var text = ""
        var values = [Bool](repeating: false, count: 60)

        init(_ range: ClosedRange<Int>, names: [String] = [], stars: UInt64, _ random: inout SeededRandom) {
            if random.chance(percent: stars) {
                let step = random.chance(percent: 60) ? 1 : Int.random(in: 2...min(20, range.count - 1), using: &random)
                text = step == 1 ? "*" : "*/\(step)"
                for value in range where (value - range.lowerBound) % step == 0 { values[value] = true }
                return
            }
            // Clocks change in the hours around midnight.
            let pool = range == 0...23 && random.chance(percent: 70) ? [0, 1, 2, 3, 23] : Array(range)
            text = (0...random.below(3)).map { _ in
                let ends = (0..<2).map { _ in pool[Int(random.below(UInt64(pool.count)))] }.sorted()
                let words = ends.map {
                    names.isEmpty || ends == [0, 7] || random.chance(percent: 50) ? "\($0)" : names[$0]
                }
                guard ends[0] < ends[1], random.chance(percent: 40) else {
                    values[ends[1]] = true
                    return words[1]
                }
                let step = Int.random(in: 1...4, using: &random)
                for value in ends[0]...ends[1] where (value - ends[0]) % step == 0 { values[value] = true }
                return "\(words[0])-\(words[1])" + (step == 1 ? "" : "/\(step)")
            }.joined(separator: ",")
        }

        var isStarred: Bool { text.hasPrefix("*") }
    }

    private let minute: Field
    private let hour: Field
    private var day: Field
    private let month: Field
    private var weekday: Field
    private var hasLastDay = false
    /// Week 6 is the last.
    private var numbered: (weekday: Int, week: Int)?

    init(_ random: inout SeededRandom) {
        minute = Field(0...59, stars: 25, &random)
        hour = Field(0...23, stars: 25, &random)
        day = Field(1...31, stars: 70, &random)
        let months = ["", "jan", "Feb", "MAR", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
        month = Field(1...12, names: months, stars: 85, &random)
        weekday = Field(0...7, names: ["sun", "mon", "Tue", "wed", "THU", "fri", "sat", "sun"], stars: 60, &random)
        if !day.isStarred, random.chance(percent: 40) {
            hasLastDay = true
            day.text += ",L"
        }
        if !weekday.isStarred, random.chance(percent: 50) {
            let chosen = (weekday: Int(random.below(8)), week: Int.random(in: 1...6, using: &random))
            numbered = chosen
            weekday.text += ",\(chosen.weekday)" + (chosen.week == 6 ? "L" : "#\(chosen.week)")
        }
    }

    var text: String { [minute, hour, day, month, weekday].map(\.text).joined(separator: " ") }

    func matches(_ date: PlainDay) -> Bool {
        let byDate = day.values[date.day] || hasLastDay && date.day == date.monthLength
        var byWeekday = weekday.values[date.weekday] || date.weekday == 0 && weekday.values[7]
        if let numbered, numbered.weekday % 7 == date.weekday {
            byWeekday = byWeekday || numbered.week == (date.day + 6) / 7
            byWeekday = byWeekday || numbered.week == 6 && date.day + 7 > date.monthLength
        }
        return month.values[date.month]
            && (day.isStarred || weekday.isStarred ? byDate && byWeekday : byDate || byWeekday)
    }

    private func matches(_ local: Int) -> Bool {
        minute.values[local % 60] && hour.values[local / 60 % 24] && matches(PlainDay.all[local / 1440])
    }

    /// Wakes every minute, as a cron daemon does, and remembers the latest time that the clock has shown.
    func search(_ instants: Range<Int>, in zone: PlainZone) -> [(instant: Int, name: String)] {
        var found: [(instant: Int, name: String)] = []
        var instant = instants.lowerBound - 1440
        var offset = zone.offset(at: instant)
        var changes = zone.changes.filter { $0.instant > instant }[...]
        var reached = instant + offset
        let followsClock = minute.isStarred || hour.isStarred
        while instant + 1 < instants.upperBound {
            instant += 1
            if changes.first?.instant == instant { offset = changes.removeFirst().offset }
            let now = instant + offset
            var due =
                followsClock && matches(now) ? PlainDay.text(ofMinute: now) + (now > reached ? "" : "-again") : nil
            while reached < now {
                reached += 1
                if !followsClock, matches(reached) { due = PlainDay.text(ofMinute: reached) }
            }
            if let due, instant >= instants.lowerBound { found.append((instant, due)) }
        }
        return found
    }
}
