/// Checks that a scheduled job starts once in each period or, with retries, is recorded as a success at most once. An
/// occurrence of a calendar counts as a period.
/// docs/reference/histories.md lists the functions.
package enum ScheduleChecker {
    /// How much a history has exercised. All but `lost` and `timed` count periods.
    package struct Coverage: Equatable, Sendable {
        package var periods = 0
        package var undisturbed = 0
        package var started = 0
        package var succeeded = 0
        package var retried = 0
        package var lost = 0
        /// The starts that were compared with the time of their occurrence.
        package var timed = 0
    }

    /// One period in this many must be undisturbed.
    private static let undisturbedShare = 12

    package static func check(_ operations: [RecordedOperation], retries: Bool) -> Verdict {
        .of { () throws(MalformedHistory) in
            let histories = try jobs(in: operations)
            for history in histories {
                let wrongRun = history.repetition(retries: retries) ?? history.falseRecord() ?? history.earlyStart()
                if let violation = wrongRun ?? history.omission(retries: retries) { return violation }
            }
            let coverage = coverage(of: histories)
            guard coverage.started > 0, coverage.succeeded > 0 else { throw MalformedHistory("no run has succeeded") }
            guard coverage.undisturbed >= coverage.periods / undisturbedShare else {
                throw MalformedHistory("only \(coverage.undisturbed) of \(coverage.periods) periods were undisturbed")
            }
            return nil
        }
    }

    /// - Returns: `nil` if the history is malformed.
    package static func coverage(_ operations: [RecordedOperation]) -> Coverage? {
        (try? jobs(in: operations)).map(coverage)
    }

    private static func coverage(of histories: [ScheduleHistory]) -> Coverage {
        histories.reduce(into: Coverage()) { $1.add(to: &$0) }
    }

    /// A line without a job belongs to job 0, except that a fault concerns all jobs.
    private static func jobs(in operations: [RecordedOperation]) throws(MalformedHistory) -> [ScheduleHistory] {
        let faults = operations.filter { $0.function == "fault" }
        let jobs = Dictionary(grouping: operations.filter { $0.function != "fault" }) { $0.argument["job"]?.int ?? 0 }
        var histories: [ScheduleHistory] = []
        for (_, own) in jobs.sorted(by: { $0.key < $1.key }) { histories.append(try ScheduleHistory(own + faults)) }
        return histories
    }
}

/// The runs of one job. Times are nanoseconds, and a period is named by its beginning.
private struct ScheduleHistory {
    /// A job's own report of its start, or the cluster's record of a run.
    struct Run {
        let operation: RecordedOperation
        let token: Int64
        let period: Int64

        var result: String? { operation.argument["result"]?.text }
    }

    struct Span {
        let operation: RecordedOperation
        let time: ClosedRange<Int64>
    }

    /// For this long after a fault, leases still run out and members still catch up.
    private static let aftermath: Int64 = 5_000_000_000
    /// Other faults can hold back the answer to a start for this long.
    private static let answerMax: Int64 = 60_000_000_000
    private static let skipCode = HistoryValue.int(124)

    private var starts: [Run] = []
    private var records: [Run] = []
    /// The tokens of the jobs that have done all their work.
    private var completed: Set<Int64> = []
    private var attempts: [RecordedOperation] = []
    private var periods: [(number: Int64, span: Span)] = []
    private var faults: [Span] = []

    init(_ operations: [RecordedOperation]) throws(MalformedHistory) {
        for operation in operations where operation.outcome == .ok {
            func number(_ name: String) throws(MalformedHistory) -> Int64 {
                try operation.requireInteger(name, operation.argument[name])
            }
            let span = try Self.span(of: operation)
            switch operation.function {
            case "run-start":
                starts.append(try Run(operation: operation, token: number("token"), period: number("period")))
            case "run-record":
                records.append(try Run(operation: operation, token: number("token"), period: number("period")))
            case "run-done": completed.insert(try number("token"))
            case "attempt": attempts.append(operation)
            case "period": periods.append((try number("period"), span))
            case "fault": faults.append(span)
            default: throw MalformedHistory("\(operation.function) at \(operation.invoked) is no function of schedules")
            }
        }
    }

    private static func span(of operation: RecordedOperation) throws(MalformedHistory) -> Span {
        guard let start = operation.invokedTime, let end = operation.returnedTime, start <= end, end < JobHistory.never
        else { throw MalformedHistory("\(operation.function) at \(operation.invoked) has no valid times") }
        return Span(operation: operation, time: start...end)
    }

    private var successes: [Run] { records.filter { $0.result == "succeeded" } }

    private var clockFaults: [Span] {
        faults.filter { $0.operation.argument["name"]?.text?.hasPrefix("clock") == true }
    }

    func add(to coverage: inout ScheduleChecker.Coverage) {
        let byPeriod = Dictionary(grouping: starts, by: \.period)
        coverage.periods += periods.count
        coverage.undisturbed += undisturbed.count
        coverage.started += byPeriod.count
        coverage.succeeded += Set(successes.map(\.period)).count
        coverage.retried += byPeriod.values.count { $0.count > 1 }
        coverage.lost += records.count { $0.result == "lost" }
        coverage.timed += starts.count { delay(of: $0) != nil }
    }

    // MARK: Safety

    func repetition(retries: Bool) -> HistoryViolation? {
        if !retries, let (first, second) = Self.pair(among: starts) {
            return .of("Period \(first.period) had two starts.", [first.operation, second.operation])
        }
        if let (first, second) = Self.pair(among: successes) {
            return .of("Period \(first.period) has two recorded successes.", [first.operation, second.operation])
        }
        let runs = (starts + records).sorted { ($0.token, $0.period) < ($1.token, $1.period) }
        for (earlier, later) in zip(runs, runs.dropFirst()) {
            let both = [earlier.operation, later.operation]
            if later.period < earlier.period || later.token == earlier.token && later.period != earlier.period {
                return .of("The run of token \(later.token) counts for a period that is out of order.", both)
            }
            if !retries, later.period == earlier.period, later.token != earlier.token {
                return .of("Period \(later.period) had two starts.", both)
            }
        }
        for success in successes {
            guard let run = runs.first(where: { $0.period == success.period && $0.token > success.token }) else {
                continue
            }
            return .of("Period \(run.period) had a start after its success.", [success.operation, run.operation])
        }
        return nil
    }

    private static func pair(among runs: [Run]) -> (Run, Run)? {
        var seen: [Int64: Run] = [:]
        for run in runs {
            if let earlier = seen.updateValue(run, forKey: run.period) { return (earlier, run) }
        }
        return nil
    }

    func falseRecord() -> HistoryViolation? {
        if let success = successes.first(where: { !completed.contains($0.token) }) {
            return .of(
                "The run of token \(success.token) is recorded as a success, but its job did not finish.",
                [success.operation])
        }
        var results: [Int64: Run] = [:]
        for record in records {
            guard let earlier = results.updateValue(record, forKey: record.token), earlier.result != record.result
            else { continue }
            return .of(
                "The result of the run of token \(record.token) has changed.", [earlier.operation, record.operation])
        }
        for attempt in attempts where attempt.argument["exit"] == .int(0) {
            let start = starts.first { $0.operation.argument["attempt"] == attempt.argument["attempt"] }
            guard let start else { return .of("concord exited with 0, but its job never started.", [attempt]) }
            guard let record = results[start.token], record.result != "succeeded" else { continue }
            return .of("concord exited with 0, but its run is not recorded as a success.", [attempt, record.operation])
        }
        return nil
    }

    func earlyStart() -> HistoryViolation? {
        starts.first { delay(of: $0) ?? 0 < 0 }.map {
            .of("The run of token \($0.token) started before its occurrence.", [$0.operation])
        }
    }

    /// How long after its occurrence a job started. It is `nil` if a leader's wrong clock may have allowed the start.
    private func delay(of start: Run) -> Int64? {
        guard let time = start.operation.invokedTime,
            !clockFaults.contains(where: { $0.time.lowerBound <= time && time - $0.time.upperBound <= Self.answerMax })
        else { return nil }
        return start.operation.argument["delay_ms"]?.int
    }

    // MARK: Liveness

    private func isNear(_ fault: Span, _ time: ClosedRange<Int64>) -> Bool {
        fault.time.lowerBound <= time.upperBound && time.lowerBound <= fault.time.upperBound + Self.aftermath
    }

    /// Periods never go back, so a leader whose clock was ahead also disturbs those that it has jumped to or over.
    private var undisturbed: [(number: Int64, span: Span)] {
        let jumps = clockFaults
        let premature = (starts + records).compactMap { run -> (period: Int64, time: Int64)? in
            guard let time = run.operation.invokedTime, jumps.contains(where: { isNear($0, time...time) }) else {
                return nil
            }
            return (run.period, time)
        }
        return periods.filter { period, span in
            !faults.contains { isNear($0, span.time) }
                && !premature.contains { $0.period >= period && $0.time < span.time.lowerBound }
        }
    }

    func omission(retries: Bool) -> HistoryViolation? {
        for (period, span) in undisturbed {
            let asking = attempts.filter {
                $0.argument["period"] == .int(period) && $0.argument["punctual"] == .bool(true)
            }
            let runs = starts.filter { $0.period == period }
            guard !runs.isEmpty else {
                return .of("Period \(period) was undisturbed, but had no run.", [span.operation] + asking)
            }
            guard retries, !runs.contains(where: { completed.contains($0.token) }),
                let skipped = asking.first(where: { $0.argument["exit"] == Self.skipCode })
            else { continue }
            return .of(
                "All runs of period \(period) failed, but a machine did not try again.",
                runs.map(\.operation) + [skipped])
        }
        return nil
    }
}
