/// Cron's five fields, as crontab(5) describes them. Two expressions are equal if their fields select the same values.
package struct CronExpression: Hashable, Sendable {
    private static let shorthands = [
        "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
        "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
    ]

    /// The expression in lower case, with single spaces.
    package let text: String
    let pattern: CronPattern

    package init(_ text: String) throws(CalendarError) {
        guard text.utf8.count <= CalendarLimits.expressionBytesMax else {
            throw CalendarError("a cron expression has at most \(CalendarLimits.expressionBytesMax) bytes")
        }
        let words = Self.words(of: text)
        self.text = words.joined(separator: " ")
        let fields = Self.shorthands[self.text].map(Self.words) ?? words
        guard fields.count == 5, !fields[0].hasPrefix("@") else { throw Self.refusal(of: words) }
        pattern = CronPattern(
            minutes: try CronField.minute.parse(fields[0]), hours: try CronField.hour.parse(fields[1]),
            days: try CronField.day.parse(fields[2]), months: try CronField.month.parse(fields[3]),
            weekdays: try CronField.weekday.parse(fields[4]))
        guard pattern.everMatches else {
            throw CalendarError(
                "the day of month \(fields[2].quotedInMessage) never occurs in the month \(fields[3].quotedInMessage)"
                    + (fields[4] == "*" ? "" : " on the day of week \(fields[4].quotedInMessage)"))
        }
    }

    package static func == (left: Self, right: Self) -> Bool { left.pattern == right.pattern }

    package func hash(into hasher: inout Hasher) { hasher.combine(pattern) }

    /// Splits at white space, except next to a comma.
    private static func words(of text: String) -> [String] {
        var words: [String] = []
        for word in text.split(whereSeparator: \.isWhitespace) {
            let lowered = String(decoding: word.utf8.map { $0.isLatinLetter ? $0 | 0x20 : $0 }, as: UTF8.self)
            if let last = words.last, last.hasSuffix(",") || lowered.hasPrefix(",") {
                words[words.count - 1] += lowered
            } else {
                words.append(lowered)
            }
        }
        return words
    }

    private static func refusal(of words: [String]) -> CalendarError {
        let first = words.first ?? ""
        if first.hasPrefix("@") {
            return CalendarError(
                "\(words.joined(separator: " ").quotedInMessage) is not one of @hourly, @daily, @midnight, @weekly, "
                    + "@monthly, @yearly and @annually")
        }
        if first.hasPrefix("tz=") || first.hasPrefix("cron_tz=") {
            return CalendarError("the time zone is given separately, not in the cron expression")
        }
        return CalendarError(
            "a cron expression has five fields (minute, hour, day of month, month, day of week), not \(words.count)"
                + (words.count > 5 ? "; it takes no seconds, year or command" : ""))
    }
}
