/// A made-up cron expression. Its values are drawn first and then written down, so nothing here parses one.
struct DrawnCron {
    struct Field {
        let text: String
        let values: [Int]

        var hasStar: Bool { text.hasPrefix("*") }

        init(_ text: String, _ values: [Int]) {
            self.text = text
            self.values = values
        }

        init(listing values: [Int]) { self.init(values.map { "\($0)" }.joined(separator: ","), values) }

        init(every step: Int = 1, in range: ClosedRange<Int>) {
            self.init(step == 1 ? "*" : "*/\(step)", range.filter { ($0 - range.lowerBound).isMultiple(of: step) })
        }

        /// A list or a range that has this value.
        init(with value: Int, in range: ClosedRange<Int>, steps: [Int], _ dice: JobDice) {
            guard dice.chance(35) else {
                self.init(listing: [value] + (0..<dice.draw([0, 0, 1, 2])).map { _ in dice.draw(Array(range)) })
                return
            }
            let step = dice.draw(steps)
            let first = value - step * dice.below((value - range.lowerBound) / step + 1)
            let last = dice.draw(Array(value...range.upperBound))
            self.init(
                "\(first)-\(last)" + (step == 1 ? "" : "/\(step)"), Array(stride(from: first, through: last, by: step)))
        }
    }

    private static let weekdayNames = ["sun", "Mon", "TUE", "wednesday", "thu", "fri", "sat", "7"]
    private static let monthNames = [
        "", "jan", "feb", "Mar", "apr", "may", "JUN", "july", "aug", "sep", "oct", "nov", "dec",
    ]
    private static let shorthands = [
        "0 * * * *": "@hourly", "0 0 * * *": "@daily", "0 0 * * 0": "@weekly", "0 0 1 * *": "@monthly",
    ]

    private(set) var minutes: Field
    private(set) var hours: Field
    private var days = Field(in: 1...31)
    private var months = Field(in: 1...12)
    private var weekdays = Field(in: 0...6)
    private var hasLastDay = false
    /// The day of week matches only in this week of a month, which is 6 for the last.
    private var week: Int?

    /// Draws an expression that tends to match this local minute.
    init(around local: Int, _ dice: JobDice) {
        minutes =
            dice.chance(20)
            ? Field(every: dice.draw([1, 7, 15, 20, 30]), in: 0...59)
            : Field(with: dice.draw([local % 60, 0, 30]), in: 0...59, steps: [10, 15, 25], dice)
        hours =
            dice.chance(30)
            ? Field(every: dice.draw([1, 1, 1, 2, 5]), in: 0...23)
            : Field(with: local / 60 % 24, in: 0...23, steps: [1, 1, 3], dice)
        if dice.chance(8) {
            minutes = Field(listing: [0])
            let kind = dice.below(4)
            hours = kind == 0 ? Field(in: 0...23) : minutes
            if kind == 2 { weekdays = minutes }
            if kind == 3 { days = Field(listing: [1]) }
        } else if dice.chance(50) {
            drawDays(around: CountedDate(local / 1440), dice)
        }
    }

    private mutating func drawDays(around date: CountedDate, _ dice: JobDice) {
        let kind = dice.below(9)
        if [0, 1, 2, 3].contains(kind) { days = Field(with: date.day, in: 1...31, steps: [1, 4], dice) }
        if [1, 4, 5].contains(kind) { weekdays = Field(with: date.weekday, in: 0...7, steps: [1, 1, 2], dice) }
        if kind == 2 { weekdays = Field(every: dice.draw([2, 3]), in: 0...7) }
        if kind == 5 { days = Field(every: dice.draw([2, 3, 10]), in: 1...31) }
        if kind == 3 || kind == 6 {
            hasLastDay = true
            days = kind == 3 ? Field(days.text + ",L", days.values) : Field("L", [])
        }
        if kind >= 7 {
            let number = kind == 7 ? 6 : (date.day + 6) / 7
            week = number
            weekdays = Field("\(date.weekday)" + (number == 6 ? "L" : "#\(number)"), [date.weekday])
        }
        // These months have a 31st, and no change of the clock that could skip the job every year.
        guard kind != 2, kind != 5, week != 5, dice.chance(25) else { return }
        months = Field(listing: [0, 3, 4].map { (date.month - 1 + $0) % 12 + 1 })
    }

    /// Ways to write the same expression.
    var spellings: [String] {
        func respelled(_ field: Field, _ name: (Int) -> String = { "\($0)" }) -> String {
            field.hasStar ? field.text : field.values.reversed().map(name).joined(separator: ",")
        }
        let plain = [minutes, hours, days, months, weekdays].map(\.text).joined(separator: " ")
        let other = [
            respelled(minutes), respelled(hours), hasLastDay ? days.text : respelled(days),
            respelled(months) { Self.monthNames[$0] },
            week == nil ? respelled(weekdays) { Self.weekdayNames[$0] } : weekdays.text,
        ]
        return [plain, plain, Self.shorthands[plain] ?? other.joined(separator: "  ")]
    }

    /// Whether it loses the times that the clock skips, and runs again at those that it repeats.
    var followsClock: Bool { minutes.hasStar || hours.hasStar }

    func matches(_ date: CountedDate) -> Bool {
        let isDay = days.values.contains(date.day) || hasLastDay && date.day == date.monthLength
        let isWeek = week.map { $0 == 6 ? date.day + 7 > date.monthLength : (date.day + 6) / 7 == $0 } ?? true
        let isWeekday = isWeek && weekdays.values.contains { $0 % 7 == date.weekday }
        guard months.values.contains(date.month) else { return false }
        return days.hasStar || weekdays.hasStar ? isDay && isWeekday : isDay || isWeekday
    }
}
