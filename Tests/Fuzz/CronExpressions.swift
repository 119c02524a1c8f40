import ConcordCalendar

/// Fuzzes a cron expression, and a time that names one of its occurrences, separated by a line break. An accepted
/// expression must occur, and its stored text must mean the same.
func fuzz(_ input: [UInt8]) {
    let lines = input.split(separator: 0x0A, maxSplits: 1, omittingEmptySubsequences: false)
    guard let expression = try? CronExpression(String(decoding: lines[0], as: UTF8.self)) else { return }
    precondition(expression.text.utf8.allSatisfy { (0x20..<0x7F).contains($0) }, "the text is not plain ASCII")
    precondition((try? CronExpression(expression.text)) == expression, "the text means something else")
    precondition(CronSchedule(expression, in: .utc).next(after: 0) != nil, "an accepted expression never occurs")
    guard lines.count == 2, let berlin else { return }
    let schedule = CronSchedule(expression, in: berlin)
    let text = String(decoding: lines[1], as: UTF8.self)
    guard let named = try? schedule.occurrence(named: text) else { return }
    precondition(schedule.latest(atOrBefore: named.time) == named, "a named time is no occurrence")
    precondition((try? schedule.occurrence(named: named.name.description)) == named, "a name leads elsewhere")
}

private let berlin = try? ZoneRules(name: "Europe/Berlin", posix: "CET-1CEST,M3.5.0,M10.5.0/3")
