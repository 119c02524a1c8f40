// Jobs that start once per period. The model knows only periods of a fixed length, and does not count missed ones.

struct ScheduledJob {
    struct Run {
        let token: Int
        let periodStart: Int
        let startedAt: Int
        let startClock: Int
        let process: JSON?
        var ending: JSON?
    }

    var period: String
    var offset: String
    /// Newest first, and all of them.
    var runs: [Run] = []

    /// A time in the period of each of these runs.
    static func times(of runs: [Run]) -> [Int] { runs.map { max($0.startedAt, $0.periodStart) } }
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

    private func currentRun(_ path: String) -> ScheduledJob.Run? {
        schedules[path]?.runs.first { $0.ending == nil && $0.token == locks.held[path]?.token }
    }

    private mutating func startRun(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let (path, lease, body) = (request.path, request.claimingLease, request.body)
        let (period, offset) = (body["period"]?.string ?? "", body["offset"]?.string ?? "0s")
        let length = period.milliseconds ?? 1
        let shift = offset.hasPrefix("-") ? -(String(offset.dropFirst()).milliseconds ?? 0) : offset.milliseconds ?? 0
        let (early, tolerance) = (min(length / 10, 60_000), max(length, 60_000))
        // The generator's lengths divide a day, so any midnight is a boundary.
        func beginning(at time: Int) -> Int { (time + early - shift) / length * length + shift }
        func reply(_ outcome: String, at time: Int, token: Int? = nil) -> ModelReply {
            let start = beginning(at: time)
            let times: JSON = ["time_ms": time, "period_start_ms": start, "period_end_ms": start + length]
            return ModelReply(token == nil ? 200 : 201, times + ["path": path, "outcome": outcome, "token": token])
        }
        try checkSize(of: path, nil)
        try checkAlive(lease)
        let holder = locks.held[path]?.holder.lease
        if let run = currentRun(path), holder == lease { return reply("started", at: run.startedAt, token: run.token) }
        let now = command?.leaderMilliseconds ?? 0
        let runs = schedules[path]?.runs ?? []
        let (start, times) = (beginning(at: now), ScheduledJob.times(of: runs))
        guard abs((body["time_ms"]?.number ?? now) - now) <= tolerance, times.max() ?? 0 <= now + early + tolerance
        else { throw .problem("conflict") }
        let hasSuccess = runs.indices.contains {
            runs[$0].ending?["result"] == .string("succeeded") && times[$0...].contains { $0 >= start }
        }
        let isRetry = body["retry"]?.isTrue == true && !hasSuccess && times.allSatisfy { $0 < start + length }
        guard isRetry || times.allSatisfy({ $0 < start }) else {
            if schedules[path]?.period != period || schedules[path]?.offset != offset {
                schedules[path] = ScheduledJob(period: period, offset: offset, runs: runs)
                commit()
            }
            return reply("skipped", at: now)
        }
        guard holder ?? lease == lease else { return reply("blocked", at: now) }
        if runs.isEmpty { try checkRoom(forNodes: 1) }
        if holder == nil {
            let claim = Locks.Claim(lease: lease, value: nil)
            locks.held[path] = Locks.Lock(holder: claim, token: nextRevision, grantedAt: wallMilliseconds, revision: 0)
            touch(lease)
            noteChange(ofLock: path)
        }
        let run = ScheduledJob.Run(
            token: locks.held[path]?.token ?? 0, periodStart: start, startedAt: now, startClock: clock,
            process: leases[lease]?.process)
        schedules[path] = ScheduledJob(period: period, offset: offset, runs: [run] + runs)
        commit()
        return reply("started", at: now, token: run.token)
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
        schedules[path]?.runs[0].ending = [
            "result": result, "duration_ms": clock - run.startClock, "exit_code": request.body["exit_code"],
        ]
        commit()
    }

    private func document(ofSchedule path: String, runsMax: Int) -> JSON {
        let job = schedules[path]
        let runs: [JSON] = (job?.runs ?? []).prefix(runsMax).map { run in
            let open: JSON = ["result": run.token == locks.held[path]?.token ? "running" : "lost"]
            let start: JSON = ["token": run.token, "period_start_ms": run.periodStart, "started_ms": run.startedAt]
            return start + ["process": run.process] + (run.ending ?? open)
        }
        return ["path": path, "period": job?.period, "offset": job?.offset, "missed": JSON.any, "runs": runs]
    }
}
