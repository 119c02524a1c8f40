import ConcordHTTP
import ConcordReference
import ConcordScripted

/// A job whose machine asks at random times, and often not at all. It predicts each answer, and the missed runs.
final class TimedJob {
    private unowned let days: Days
    private let rule: TimedRule
    private let path: String
    private let interval: UInt64
    private let offset: UInt64
    /// How long after its time a run may start; `nil` for a period, in which it always may.
    private let late: UInt64?
    private let retries: Bool
    private let wish: [String: JSON]
    private var first: UInt64?
    /// Whether each occurrence with a run has had a success.
    private var results: [UInt64: Bool] = [:]

    init(_ rule: TimedRule, in days: Days) {
        self.days = days
        self.rule = rule
        path = "/v1/schedules/\(days.newName())"
        interval = days.span == Days.day ? days.draw([1, 6]) * Days.hour : days.draw([5, 20, 60]) * Days.minute
        let (minutes, minute) = (interval / Days.minute, days.below(5))
        offset = minute * Days.minute
        late = rule == .period ? nil : days.draw([2, 10, 90]) * Days.minute
        retries = days.below(2) == 0
        let cron = minutes < 60 ? "\(minute)-59/\(minutes) * * * *" : "\(minute) */\(minutes / 60) * * *"
        wish =
            late.map { ["cron": .string(cron), "late": .string("\($0)ms")] }
            ?? ["period": .string("\(minutes)m"), "offset": .string("\(minute)m")]
    }

    private var wall: UInt64 { days.now + days.wallOffset }
    private var latest: UInt64 { (wall - offset) / interval * interval + offset }

    /// The first call comes just after an occurrence, so that the job begins with a success.
    func begin() {
        days.after(latest + interval + 1000 - wall) { [self] in try ask(callsLeft: 12) }
    }

    private func ask(callsLeft: Int) throws {
        // The answer at a boundary depends on the millisecond, and just before an occurrence the caller waits for it.
        let age = wall - latest
        if interval - age < 47_000 || late.map({ (age - min(age, 1000)...age + 1000).contains($0) }) == true {
            return days.after(48_000) { [self] in try ask(callsLeft: callsLeft) }
        }
        guard first != nil || age < late ?? interval else { return begin() }
        if first != nil { try checkMissed() }
        try run(age: age)
        guard callsLeft > 0 else { return days.judged.append(rule) }
        let pause = days.below(days.draw([interval / 4, interval, 3 * interval]))
        days.after(pause) { [self] in try ask(callsLeft: callsLeft - 1) }
    }

    private func run(age: UInt64) throws {
        let (time, lease) = (latest, try days.grant(Days.minute))
        let isDue = results[time].map { retries && !$0 } ?? (age <= late ?? interval)
        let start = try days.call(
            .post, path, .object(wish.merging(["lease": .string(lease), "retry": .bool(retries)]) { $1 }))
        guard start?["outcome"] == .string(isDue ? "started" : "skipped"),
            !isDue || start?["period_start_ms"] == .number(Int(time))
        else { throw Violation("\(path) gets \(start ?? .null) \(age) ms after \(time), with the results \(results)") }
        if isDue {
            let result = first == nil ? true : days.draw([true, true, false, nil])
            results[time] = result == true
            first = first ?? time
            if let result {
                try days.call(.patch, path, ["lease": lease, "token": start?["token"], "succeeded": result])
            }
        }
        try days.call(.delete, "/v1/leases/\(lease)")
    }

    private func checkMissed() throws {
        let time = latest
        let earlier = stride(from: first ?? time, to: time, by: Int(interval)).count { results[$0] != true }
        let expected = earlier + (results[time] == nil && wall - time > late ?? interval ? 1 : 0)
        let shown = try days.call(.get, path)?["missed"]
        guard shown == .number(expected) else {
            throw Violation("\(path) has missed \(expected) runs, not \(shown ?? .null)")
        }
    }
}
