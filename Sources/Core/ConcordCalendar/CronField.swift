/// The syntax of one of cron's fields.
struct CronField {
    /// What a field selects.
    struct Selection {
        /// Bit n is set for the value n.
        var values: UInt64 = 0
        /// For a day of week, bit `7 * week + weekday`. Weeks 0 to 4 are `#1` to `#5`, and week 5 is `L`.
        var numberedWeekdays: UInt64 = 0
        var hasLastDay = false
        /// Cron decides two rules by a field's first character, so `*/2` counts and `0-23` does not.
        var beginsWithStar = false
    }

    static let minute = CronField(title: "minute", range: 0...59)
    static let hour = CronField(title: "hour", range: 0...23)
    static let day = CronField(title: "day of month", range: 1...31)
    static let month = CronField(
        title: "month", range: 1...12,
        names: [
            "january", "february", "march", "april", "may", "june", "july", "august", "september", "october",
            "november", "december",
        ])
    static let weekday = CronField(
        title: "day of week", range: 0...7,
        names: ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"])

    let title: String
    let range: ClosedRange<Int>
    var names: [String] = []

    private var isDay: Bool { title == Self.day.title }
    private var isWeekday: Bool { title == Self.weekday.title }

    /// - Parameter text: in lower case.
    func parse(_ text: String) throws(CalendarError) -> Selection {
        // Kubernetes and Quartz write `?` for the day field that does not matter.
        let text = text == "?" && (isDay || isWeekday) ? "*" : text
        var selection = Selection(beginsWithStar: text.hasPrefix("*"))
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            if isDay, item == "l" {
                selection.hasLastDay = true
            } else if isWeekday, let bit = try numberedWeekday(item) {
                selection.numberedWeekdays |= 1 << bit
            } else {
                for value in try values(item) { selection.values |= 1 << (isWeekday ? value % 7 : value) }
            }
        }
        return selection
    }

    /// Reads `0#1` or `5L`.
    private func numberedWeekday(_ item: Substring) throws(CalendarError) -> Int? {
        if item.count > 1, item.hasSuffix("l") { return try 35 + value(item.dropLast()) % 7 }
        guard let mark = item.firstIndex(of: "#") else { return nil }
        guard let week = Self.number(item[mark...].dropFirst()), (1...5).contains(week) else {
            throw refusal(item, "needs a number from 1 to 5 after the #")
        }
        return try 7 * (week - 1) + value(item[..<mark]) % 7
    }

    private func values(_ item: Substring) throws(CalendarError) -> StrideThrough<Int> {
        let parts = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        var step = 1
        if parts.count == 2 {
            // Cron would read `*/90` as minute 0, which nobody means.
            let longest = isWeekday ? 7 : range.count
            guard let given = Self.number(parts[1]), (1...longest).contains(given) else {
                throw refusal(item, "needs a step from 1 to \(longest); a step does not carry over into other fields")
            }
            step = given
        }
        if parts[0] == "*" { return stride(from: range.lowerBound, through: range.upperBound, by: step) }
        let ends = parts[0].split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        guard !ends.contains("") else { throw refusal(item, "lacks a value") }
        let first = try value(ends[0])
        guard ends.count == 2 else {
            return stride(from: first, through: parts.count == 2 ? range.upperBound : first, by: step)
        }
        var last = try value(ends[1])
        if isWeekday, last == 0, first > 0 { last = 7 }
        guard first <= last else {
            throw refusal(item, "runs backwards; write \(first)-\(range.upperBound),\(range.lowerBound)-\(last)")
        }
        return stride(from: first, through: last, by: step)
    }

    private func value(_ text: Substring) throws(CalendarError) -> Int {
        if let number = Self.number(text), range.contains(number) { return number }
        if text.utf8.count >= 3, let index = names.firstIndex(where: { $0.utf8.starts(with: text.utf8) }) {
            return range.lowerBound + index
        }
        let alternative = names.first.map { " or a name such as \($0.prefix(3))" } ?? (isDay ? " or L" : "")
        throw refusal(text, "is not a number from \(range.lowerBound) to \(range.upperBound)\(alternative)")
    }

    private static func number(_ text: Substring) -> Int? { text.utf8.allSatisfy(\.isDecimalDigit) ? Int(text) : nil }

    private func refusal(_ text: Substring, _ reason: String) -> CalendarError {
        CalendarError("the \(title) \(text.quotedInMessage) \(reason)")
    }
}
