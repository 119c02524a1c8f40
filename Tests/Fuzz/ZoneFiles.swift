import ConcordCalendar

/// Fuzzes a zone's file, or the POSIX rule at its end. In an accepted zone, the searches forwards, backwards and by name
/// must agree with the count, and names must grow.
func fuzz(_ input: [UInt8]) {
    let text = String(decoding: input, as: UTF8.self)
    guard let zone = (try? ZoneRules(name: "a", tzif: input)) ?? (try? ZoneRules(name: "a", posix: text)) else {
        return
    }
    let year: Int64 = 365 * 86_400_000
    let start = Int64(input.reduce(0) { $0 + Int($1) } % 70) * year
    // Bisection finds a change of the clock, if the two ends differ in their offsets.
    var low = start
    var high = start + year / 2
    while high - low > 60_000 {
        let middle = (low + high) / 2
        if zone.format(middle).dropFirst(19) == zone.format(low).dropFirst(19) { low = middle } else { high = middle }
    }
    precondition((try? zone.time(zone.format(high))) == high / 1000 * 1000, "a time is read as another")
    for expression in expressions {
        let schedule = CronSchedule(expression, in: zone)
        guard let first = schedule.next(after: high - 3_600_000) else { preconditionFailure("a daily job ends") }
        var last = first
        for count in 1...6 {
            guard let next = schedule.next(after: last.time) else { preconditionFailure("a daily job ends") }
            precondition(next.time > last.time && next.name > last.name, "occurrences are out of order")
            precondition(schedule.latest(atOrBefore: next.time - 1) == last, "the search backwards differs")
            precondition(schedule.next(after: last.name) == next, "the search by name differs")
            precondition(schedule.count(after: first.time, through: next.time) == count, "the count differs")
            last = next
        }
    }
}

private let expressions = ["*/30 * * * *", "0,30 0-23 * * *"].compactMap { try? CronExpression($0) }
