// Jobs that start once per period.
// The model knows only periods of a fixed length, and counts missed ones only for a job that has never changed its
// line.

struct ScheduledJob {
    struct Run {
        let token: Int
        let periodStart: Int
        let startedAt: Int
        let startClock: Int
        let process: JSON?
        var occurrence: String?
        /// A time in the period for which it counts.
        var time: Int
        /// Whether it was named after a later one had started.
        var isMakeUp = false
        var isNamed = false
        var ending: JSON?

        var hasSucceeded: Bool { ending?["result"] == .string("succeeded") }
    }

    /// What a request says about the times of its job.
    struct Line: Equatable {
        var period = "cron"
        var offset = "0s"
        var cron: String?

        var length: Int { period.milliseconds ?? 1 }
        var text: String {
            cron.map { "'\($0)' in UTC" } ?? "once per \(period)" + (offset == "0s" ? "" : ", offset \(offset)")
        }

        /// The generator's lengths divide a day, so any midnight is a boundary.
        func beginning(at time: Int) -> Int {
            let shift =
                offset.hasPrefix("-") ? -(String(offset.dropFirst()).milliseconds ?? 0) : offset.milliseconds ?? 0
            return (time - shift) / length * length + shift
        }
    }

    var line: Line
    var late: String?
    var previous: Line?
    var conflictAt: Int?
    /// Whether the line is the earlier of the two that have taken turns.
    var isReverted = false
    /// Newest first, and all of them but the attempts that have made room.
    var runs: [Run] = []
    /// When the calendar took effect.
    var since = -1
    /// Only later times can be named. It is fixed by the first change or named run.
    var horizon: Int?
    /// The period of the latest run, after a change to a calendar.
    var inherited: Range<Int>?
    /// The occurrence of the latest run, unless the job has had periods since.
    var reachedName: String?
    /// The beginnings of the first period with a run, and of all that have had a success.
    var firstPeriod: Int?
    var successes: Set<Int> = []

    var reached: Int { runs.map(\.time).max() ?? -1 }
    var latestRun: Run? { runs.first { !$0.isMakeUp } }

    var openedHorizon: Int { horizon ?? (runs.count < 20 ? (runs.last?.periodStart ?? 0) - 1 : runs[19].time) }

    /// - Returns: whether the line is the one that the present one has replaced, for the first time in this hour.
    mutating func change(to new: Line, at now: Int) -> Bool {
        guard new != line else { return false }
        if line.cron == nil, new.cron != nil, let run = latestRun, run.occurrence == nil {
            let start = line.beginning(at: reached)
            inherited = min(start, run.startedAt - 60_000)..<start + line.length
        }
        horizon = new.cron == nil ? max(openedHorizon, reached) : openedHorizon
        let hasWarned = conflictAt.map { $0 / 3_600_000 } == now / 3_600_000
        isReverted = new == previous && !isReverted
        conflictAt = new == previous ? now : nil
        previous = line
        line = new
        if new.cron == nil {
            late = nil
            reachedName = nil
        }
        return conflictAt != nil && !hasWarned
    }

    func isDue(_ start: Int, of line: Line, retries: Bool) -> Bool {
        let times = runs.map(\.time)
        let hasSuccess = runs.indices.contains {
            runs[$0].hasSucceeded && !runs[$0].isMakeUp && times[$0...].contains { $0 >= start }
        }
        return reached < start || retries && !hasSuccess && reached < start + line.length
    }

    /// Counts the periods that are over and had no success. That of a run which goes on does not count yet.
    func missedCount(at time: Int, isRunning: Bool) -> Int {
        let (latest, end) = (line.beginning(at: reached), line.beginning(at: max(time, reached)))
        let over = (firstPeriod ?? end)..<end
        let isSpared = isRunning && over.contains(latest) && !successes.contains(latest)
        return over.count / line.length - successes.count(where: over.contains) - (isSpared ? 1 : 0)
    }

    mutating func makeRoom() {
        guard runs.count >= 20 else { return }
        let attempt = (0..<20).last { index in
            let run = runs[index]
            return !run.hasSucceeded
                && runs[..<index].contains { ($0.periodStart, $0.occurrence) == (run.periodStart, run.occurrence) }
        }
        let earliestTime = runs.prefix(20).map(\.time).min()
        if let attempt {
            runs.remove(at: attempt)
        } else if let earliest = (0..<20).last(where: { runs[$0].time == earliestTime }), earliest < 19 {
            let time = runs.remove(at: earliest).time
            horizon = horizon.map { max($0, time) }
        } else if let known = horizon {
            horizon = max(known, runs[19].time)
        }
    }

    /// Whether the runs that the product keeps allow one for a time before the latest.
    func allowsMakeUp(in times: Range<Int>, retries: Bool) -> Bool {
        times.lowerBound > openedHorizon
            && !runs.prefix(20).contains { times.contains($0.time) && (!retries || $0.hasSucceeded) }
    }
}

extension ClusterModel {
    mutating func serveSchedules(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let path = request.path
        switch request.route {
        case "POST /v1/schedules/{path}": return try startRun(request)
        case "PATCH /v1/schedules/{path}": try finishRun(request)
        case "GET /v1/schedules":
            let paths = schedules.keys.filter { $0.isAtOrBelow(request["prefix"] ?? "/") }.sorted()
            return ModelReply(
                200, ["revision": revision, "schedules": paths.map { document(ofSchedule: $0, runsMax: 1) }])
        default:
            guard schedules[path] != nil else { throw .problem("not_found") }
            guard request.method == "DELETE" else { return ModelReply(200, document(ofSchedule: path, runsMax: 20)) }
            guard currentRun(path) == nil else { throw .problem("conflict") }
            schedules[path] = nil
            commit()
        }
        return ModelReply(200, ["path": path, "revision": revision])
    }

    func currentRun(_ path: String) -> ScheduledJob.Run? {
        schedules[path]?.runs.first { $0.ending == nil && $0.token == locks.held[path]?.token }
    }

    /// Returns the run that the request repeats the start of. Only plain periods may have more runs under one token.
    func repeatedRun(_ request: APIRequest, of line: ScheduledJob.Line, named: Int?) throws(ModelReply)
        -> ScheduledJob.Run?
    {
        guard let job = schedules[request.path], let run = job.runs.first, let lock = locks.held[request.path],
            lock.token == run.token, lock.holder.lease == request.claimingLease
        else { return nil }
        guard run.isNamed == (named != nil), (run.occurrence == nil) == (line.cron == nil) else {
            throw .problem("conflict")
        }
        if line.cron == nil, named == nil { return run.ending == nil ? run : nil }
        guard run.ending == nil, line == job.line || line == job.previous, named ?? run.periodStart == run.periodStart
        else { throw .problem("conflict") }
        return run
    }

    private mutating func startRun(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let (path, lease, body) = (request.path, request.claimingLease, request.body)
        try checkSize(of: path, nil)
        if body["lease"] != nil { try checkAlive(lease) }
        guard body["cron"] == nil else { return try startOccurrence(request) }
        let line = ScheduledJob.Line(period: body["period"]?.string ?? "", offset: body["offset"]?.string ?? "0s")
        let (named, retries) = (ModelCalendar.time(body["for"]), body["retry"]?.isTrue == true)
        let early = named == nil ? min(line.length / 10, 45_000) : 0
        func reply(_ outcome: String, at time: Int, _ start: Int, _ more: JSON = [:]) -> ModelReply {
            let times: JSON = ["time_ms": time, "period_start_ms": start, "period_end_ms": start + line.length]
            return ModelReply(outcome == "started" ? 201 : 200, times + ["path": path, "outcome": outcome] + more)
        }
        if let run = try repeatedRun(request, of: line, named: named.map(line.beginning)) {
            let start = line.beginning(at: named == nil ? run.startedAt + early : run.periodStart)
            return reply("started", at: run.startedAt, start, ["token": run.token])
        }
        let now = try leaderTime(
            for: request, tolerance: named == nil ? max(line.length, 60_000) : 300_000, early: early)
        let start = line.beginning(at: named ?? now + early)
        var job = schedules[path] ?? ScheduledJob(line: line)
        let isDue = job.isDue(start, of: line, retries: retries)
        if named != nil {
            let isBefore = start + line.length <= job.reached
            guard schedules[path]?.line == line, start <= now,
                isDue || isBefore && job.allowsMakeUp(in: start..<start + line.length, retries: retries)
            else { throw .problem("conflict") }
            job.horizon = job.openedHorizon
        }
        let isConflict = job.change(to: line, at: now)
        let conflict: JSON = ["conflict": isConflict ? true : nil]
        guard isDue || named != nil else {
            if schedules[path]?.line != line {
                schedules[path] = job
                commit()
            }
            return reply("skipped", at: now, start, conflict)
        }
        guard isFree(for: request) else {
            return reply("blocked", at: now, start, ["wait_ms": named == nil ? nil : 86_400_000])
        }
        let token = try begin(job, for: request, at: now, periodStart: start) {
            $0.time = named == nil ? max(now, start) : start
            $0.isMakeUp = !isDue
        }
        return reply("started", at: now, start, conflict + ["token": token])
    }

    func leaderTime(for request: APIRequest, tolerance: Int, early: Int = 0) throws(ModelReply) -> Int {
        let now = command?.leaderMilliseconds ?? 0
        guard abs((request.body["time_ms"]?.number ?? now) - now) <= tolerance,
            schedules[request.path]?.reached ?? 0 <= now + early + tolerance
        else { throw .problem("conflict") }
        return now
    }

    func isFree(for request: APIRequest) -> Bool {
        locks.held[request.path]?.holder.lease ?? request.claimingLease == request.claimingLease
    }

    /// Grants the lock, and stores the job with a new run.
    /// - Returns: the fencing token.
    mutating func begin(
        _ job: ScheduledJob, for request: APIRequest, at now: Int, periodStart: Int,
        _ complete: (inout ScheduledJob.Run) -> Void
    ) throws(ModelReply) -> Int {
        let (path, lease) = (request.path, request.claimingLease)
        if schedules[path] == nil { try checkRoom(forNodes: 1) }
        if locks.held[path] == nil {
            let claim = Locks.Claim(lease: lease, value: nil)
            locks.held[path] = Locks.Lock(holder: claim, token: nextRevision, grantedAt: wallMilliseconds, revision: 0)
            touch(lease)
            noteChange(ofLock: path)
        }
        var run = ScheduledJob.Run(
            token: locks.held[path]?.token ?? 0, periodStart: periodStart, startedAt: now, startClock: clock,
            process: leases[lease]?.process, time: periodStart)
        run.isNamed = request.body["for"] != nil
        complete(&run)
        var job = job
        job.makeRoom()
        if !run.isMakeUp {
            job.inherited = nil
            job.reachedName = run.occurrence
        }
        job.runs.insert(run, at: 0)
        job.firstPeriod = job.firstPeriod ?? periodStart
        schedules[path] = job
        commit()
        return run.token
    }

    private mutating func finishRun(_ request: APIRequest) throws(ModelReply) {
        let (path, token) = (request.path, request.body["token"]?.number)
        guard locks.held[path]?.holder.lease == request.claimingLease, locks.held[path]?.token == token else {
            throw .problem("stale_token")
        }
        let result = request.body["succeeded"]?.isTrue == true ? "succeeded" : "failed"
        guard let run = schedules[path]?.runs.first, run.token == token,
            run.ending == nil || run.ending?["result"]?.string == result
        else { throw .problem("not_found") }
        guard run.ending == nil else { return }
        if result == "succeeded" { schedules[path]?.successes.insert(run.periodStart) }
        schedules[path]?.runs[0].ending = [
            "result": result, "duration_ms": clock - run.startClock, "exit_code": request.body["exit_code"],
        ]
        commit()
    }

    private func missed(by path: String) -> JSON {
        guard let job = schedules[path], let date = responseDate, job.line.cron == nil, job.previous == nil else {
            return .any
        }
        let isRunning = currentRun(path).map { !$0.isMakeUp } ?? false
        return .within(
            job.missedCount(at: date, isRunning: isRunning)...job.missedCount(at: date + 999, isRunning: isRunning))
    }

    private func document(ofSchedule path: String, runsMax: Int) -> JSON {
        let job = schedules[path]
        let runs: [JSON] = (job?.runs ?? []).prefix(runsMax).map { run in
            let open: JSON = ["result": run.token == locks.held[path]?.token ? "running" : "lost"]
            let start: JSON = ["token": run.token, "period_start_ms": run.periodStart, "started_ms": run.startedAt]
            return start + ["process": run.process, "occurrence": run.occurrence] + (run.ending ?? open)
        }
        var document: JSON = [
            "path": path, "period": job?.line.period, "offset": job?.line.offset, "missed": missed(by: path),
            "runs": runs,
        ]
        if let time = job?.conflictAt {
            // Whether a rollout is over depends on the clock of the member that answers.
            let conflict: JSON = ["other": job?.previous?.text, "time_ms": time]
            document = document + ["conflict": job?.isReverted == true ? conflict : JSON.optional(conflict)]
        }
        guard let job, let cron = job.line.cron else { return document }
        document = document + ["passed_over": job.passedOver(in: ModelCalendar(cron: cron))]
        return document + ["cron": cron, "zone": "UTC", "late": job.late, "state": JSON.any, "next": JSON.any]
    }
}
