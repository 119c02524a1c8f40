import ConcordHTTP
import ConcordReference
import ConcordScripted

/// A job whose machine asks at random times, and often not at all. It also makes up for past times, and predicts each
/// answer and the missed runs.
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
    private var runsCount = 0
    /// Whether each occurrence with a run has had a success.
    private var results: [UInt64: Bool] = [:]

    init(_ rule: TimedRule, in days: Days) {
        self.days = days
        self.rule = rule
        path = "/v1/schedules/\(days.newName())"
        interval = days.span == Days.day ? days.draw([1, 6]) * Days.hour : days.draw([5, 5, 20, 60]) * Days.minute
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
        days.after(latest + interval + 1000 - wall) { [self] in
            try ask(callsLeft: interval == 5 * Days.minute ? 50 : 12)
        }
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
        if days.below(3) == 0 { try makeUp(for: latest - interval * (1 + days.below(4))) }
        if callsLeft.isMultiple(of: 25) {
            for time in results.keys.sorted() where results[time] == true { try makeUp(for: time) }
        }
        guard callsLeft > 0 else { return days.judged.append(rule) }
        let pause = days.below(days.draw([interval / 4, interval, interval, 3 * interval]))
        days.after(pause) { [self] in try ask(callsLeft: callsLeft - 1) }
    }

    private func run(age: UInt64) throws {
        let time = latest
        let isDue = results[time].map { retries && !$0 } ?? (age <= late ?? interval)
        guard try start(at: time, asking: [:]) != isDue else { return }
        throw Violation("\(path) is \(isDue ? "skipped" : "started") \(age) ms after \(time), with \(results)")
    }

    /// A run for a named time must start if it is due and no run has been dropped yet, and never starts otherwise.
    private func makeUp(for time: UInt64) throws {
        guard let first, (first..<latest).contains(time) else { return }
        let (isDue, isKept) = (results[time].map { retries && !$0 } ?? true, runsCount < 20)
        let hasStarted = try start(at: time, asking: ["for": .string(Self.name(of: time))])
        guard hasStarted ? !isDue : isDue && isKept else { return }
        throw Violation("\(path) for \(Self.name(of: time)) is \(hasStarted ? "started again" : "refused")")
    }

    /// Every run lies in March 2026.
    private static func name(of time: UInt64) -> String {
        let minutes = (time - Days.wallStart) / Days.minute
        let parts = [1 + minutes / 1440, minutes / 60 % 24, minutes % 60].map { $0 < 10 ? "0\($0)" : "\($0)" }
        return "2026-03-\(parts[0])T\(parts[1]):\(parts[2])"
    }

    /// Asks for a run, and ends it in some way.
    /// - Returns: whether it has started.
    private func start(at time: UInt64, asking more: [String: JSON]) throws -> Bool {
        let lease = try days.grant(Days.minute)
        let body = [wish, more, ["lease": .string(lease), "retry": .bool(retries)]].flatMap { $0.map(\.self) }
        let answer = try days.call(.post, path, .object(Dictionary(body) { $1 }), or: more.isEmpty ? nil : 409)
        let hasStarted = answer?["outcome"] == .string("started")
        if hasStarted {
            guard answer?["period_start_ms"] == .number(Int(time)) else {
                throw Violation("\(path) starts another run")
            }
            let result = first == nil ? true : days.draw([true, true, true, false, nil])
            results[time] = result == true
            runsCount += 1
            first = first ?? time
            if let result {
                try days.call(.patch, path, ["lease": lease, "token": answer?["token"], "succeeded": result])
            }
        }
        try days.call(.delete, "/v1/leases/\(lease)")
        return hasStarted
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
