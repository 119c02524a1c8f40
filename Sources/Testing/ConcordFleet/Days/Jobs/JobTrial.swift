import ConcordAgentCore
import ConcordGateway
import ConcordHTTP
import ConcordRaft
import ConcordReference
import ConcordReplica
import ConcordScripted

/// Takes made-up jobs through days or years, by setting the members' wall clocks from one moment of interest to the next.
///
/// The clocks stand still in between, so `JobModel` predicts every answer to the millisecond.
package final class JobTrial {
    private let dice: JobDice
    private let cluster: FleetCluster
    private let trace: ((String) -> Void)?
    /// The leader's wall clock, and how far those of the others are ahead.
    private var wall = 1_800_000_000_000
    private var skew = 0
    private var path = ""
    private var job = JobModel(hasOtherFiles: false)
    /// The lease for the next call, that of the run which is going on, and those that wait behind it.
    private var spare: String?
    private var holder: String?
    private var waiters: [String] = []
    private var retryKey: String?

    /// - Returns: how many runs have started.
    @discardableResult
    package static func run(seed: UInt64, jobsCount: Int, trace: ((String) -> Void)? = nil) throws -> Int {
        let dice = JobDice(seed: seed)
        let plans = try (0..<jobsCount).map { try MadeUpJob("Job\($0)", dice) }
        var zones: [String: ZoneDatabase] = [:]
        for (position, name) in ["a", "b", "c"].enumerated() {
            zones[name] = ZoneDatabase(plans.flatMap { $0.files[position] })
        }
        let cluster = try FleetCluster(seed: seed, heartbeat: 10_000, electionTimeout: 21_000, zones: zones)
        defer { cluster.end() }
        let trial = JobTrial(dice, cluster, trace: trace)
        return try plans.enumerated().reduce(0) { try $0 + trial.follow($1.element, at: "/job\($1.offset)") }
    }

    private init(_ dice: JobDice, _ cluster: FleetCluster, trace: ((String) -> Void)?) {
        self.dice = dice
        self.cluster = cluster
        self.trace = trace
        cluster.scripted.beforeRound = { [unowned self] in
            for member in self.cluster.scripted.members {
                member.interference.wallOffset = UInt64(clock(of: member)) - self.cluster.now
            }
        }
    }

    private func clock(of member: ScriptedMember) -> Int {
        wall + (member.status.raftStatus.role == .leader ? 0 : skew)
    }

    private func follow(_ plan: MadeUpJob, at path: String) throws -> Int {
        self.path = path
        job = JobModel(hasOtherFiles: plan.hasOtherFiles)
        guard let times = plan.lines[0].times[0] else { return 0 }
        // Some jobs first have about as many runs as are kept.
        let punctualCount = dice.chance(35) ? 17 + dice.below(6) : 0
        wall = plan.anchor
        for _ in 0..<punctualCount + 1 + dice.below(6) { wall = times.latest(at: wall - 1).time }
        let regular = dice.below(2)
        for _ in 0..<punctualCount {
            guard let own = plan.lines[0].times[regular] else { break }
            wall = own.next(after: wall).time
            try ask(JobCall(line: plan.lines[0], times: own, now: wall, memberTime: wall), at: regular)
            try endRun()
        }
        let changePercent = dice.draw([0, 5, 10, 40])
        for _ in 0..<30 where wall < plan.anchor + 20 * 365 * 86_400_000 {
            let position = dice.below(3)
            moveClock(by: job.line?.times[position] ?? job.line?.times[0] ?? times)
            try look(at: position)
            var line = job.line ?? plan.lines[0]
            if job.inherited == nil, dice.chance(changePercent) {
                line =
                    dice.chance(50)
                    ? job.rivalry?.other ?? plan.lines[min(1, plan.lines.count - 1)] : dice.draw(plan.lines)
            }
            try call(line, at: position)
            if dice.chance(80) { try endRun() } else { try queue() }
        }
        try endRun()
        try send(.delete, "/v1/schedules\(path)", expecting: job.line == nil ? 404 : 200)
        cluster.scripted.sent = []
        return job.runs.count
    }

    /// Prefers the moments at which some rule changes its answer.
    private func moveClock(by times: any JobTimes) {
        var due = times.latest(at: wall)
        for _ in 0..<dice.draw([0, 0, 1, 1, 1, 1, 1, 2, 3, dice.below(9)]) { due = times.next(after: due.time) }
        let gap = times.next(after: due.time).time - due.time
        let early = min((job.line?.period ?? gap) / 10, 45_000)
        let ages = [
            0, 0, 60_000, 300_000, job.late ?? 3_600_000, gap - early, dice.below(gap), dice.below(min(gap, 60_000)),
        ]
        var time = due.time + dice.draw(ages.filter { $0 < gap }) + dice.draw([0, 0, -1, 1, 1000])
        if let seenAt = job.rivalry?.seenAt, dice.chance(25) {
            time = min(
                seenAt + dice.draw([300_000, 7_200_000, 86_400_000]) + dice.draw([-1000, 1000]), wall + 100 * gap)
        }
        wall = dice.chance(3) ? wall - dice.below(dice.draw([300_000, 900_000])) : max(time, wall + 1)
    }

    // MARK: Calls

    private func call(_ line: JobLine, at position: Int) throws {
        guard let times = line.times[position] else {
            try send(.post, "/v1/schedules\(path)", line.wishes[0], to: position, expecting: 503)
            return
        }
        let tolerance = line.period.map { max($0, 60_000) } ?? JobModel.tolerance
        let lead = dice.draw([0, 0, dice.below(120_000), dice.below(tolerance), tolerance, tolerance + 1])
        let callerTime = dice.chance(50) ? wall + dice.draw([-lead, lead]) : nil
        skew = dice.draw([0, 1000, -1000]) * dice.below(callerTime == nil ? 290 : 10_000)
        defer { skew = 0 }
        let memberTime = clock(of: cluster.scripted.members[position]) / 1000 * 1000
        var call = JobCall(line: line, times: times, now: wall, memberTime: memberTime, callerTime: callerTime)
        call.position = position
        call.retries = dice.chance(50)
        if line.period == nil {
            call.late = dice.chance(70) ? job.late : dice.draw([nil, 60_000, 600_000, 172_800_000])
        }
        if dice.chance(job.runs.count > 20 ? 50 : 25) {
            call.named = drawPastTime(in: times)
        } else if line.period == nil {
            call.after = dice.chance(10) ? job.runs.last?.due.time : nil
            call.findsLockFree = dice.chance(95)
        }
        try ask(call, at: position)
    }

    private func drawPastTime(in times: any JobTimes) -> JobTime {
        let dropped = job.runs.filter { !$0.isKept }.max { $0.time < $1.time }
        if !job.runs.isEmpty, dice.chance(40) {
            let run = dropped != nil && dice.chance(60) ? dropped ?? job.runs[0] : dice.draw(job.runs)
            return (times as? ScannedCalendar)?.namesake(of: run.due) ?? times.latest(at: run.time)
        }
        guard dice.chance(90) else { return times.next(after: job.floor > 0 && dice.chance(50) ? job.floor : wall) }
        var due = times.latest(at: job.reached > 0 && dice.chance(30) ? job.reached : wall)
        for _ in 0..<dice.draw([0, 1, 1, 2, dice.below(8)]) { due = times.latest(at: due.time - 1) }
        return due
    }

    /// - Parameter call: has no lease unless it `findsLockFree`.
    private func ask(_ call: JobCall, at position: Int) throws {
        let lease = try spare ?? grant()
        spare = lease
        let wish = dice.draw(call.line.wishes)
        var body = wish + ["lease": call.findsLockFree ? lease : nil, "retry": call.retries, "after_ms": call.after]
        body = body + ["time_ms": call.callerTime, "late": call.late.map { "\($0)ms" }]
        if let due = call.named {
            let (text, isValid) = spell(due, in: call.times)
            body = body + ["for": text]
            guard isValid else {
                try send(.post, "/v1/schedules\(path)", body, to: position, expecting: 400)
                return
            }
        }
        var call = call
        call.findsLockFree = call.findsLockFree && holder == nil
        call.waitersCount = waiters.count
        retryKey = call.named == nil && dice.chance(10) ? "\(cluster.now)" : nil
        defer { retryKey = nil }
        let (status, answer) = try send(.post, "/v1/schedules\(path)", body, to: position)
        let common: JSON = ["path": path, "zone": call.line.period == nil ? JSON.any : nil]
        let expected = try job.answer(call, actual: status == 409 ? nil : answer).map { $0 + common }
        let hasStarted = expected?["outcome"] == .string("started")
        guard status == (expected == nil ? 409 : hasStarted ? 201 : 200), expected?.matches(answer) != false else {
            throw complaint("\(body) gets \(answer), not \(expected?.description ?? "a conflict")")
        }
        if hasStarted { holder = spare.take() }
        let other = (position + 1) % 3
        guard retryKey != nil, status != 409, call.line.times[other] != nil else { return }
        let replay = try send(.post, "/v1/schedules\(path)", body, to: other).document
        guard replay == answer else { throw complaint("another member replays \(answer) as \(replay)") }
    }

    /// Writes a time for `for` in one of its forms, or else a time or a date that names no single occurrence.
    private func spell(_ due: JobTime, in times: any JobTimes) -> (text: String, isValid: Bool) {
        let next = times.next(after: due.time)
        guard times is ScannedCalendar else {
            return (
                CountedDate.text(time: due.time + dice.below(next.time - due.time), offset: dice.draw([0, -90])), true
            )
        }
        let names = [times.latest(at: due.time - 1).name, due.name, next.name]
        let date = String(due.name.prefix(10))
        switch dice.below(10) {
        case 0, 1: return (CountedDate.text(time: due.time, offset: dice.draw([0, 60, -570])), true)
        case 2 where !names.contains(where: { $0.hasSuffix("again") }):
            return (date, names.count(where: { $0.hasPrefix(date) }) == 1)
        case 3 where next.time > due.time + 60_000: return (CountedDate.text(time: due.time + 60_000), false)
        default: return (due.name, true)
        }
    }

    private func grant() throws -> String {
        try send(.post, "/v1/leases", ["ttl": "1h"], expecting: 201).document["lease"]?.string ?? ""
    }

    /// Lets other machines wait behind a run. Their claims stay in the queue when they hang up.
    private func queue() throws {
        guard holder != nil, dice.chance(40) else { return }
        for _ in 0..<1 + dice.below(2) {
            let lease = try grant()
            waiters.append(lease)
            let claim = request(.post, "/v1/locks\(path)", ["lease": lease, "wait": "1h"])
            cluster.send(claim, from: "10.9.0.2", to: 0, patience: 20) { _ in }
            try cluster.pass(30)
        }
    }

    private func endRun() throws {
        guard let lease = holder.take() else { return }
        let result = dice.draw(["succeeded", "succeeded", "succeeded", "failed", "lost"])
        if result != "lost" {
            let body: JSON = ["lease": lease, "token": job.runs.last?.token, "succeeded": result == "succeeded"]
            try send(.patch, "/v1/schedules\(path)", body, expecting: 200)
        }
        job.endRun(result)
        for one in [lease] + exchange(&waiters, with: []) { try send(.delete, "/v1/leases/\(one)", expecting: 200) }
    }

    // MARK: Monitoring

    /// The read also lets the member catch up, as it must to count the runs that were missed.
    private func look(at position: Int) throws {
        // Documents follow a clock of whole seconds.
        let exact = exchange(&wall, with: wall / 1000 * 1000)
        defer { wall = exact }
        let shown = try send(.get, "/v1/schedules\(path)", to: position, expecting: job.line == nil ? 404 : 200)
            .document
        guard let line = job.line else { return }
        let standing = JobStanding(job, line.times[position], at: wall)
        guard standing.document.matches(shown) else { throw complaint("it shows \(shown), not \(standing.document)") }
        let metrics = metrics(of: cluster.scripted.members[position])
        guard metrics.count == standing.metrics.count,
            standing.metrics.allSatisfy({ name, value in metrics[name].map { $0 == value ?? $0 } ?? false })
        else { throw complaint("its metrics are \(metrics.sorted { $0.key < $1.key }), not \(standing.metrics)") }
        guard dice.chance(25) else { return }
        let all = try send(.get, "/v1/doctor", to: position, expecting: 200).document["findings"]?.elements ?? []
        let findings = all.filter { $0["subject"] == .string(path) }.compactMap { $0["id"]?.string }
        guard Set(findings) == standing.findings else {
            throw complaint("the doctor finds \(findings), not \(standing.findings.sorted())")
        }
    }

    private func metrics(of member: ScriptedMember) -> [String: Int] {
        guard let state = member.gateway.currentReplica()?.state else { return [:] }
        var page = MetricsText()
        page.addSchedules(state, wallMilliseconds: UInt64(wall), zones: member.gateway.environment.zones)
        var values: [String: Int] = [:]
        for line in page.text.utf8.split(separator: 0x0A) where line.first != UInt8(ascii: "#") {
            let name = line.prefix { $0 != UInt8(ascii: "{") }.dropFirst("concord_schedule_".utf8.count)
            let value = Double(String(decoding: line.split(separator: 0x20).last ?? line, as: UTF8.self)) ?? -1
            values[String(decoding: name, as: UTF8.self)] = Int((1000 * value).rounded())
        }
        return values
    }

    // MARK: Requests

    private func request(_ method: HTTPMethod, _ target: String, _ body: JSON?) -> MemberRequest {
        var request = MemberRequest(method: method, target: Array(target.utf8))
        request.body = Array((body?.description ?? "").utf8)
        if let retryKey { request.add("Idempotency-Key", retryKey.utf8) }
        return request
    }

    /// - Parameter position: by default that of the leader.
    @discardableResult
    private func send(
        _ method: HTTPMethod, _ target: String, _ body: JSON? = nil, to position: Int? = nil,
        expecting status: Int? = nil
    ) throws -> (status: Int, document: JSON) {
        let position = position ?? cluster.scripted.members.firstIndex { $0.status.raftStatus.role == .leader } ?? 0
        // A member reads its clock at the start of a turn.
        cluster.scripted.members[position].hasInput = true
        try cluster.scripted.settle()
        var answer: ServiceResponse??
        cluster.send(request(method, target, body), from: "10.9.0.1", to: position, patience: 100) {
            answer = .some($0)
        }
        while answer == nil { try cluster.pass(10) }
        guard let response = answer ?? nil else { throw complaint("\(target) gets no answer") }
        let document = JSON(parsing: response.body[...]) ?? .null
        trace?("\(wall) at \(position): \(method) \(target) \(body ?? .null)\n  \(response.status) \(document)")
        guard response.status == status ?? response.status else {
            throw complaint("\(target) \(body ?? .null) gets \(response.status) \(document)")
        }
        return (response.status, document)
    }

    private func complaint(_ text: String) -> Violation {
        Violation("\(path) at \(CountedDate.text(time: wall)): \(text)")
    }
}
