import ConcordReference

/// What a member must report about a job at some time: its document, its metrics and the doctor's findings.
struct JobStanding {
    private(set) var document: JSON
    /// By the end of their names, in thousandths. `nil` stands for any value.
    private(set) var metrics: [String: Int?] = [:]
    private(set) var findings: Set<String> = []

    /// - Parameter times: `nil` if the member lacks the zone.
    init(_ job: JobModel, _ times: (any JobTimes)?, at now: Int) {
        let runs = job.runs.reversed().filter(\.isKept).map { run -> JSON in
            let start: JSON = ["token": run.token, "period_start_ms": run.due.time, "started_ms": run.startedAt]
            let name = run.line.period == nil ? run.due.name : nil
            return start + ["result": run.result, "occurrence": name, "duration_ms": JSON.optional(.any)]
        }
        let line: JSON = ["path": JSON.any, "period": JSON.any, "offset": JSON.any]
        let text = JSON.optional(.any)
        document = line + ["cron": text, "zone": text, "late": job.late.map { _ in JSON.any }, "runs": runs]
        let ended = job.runs.last { !$0.isMakeUp && $0.result != "running" && $0.isKept }
        let hasFailed = (ended?.result ?? "succeeded") != "succeeded"
        metrics["failed"] = hasFailed ? 1000 : 0
        if hasFailed { findings.insert("schedule_failed") }
        addConflict(job.rivalry, at: now)
        guard let times else {
            document = document + ["state": "unknown", "missed": JSON.any, "next": [JSON]()]
            findings.insert("schedule_zone_unknown")
            return
        }
        addTimes(of: job, times, at: now)
    }

    private mutating func addConflict(_ rivalry: JobModel.Rivalry?, at now: Int) {
        metrics["conflicts"] = 0
        guard let rivalry, let seenAt = rivalry.seenAt else { return }
        let isRollout = !rivalry.isReverted && seenAt - rivalry.changedAt < 3_600_000
        guard now - seenAt < (isRollout ? 300_000 : 86_400_000) else { return }
        document = document + ["conflict": ["other": JSON.any, "time_ms": seenAt] as JSON]
        metrics["conflicts"] = now - seenAt < 7_200_000 ? 1000 : 0
        findings.insert("schedule_conflict")
    }

    private mutating func addTimes(of job: JobModel, _ times: any JobTimes, at now: Int) {
        let (first, open) = (job.firstOpen(in: times), job.openTimes(in: times, through: now))
        let calendar = times as? ScannedCalendar
        let mayStart = open.last.map { calendar == nil || now <= $0 + (job.late ?? 3_600_000) } ?? false
        let closedCount = open.count - (mayStart ? 1 : 0)
        let missed = job.missed.map { $0.count + closedCount + (job.hasFailed && !open.isEmpty ? 1 : 0) }
        document = document + ["missed": missed.map(JSON.number) ?? JSON.any]
        metrics.updateValue(missed.map { 1000 * $0 }, forKey: "missed_periods")
        let isRunning = job.latestRun?.result == "running"
        var owed = first
        if calendar == nil {
            owed = job.succeeded.map { times.next(after: $0) } ?? times.latest(at: job.runs[0].time)
        } else if job.reached > job.since, job.succeeded != job.reached {
            owed = times.next(after: max(job.succeeded ?? -1, job.since))
        }
        let owedEnd = times.next(after: owed.time).time
        metrics["due_seconds"] = max(0, now - owed.time)
        metrics["period_seconds"] = owedEnd - owed.time
        guard let calendar else {
            if now >= owedEnd, !job.hasFailed, !isRunning { findings.insert("schedule_late") }
            return
        }
        let lateness = max(0, now - first.time - (job.late ?? 300_000))
        let rest = job.hasFailed ? "failed" : isRunning ? "running" : "ok"
        let state = open.isEmpty ? rest : closedCount > 0 ? "missed" : lateness > 0 ? "late" : "due"
        let coming = Array(
            sequence(first: open.isEmpty ? first : times.next(after: now)) { times.next(after: $0.time) }.prefix(5))
        let next = coming.map { due -> JSON in
            let text = CountedDate.text(time: due.time, offset: calendar.zone.offset(at: due.time / 60_000))
            return ["occurrence": due.name, "time": text, "time_ms": due.time]
        }
        document = document + ["state": state, "next": next, "passed_over": job.passedOver(in: times)]
        metrics["late_seconds"] = lateness
        metrics["next_timestamp_seconds"] = coming[0].time
        if lateness > 0 { findings.insert("schedule_late") }
    }
}
