// Jobs that run by a calendar. The model knows UTC, and expressions in which only the minute is not `*`.

struct ModelCalendar {
    /// Midnight before the members' clocks begin, on 14 November 2023.
    private static let midnight = 1_699_920_000_000

    let cron: String

    /// Reads a time of that day, such as `2023-11-14T22:13:20Z`.
    static func time(_ text: JSON?) -> Int? {
        guard let clock = text?.string?.dropFirst(11).prefix(while: { $0 != "Z" }) else { return nil }
        let numbers = clock.split(separator: ":").map { Int($0) ?? 0 }
        return midnight + zip(numbers, [3_600_000, 60_000, 1000]).reduce(0) { $0 + $1.0 * $1.1 }
    }

    /// Reads the header `Date`, such as `Tue, 14 Nov 2023 22:13:20 GMT`.
    static func time(ofHeader text: String?) -> Int? {
        guard let words = text?.split(separator: " "), words.count == 6, let day = Int(words[1]) else { return nil }
        return time(.string("2023-11-14T\(words[4])")).map { $0 + (day - 14) * 86_400_000 }
    }

    static func name(_ time: Int) -> String {
        func digits(_ number: Int) -> String { (number < 10 ? "0" : "") + "\(number)" }
        // The clocks jump by hours, and so stay within the month.
        let minutes = (time - midnight) / 60_000 + 14 * 1440
        return "2023-11-\(digits(minutes / 1440))T\(digits(minutes / 60 % 24)):\(digits(minutes % 60))"
    }

    private func matches(_ time: Int) -> Bool {
        let (field, minute) = (cron.prefix { $0 != " " }, time / 60_000 % 60)
        return field.hasPrefix("*") ? minute % (Int(field.dropFirst(2)) ?? 1) == 0 : Int(field) == minute
    }

    func latest(atOrBefore time: Int) -> Int {
        sequence(first: time / 60_000 * 60_000) { $0 - 60_000 }.first(where: matches) ?? 0
    }

    func next(after time: Int) -> Int {
        sequence(first: time / 60_000 * 60_000 + 60_000) { $0 + 60_000 }.first(where: matches) ?? 0
    }
}

extension ScheduledJob {
    fileprivate func isNew(_ time: Int, in calendar: ModelCalendar) -> Bool {
        time > reached
            && !(inherited.map { $0.contains(time) && time == calendar.next(after: $0.lowerBound - 1) } ?? false)
    }

    fileprivate mutating func watch(since time: Int, isFirst: Bool) {
        since = time
        horizon = max(isFirst ? time : min(time, openedHorizon), reached, (inherited?.upperBound ?? 0) - 1)
    }

    func passedOver(in calendar: ModelCalendar) -> String? {
        let time = calendar.latest(atOrBefore: since)
        return time > max(openedHorizon, reached) ? ModelCalendar.name(time) : nil
    }

    fileprivate func mayRetry(_ time: Int, in calendar: ModelCalendar) -> Bool {
        guard latestRun?.hasSucceeded == false, !isNew(time, in: calendar) else { return false }
        let isDone = runs.indices.contains { index in
            let counted = runs[index].isMakeUp ? [runs[index]] : runs[index...]
            return runs[index].hasSucceeded && counted.contains { $0.time >= time }
        }
        return time == reached || ModelCalendar.name(time) == reachedName
            || inherited != nil && !isDone && isNew(calendar.next(after: time), in: calendar)
    }
}

extension ClusterModel {
    mutating func startOccurrence(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let (path, body) = (request.path, request.body)
        let line = ScheduledJob.Line(cron: body["cron"]?.string)
        let calendar = ModelCalendar(cron: line.cron ?? "")
        func reply(_ outcome: String, at now: Int, _ time: Int, _ more: JSON) -> ModelReply {
            let times: JSON = ["time_ms": now, "period_start_ms": time, "period_end_ms": calendar.next(after: time)]
            let names: JSON = ["path": path, "outcome": outcome, "occurrence": ModelCalendar.name(time), "zone": "UTC"]
            return ModelReply(outcome == "started" ? 201 : 200, times + names + more)
        }
        if let run = try repeatedRun(request, of: line, named: ModelCalendar.time(body["for"])) {
            // That run may be of the previous schedule, or so old that the member sees no occurrence near it.
            let times: JSON = ["time_ms": run.startedAt, "period_start_ms": run.periodStart, "period_end_ms": JSON.any]
            let names: JSON = ["path": path, "outcome": "started", "occurrence": run.occurrence, "zone": "UTC"]
            return ModelReply(201, times + names + ["token": run.token])
        }
        let now = try leaderTime(for: request, tolerance: 300_000)
        let retries = body["retry"]?.isTrue == true
        var job = schedules[path] ?? ScheduledJob(line: line)
        if let time = ModelCalendar.time(body["for"]) {
            let isLatest =
                job.isNew(time, in: calendar) && time > min(job.since, job.openedHorizon)
                || retries && job.mayRetry(time, in: calendar)
            guard schedules[path]?.line == line, time <= now,
                isLatest || job.allowsMakeUp(in: time..<time + 1, retries: retries)
            else { throw .problem("conflict") }
            guard isFree(for: request) else { return reply("blocked", at: now, time, ["wait_ms": 86_400_000]) }
            let token = try begin(job, for: request, at: now, periodStart: time) {
                $0.occurrence = ModelCalendar.name(time)
                $0.isMakeUp = !isLatest
            }
            return reply("started", at: now, time, ["token": token])
        }
        let warns = job.change(to: line, at: now)
        var notes: JSON = ["conflict": warns ? true : nil]
        job.late = body["late"]?.string
        let (time, next) = (calendar.latest(atOrBefore: now), calendar.next(after: now))
        let margin = min((next - time) / 10, 45_000)
        let limit = time + (job.late?.milliseconds ?? 3_600_000)
        let isEarly = next - max(now, body["time_ms"]?.number ?? now) <= margin
        let isOpen = next - now > margin && time > body["after_ms"]?.number ?? -1 && !(isEarly && now - time > 300_000)
        let isRetry = isOpen && retries && job.mayRetry(time, in: calendar)
        let isNew = isOpen && job.isNew(time, in: calendar)
        let isDue = isRetry || isNew && now <= limit
        let isWatchedAnew = schedules[path]?.line != line || job.since > now + 300_000
        if isWatchedAnew {
            job.watch(since: isDue ? time - 1 : now, isFirst: schedules[path] == nil)
            if warns || job.conflictAt == nil { notes = notes + ["passed_over": job.passedOver(in: calendar)] }
        }
        if isDue, body["lease"] != nil, isFree(for: request) {
            let token = try begin(job, for: request, at: now, periodStart: time) {
                $0.occurrence = ModelCalendar.name(time)
            }
            return reply("started", at: now, time, notes + ["token": token])
        }
        let hasRoom = schedules[path] != nil || (try? checkRoom(forNodes: 1)) != nil
        if hasRoom, isWatchedAnew || job.late != schedules[path]?.late {
            schedules[path] = job
            commit()
        }
        if isDue {
            let isSpare = now - time >= 60_000 && locks.held[path]?.queue.count ?? 0 >= 2
            let wait = isSpare ? 0 : (isRetry ? next : min(limit, next)) - now
            return reply("blocked", at: now, time, notes + ["wait_ms": wait])
        }
        if isEarly { return reply("early", at: now, next, notes + ["wait_ms": next - now]) }
        return reply(
            "skipped", at: now, time, notes + ["wait_ms": next - now, "reason": isNew ? "too_late" : "done"])
    }
}
