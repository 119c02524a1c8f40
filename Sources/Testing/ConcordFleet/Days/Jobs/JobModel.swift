import ConcordReference
import ConcordScripted

/// One request for a run.
struct JobCall {
    let line: JobLine
    /// Those of the member that receives it.
    let times: any JobTimes
    /// The leader's clock.
    let now: Int
    /// The clock of the member that receives it.
    var memberTime: Int
    var callerTime: Int?
    /// The position of that member.
    var position = 0
    var late: Int?
    var retries = false
    var after: Int?
    var named: JobTime?
    /// Whether it has a lease, and no other holds the lock.
    var findsLockFree = true
    var waitersCount = 0
}

/// What docs/reference/schedules.md says about one job. It remembers every run, and none of the product's constants.
struct JobModel {
    struct Run {
        let due: JobTime
        let line: JobLine
        let startedAt: Int
        let isMakeUp: Bool
        /// A time in the period for which it counts.
        let time: Int
        let token: Int?
        var result = "running"
        var isKept = true
    }

    /// Two lines that have taken turns.
    struct Rivalry {
        let other: JobLine
        /// The first call of the newer line, and the latest at which either came back.
        let changedAt: Int
        var seenAt: Int?
        var isReverted = false
    }

    static let tolerance = 300_000

    /// Whether the members' zone files differ.
    let hasOtherFiles: Bool
    private(set) var line: JobLine?
    private(set) var late: Int?
    /// Oldest first.
    private(set) var runs: [Run] = []
    private(set) var reached = -1
    private var reachedRank: Int?
    /// What `reached` was at the latest success.
    private(set) var succeeded: Int?
    /// When the calendar took effect.
    private(set) var since = -1
    /// No time up to this one can be named.
    private(set) var floor = -1
    /// The occurrence for which the run of a period stands, until the calendar has a run of its own.
    private(set) var inherited: Int?
    /// The times before the latest run's that have had no success; `nil` once the manual leaves that open.
    private(set) var missed: [Int]? = []
    private(set) var rivalry: Rivalry?

    init(hasOtherFiles: Bool) { self.hasOtherFiles = hasOtherFiles }

    var latestRun: Run? { runs.last { !$0.isMakeUp } }
    var hasFailed: Bool { ["failed", "lost"].contains(latestRun?.result ?? "") }

    /// The first time that is expected to get a run, and has had none.
    func firstOpen(in times: any JobTimes) -> JobTime {
        var open = times.next(after: line?.period == nil ? max(reached, since) : reached)
        while line?.period == nil, !isNew(open) { open = times.next(after: open.time) }
        return open
    }

    func openTimes(in times: any JobTimes, through end: Int) -> [Int] {
        Array(sequence(first: firstOpen(in: times).time) { times.next(after: $0).time }.prefix { $0 <= end })
    }

    func passedOver(in times: any JobTimes) -> String? {
        let due = times.latest(at: since)
        return isNew(due) && due.time > floor ? due.name : nil
    }

    private func isNew(_ due: JobTime) -> Bool {
        due.time > reached && due.rank > reachedRank ?? -1 && due.time != inherited
    }

    /// Whether the latest run counts for this occurrence, and a call with `retry` may follow it.
    private func mayRetry(_ due: JobTime, _ call: JobCall) -> Bool {
        guard call.retries, let run = latestRun, run.result != "succeeded", !isNew(due) else { return false }
        let isDone = succeeded ?? -1 >= due.time || runs.contains { $0.result == "succeeded" && $0.time >= due.time }
        return due.rank == reachedRank || due.time == reached && due.rank > reachedRank ?? -1
            || inherited != nil && !isDone && isNew(call.times.next(after: due.time))
    }

    private func isDue(period due: JobTime, _ call: JobCall) -> Bool {
        reached < due.time
            || call.retries && reached < call.times.next(after: due.time).time && succeeded ?? -1 < due.time
    }

    // MARK: Calls

    /// - Parameter actual: the product's answer, for its token and for the cases that the manual leaves open.
    /// - Returns: the answer, or `nil` for `conflict`.
    mutating func answer(_ call: JobCall, actual: JSON?) throws -> JSON? {
        let period = call.named == nil ? call.line.period : nil
        let (tolerance, early) = (period.map { max($0, 60_000) } ?? Self.tolerance, min((period ?? 0) / 10, 45_000))
        guard abs((call.callerTime ?? call.now) - call.now) <= tolerance, reached <= call.now + early + tolerance else {
            return nil
        }
        if let due = call.named { return try answer(call, for: due, actual) }
        guard period != nil else { return try answer(byCalendar: call, actual) }
        let due = call.times.latest(at: call.now + early)
        let isDue = isDue(period: due, call)
        if isDue, !call.findsLockFree { return document("blocked", due, call) }
        let warning: JSON = ["conflict": change(for: call) ? true : nil]
        return try (isDue ? start(due, call, actual) : document("skipped", due, call)) + warning
    }

    private mutating func answer(byCalendar call: JobCall, _ actual: JSON?) throws -> JSON {
        let (now, isFirst, isChange) = (call.now, line == nil, line !== call.line)
        let warns = change(for: call)
        var notes: JSON = ["conflict": warns ? true : nil]
        let (latest, next) = (call.times.latest(at: now), call.times.next(after: now))
        let margin = min((next.time - latest.time) / 10, 45_000)
        let isEarly = next.time - max(now, call.callerTime ?? now) <= margin
        let isTooOld = isEarly && now - latest.time > 300_000
        let isAsked = next.time - now > margin && latest.time > call.after ?? -1 && !isTooOld
        let (isRetry, isNew) = (isAsked && mayRetry(latest, call), isAsked && isNew(latest))
        let limit = isRetry ? next.time : latest.time + (call.late ?? 3_600_000)
        let isDue = isRetry || isNew && now <= limit
        if isChange || max(since, reached) > now + Self.tolerance {
            since = isDue ? latest.time - 1 : now
            floor = max(isFirst ? since : inherited == nil ? min(floor, since) : floor, reached)
            if warns || rivalry?.seenAt == nil { notes = notes + ["passed_over": passedOver(in: call.times)] }
        }
        guard isDue else {
            notes = notes + ["wait_ms": next.time - now]
            if isEarly { return document("early", next, call) + notes }
            return document("skipped", latest, call) + notes + ["reason": isNew ? "too_late" : "done"]
        }
        if call.findsLockFree { return try start(latest, call, actual) + notes }
        let isSpare = now - latest.time >= 60_000 && call.waitersCount >= 2
        return document("blocked", latest, call) + notes + ["wait_ms": isSpare ? 0 : min(limit, next.time) - now]
    }

    private mutating func answer(_ call: JobCall, for due: JobTime, _ actual: JSON?) throws -> JSON? {
        guard line === call.line, due.time <= call.now else { return nil }
        let isLatest =
            call.line.period == nil
            ? isNew(due) && due.time > min(floor, since) || mayRetry(due, call) : isDue(period: due, call)
        if !isLatest {
            // A name after that of the latest run would start again when its time has come by that run's zone files.
            let isComing = call.line.period == nil && due.rank > reachedRank ?? .max
            guard due.time > floor, !isComing, !hasRun(for: due, call) else { return nil }
            let kept = runs.filter(\.isKept)
            let isSure = kept.count < 20 || kept.contains { $0.time < due.time } && kept.allSatisfy { $0.line === line }
            // A run of the same name in an earlier zone may count as one for it.
            let hasNamesake = kept.contains { $0.due.name == due.name && $0.line.zone != call.line.zone }
            guard isSure && !hasNamesake && !hasOtherFiles || actual != nil else { return nil }
        }
        guard call.findsLockFree else { return document("blocked", due, call) + ["wait_ms": 86_400_000] }
        return try start(due, call, actual, isMakeUp: !isLatest)
    }

    private func hasRun(for due: JobTime, _ call: JobCall) -> Bool {
        runs.contains {
            $0.due.name == due.name && $0.line.zone == call.line.zone && (!call.retries || $0.result == "succeeded")
        }
    }

    private func document(_ outcome: String, _ due: JobTime, _ call: JobCall) -> JSON {
        [
            "outcome": outcome, "time_ms": call.now, "period_start_ms": due.time,
            "period_end_ms": call.times.next(after: due.time).time,
            "occurrence": call.line.period == nil ? due.name : nil,
        ]
    }

    // MARK: Changes of the line

    /// - Returns: whether the caller is warned of two lines on one lock.
    private mutating func change(for call: JobCall) -> Bool {
        keepMissed(through: call)
        late = call.late
        guard let old = exchange(&line, with: call.line), old !== call.line else { return false }
        if old.zone != call.line.zone { reachedRank = nil }
        if call.line.period != nil {
            floor = max(floor, reached)
            missed = nil
        } else if let periods = old.times[0], old.period != nil, let run = latestRun, run.line.period != nil {
            inherit(run, periods.latest(at: reached).time..<periods.next(after: reached).time, call)
        }
        guard let before = rivalry, before.other === call.line else {
            rivalry = Rivalry(other: old, changedAt: call.now)
            return false
        }
        rivalry = Rivalry(other: old, changedAt: before.changedAt, seenAt: call.now, isReverted: !before.isReverted)
        return before.seenAt.map { $0 / 3_600_000 } != call.now / 3_600_000
    }

    /// What both calendars have missed until five minutes ago stays missed. No run can make up for it any more.
    private mutating func keepMissed(through call: JobCall) {
        guard let old = line, old !== call.line, old.period == nil, call.line.period == nil,
            let before = old.times[call.position]
        else { return }
        let end = (call.callerTime ?? call.memberTime) - Self.tolerance
        let counts = [(before, late), (call.times, call.late)].map { times, late in
            let open = openTimes(in: times, through: end)
            return open.count - (open.last.map { end <= $0 + (late ?? 3_600_000) } == true ? 1 : 0)
        }
        missed? += Array(repeating: -1, count: counts.min() ?? 0)
    }

    /// The run stands for the first occurrence in its period, unless one came shortly before it.
    private mutating func inherit(_ run: Run, _ period: Range<Int>, _ call: JobCall) {
        let start = min(period.lowerBound, run.startedAt - 60_000)
        let (before, first) = (call.times.latest(at: start - 1).time, call.times.next(after: start - 1).time)
        let isClose = reached - before <= (period.upperBound - start) / 8 && reached - before < first - reached
        // Once a later occurrence has come, it matters only to `for` which of the two is meant.
        let isRecent = first >= call.times.latest(at: (call.callerTime ?? call.memberTime) - Self.tolerance).time
        let isForEarlier = isClose && isRecent && first - before > 3_600_000
        inherited = isForEarlier || first >= period.upperBound ? before : first
        floor = (isForEarlier ? first : period.upperBound) - 1
    }

    // MARK: Runs

    private mutating func start(_ due: JobTime, _ call: JobCall, _ actual: JSON?, isMakeUp: Bool = false) throws -> JSON
    {
        guard !hasRun(for: due, call) else { throw Violation("the rules let \(due.name) start again") }
        let isRegularPeriod = call.line.period != nil && call.named == nil
        let time = isRegularPeriod ? max(due.time, call.now) : due.time
        if runs.isEmpty, call.line.period != nil, rivalry == nil { floor = due.time - 1 }
        if !isMakeUp {
            if call.line.period == nil ? isNew(due) : !runs.isEmpty && due.time > reached, let known = missed {
                let failed = hasFailed ? [latestRun?.due.time ?? 0] : []
                missed = known + failed + openTimes(in: call.times, through: due.time - 1)
            }
            reached = max(reached, time)
            reachedRank = call.line.period == nil ? due.rank : nil
            inherited = nil
        }
        makeRoom()
        let token = actual?["token"]?.number
        runs.append(Run(due: due, line: call.line, startedAt: call.now, isMakeUp: isMakeUp, time: time, token: token))
        return document("started", due, call) + ["token": JSON.any]
    }

    /// Earlier attempts are dropped first, and then the runs for the earliest times.
    private mutating func makeRoom() {
        let runs = runs
        let kept = runs.indices.filter { runs[$0].isKept }
        guard kept.count == 20, let earliest = kept.min(by: { runs[$0].time < runs[$1].time }) else { return }
        func shown(_ run: Run) -> String { "\(run.due.time) \(run.line.period == nil ? run.due.name : "")" }
        let names = kept.map { shown(runs[$0]) }
        let attempt = (0..<20).first { runs[kept[$0]].result != "succeeded" && names[($0 + 1)...].contains(names[$0]) }
        self.runs[attempt.map { kept[$0] } ?? earliest].isKept = false
        if attempt == nil { floor = max(floor, runs[earliest].time) }
    }

    mutating func endRun(_ result: String) {
        runs[runs.count - 1].result = result
        guard result == "succeeded", let run = runs.last else { return }
        guard run.isMakeUp else { return succeeded = reached }
        if hasOtherFiles || run.time <= since && missed?.contains(run.time) == true { missed = nil }
        missed?.removeAll { $0 == run.time }
    }
}
