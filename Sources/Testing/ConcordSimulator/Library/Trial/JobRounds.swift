import ConcordClient
import ConcordTestKit
import Foundation

/// Several processes ask for one job. The date jumps from one of its times to a later one, and each meets a fault.
struct JobRounds: Sendable {
    private enum Mode: CaseIterable { case periods, calendar, each }
    private enum Fault { case nothing, leaderDies, outage, lostAnswers, heldLock, wrongClock, leaderAhead }
    private enum Fate { case succeeds, succeedsInOutage, fails, losesLease, isInterrupted }
    private struct Failure: Error {}

    private struct Attempt {
        let process: Int
        let run: ConcordRun
        /// By the leader's clock.
        let began: Date
        let fate: Fate

        var hasSucceeded: Bool { fate == .succeeds || fate == .succeedsInOutage }
        var result: RecordedRun.Result { hasSucceeded ? .succeeded : fate == .losesLease ? .lost : .failed }
        /// What its caller must be told.
        var ending: String {
            hasSucceeded ? "ran" : fate == .fails ? "failed" : fate == .losesLease ? "lease_expired" : "cancelled"
        }
    }

    private static let interval: TimeInterval = 600
    private static let calendar = RunCalendar(cron: "3-59/10 * * * *", late: .seconds(120))
    /// It outlasts all faults of a round.
    private static let ttl = Duration.seconds(40)

    private let trial: ProgramTrial
    private let cluster: VirtualCluster
    private let mode: Mode
    private let retries: Bool
    private let processes: [(process: VirtualProcess, events: EventLedger)]
    private let attempts = ProgramTrial.Cell<[Attempt]>([])
    private let calls = ProgramTrial.Cell<[Task<String, any Error>]>([])
    /// What `runEach` has passed to `onError` in this round.
    private let errors = ProgramTrial.Cell<[(process: Int, ending: String)]>([])
    private let leaderLead = ProgramTrial.Cell<TimeInterval>(0)

    init(_ trial: ProgramTrial) throws {
        self.trial = trial
        cluster = trial.cluster
        mode = trial.draw(Mode.allCases)
        retries = trial.below(2) == 0
        processes = try (0..<1 + trial.below(3)).map { _ in try trial.addProcess() }
    }

    func run() async throws {
        var due = Date(timeIntervalSince1970: 1_900_000_380)
        cluster.setDate(due - 3)
        let loops = mode == .each ? processes.indices.map { loop($0, on: Self.calendar) } : []
        var missed: Date?
        for _ in 0..<4 {
            try await round(for: due, isNamed: false)
            try await checkStatus(after: due)
            if let missed, trial.below(2) == 0 { try await round(for: missed, isNamed: true) }
            missed = trial.below(2) == 0 ? due + Self.interval : nil
            due = (missed ?? due) + Self.interval
        }
        if mode != .each { return try await giveUp(at: due) }
        for task in loops { task.cancel() }
        let refused = loop(0, on: RunCalendar(cron: "61 * * * *"))
        for task in loops + [refused] {
            let code = try await trial.code(of: task)
            try trial.expect(
                code == (task == refused ? .invalidRequest : .cancelled), "runEach ends with \(code as Any)")
        }
    }

    // MARK: The programs

    private func loop(_ number: Int, on calendar: RunCalendar) -> Task<Void, any Error> {
        processes[number].process.start { client in
            try await client.runEach(
                "/job", on: calendar, retries: retries, ttl: Self.ttl,
                onError: { errors.value.append((number, Self.ending(of: $0))) },
                { try await work($0, in: number, isLoop: true) })
        }
    }

    private func call(_ number: Int, for time: String? = nil, wait: Duration? = nil) -> Task<String, any Error> {
        processes[number].process.start { client in
            func body(_ run: ConcordRun) async throws -> sending String {
                try await work(run, in: number, isLoop: false)
                return "ran"
            }
            // Only a call by calendar waits for an absent cluster without being asked to.
            let patience = wait ?? .seconds(60)
            let period = RunPeriod.every(.seconds(Self.interval)).offset(by: .seconds(-420))
            do {
                let result: String?
                if mode != .periods {
                    result = try await client.withLock(
                        "/job", on: Self.calendar, for: time, retries: retries, ttl: Self.ttl, wait: wait, body)
                } else if let time {
                    result = try await client.withLock(
                        "/job", oncePer: period, for: time, retries: retries, ttl: Self.ttl, wait: patience, body)
                } else {
                    result = try await client.withLock(
                        "/job", oncePer: period, retries: retries, ttl: Self.ttl, wait: patience, body)
                }
                return result ?? "skipped"
            } catch {
                return Self.ending(of: error)
            }
        }
    }

    private static func ending(of error: any Error) -> String {
        error is Failure ? "failed" : (error as? ConcordError)?.code.rawValue ?? "\(error)"
    }

    private func work(_ run: ConcordRun, in number: Int, isLoop: Bool) async throws {
        let fates: [Fate] = [.succeeds, .succeeds, .succeedsInOutage, .fails, .fails, .losesLease]
        // A loop with retries goes on until a run succeeds, which must come within its round.
        let isLastTry = isLoop && attempts.value.count == 3
        let fate = isLastTry ? .succeeds : trial.draw(fates + (isLoop ? [] : [.isInterrupted]))
        cluster.note("a run begins, which \(fate)")
        attempts.value.append(Attempt(process: number, run: run, began: cluster.date + leaderLead.value, fate: fate))
        try await cluster.wait(.milliseconds(trial.below(300)))
        switch fate {
        case .succeeds: return
        case .succeedsInOutage: trial.kill(cluster.members, for: .seconds(4))
        case .fails: throw Failure()
        case .isInterrupted: calls.value[number].cancel()
        case .losesLease:
            cluster.lose(run.lock.lease)
            try await cluster.wait(.seconds(60))
        }
    }

    // MARK: A round

    private func round(for due: Date, isNamed: Bool) async throws {
        let isLoop = mode == .each && !isNamed
        let faults: [Fault] = [
            .nothing, .nothing, .leaderDies, .outage, .lostAnswers, .lostAnswers, .heldLock, .wrongClock,
        ]
        let fault = trial.draw(faults + (isLoop ? [.leaderAhead, .leaderAhead] : []))
        cluster.note("a round in \(mode) \(retries ? "with" : "without") retries meets \(fault)")
        let marks = processes.map(\.events.count)
        attempts.value = []
        errors.value = []
        let age = fault == .leaderAhead ? -200 : trial.draw([-3, -0.5, 0, 70]) as TimeInterval
        if !isNamed { cluster.setDate(due + age) }
        let text = isNamed ? due.ISO8601Format() : nil
        if fault == .wrongClock { try await callWithWrongClocks(for: text, isLoop: isLoop) }
        var earliest = fault == .leaderAhead ? due : max(due, cluster.date)
        let disturbance = try await begin(fault, at: earliest)
        if fault == .heldLock { earliest += 2 }
        calls.value = isLoop ? [] : processes.indices.map { call($0, for: text) }
        var endings: [String] = []
        for task in calls.value { endings.append(try await task.value) }
        try await disturbance?.value
        // Only two calls wait for the lock if they are over a minute late.
        let callsCount = fault == .heldLock && !isNamed && age > 60 ? min(processes.count, 2) : processes.count
        let triesCount = isLoop ? Int.max : callsCount
        try await trial.expect("the job has run after \(fault)", within: .seconds(30)) {
            let made = attempts.value
            return !made.isEmpty && (!retries || made.contains(where: \.hasSucceeded) || made.count >= triesCount)
        }
        // A run that should not start gets the time to do so.
        try await cluster.wait(.milliseconds(1500))
        try await trial.expect("the lock is free", within: .seconds(5)) {
            try await cluster.client.tryLock("/job", ttl: Self.ttl) { _ in true } != nil
        }
        let delay =
            fault == .leaderAhead ? 21 : [.nothing, .heldLock, .wrongClock].contains(fault) ? 1.5 : 10 as TimeInterval
        try await checkRuns(
            for: due, from: isLoop && fault == .heldLock ? due : earliest, by: earliest + delay, fault, isLoop: isLoop)
        try checkCallers(isLoop ? nil : endings, others: isNamed ? "conflict" : "skipped", marks: marks)
        setLeaderLead(0)
    }

    /// - Returns: the task that ends the fault.
    private func begin(_ fault: Fault, at time: Date) async throws -> Task<Void, any Error>? {
        let lead = Duration.seconds(max(0, time.timeIntervalSince(cluster.date)))
        switch fault {
        case .nothing, .wrongClock: return nil
        case .leaderDies: return trial.kill([try await cluster.leader()], for: .seconds(1))
        case .outage: return trial.kill(cluster.members, for: .seconds(5))
        case .leaderAhead:
            try await cluster.wait(.milliseconds(1500))
            setLeaderLead(time.timeIntervalSince(cluster.date))
            return nil
        case .lostAnswers:
            return Task {
                try await cluster.wait((mode == .periods ? .zero : lead) + .microseconds(trial.below(3000)))
                for one in processes { one.process.loseAnswers(percent: 100) }
                try await cluster.wait(.seconds(4))
                for one in processes { one.process.loseAnswers(percent: 0) }
            }
        case .heldLock: return try await holdLock(for: lead + .milliseconds(2010))
        }
    }

    private func holdLock(for time: Duration) async throws -> Task<Void, any Error> {
        let isHeld = ProgramTrial.Cell(false)
        let task = Task {
            try await cluster.client.withLock("/job") { _ in
                isHeld.value = true
                try await cluster.wait(time)
            }
        }
        try await cluster.wait(until: { isHeld.value })
        return task
    }

    private func setLeaderLead(_ lead: TimeInterval) {
        leaderLead.value = lead
        for member in cluster.members { member.setClockOffset(.seconds(lead)) }
    }

    private func callWithWrongClocks(for text: String?, isLoop: Bool) async throws {
        let offset = Duration.seconds(trial.draw([-1, 1]) * (mode == .periods && text == nil ? 610 : 310))
        for one in processes { one.process.setClockOffset(offset) }
        for number in processes.indices where !isLoop {
            errors.value.append((number, try await call(number, for: text).value))
        }
        try await trial.expect("every caller is told of its wrong clock", within: .seconds(2)) {
            Set(errors.value.filter { $0.ending == "conflict" }.map(\.process)).count == processes.count
        }
        try trial.expect(attempts.value.isEmpty, "a job starts although the clocks differ by \(offset)")
        for one in processes { one.process.setClockOffset(.zero) }
    }

    private func checkRuns(for due: Date, from earliest: Date, by latest: Date, _ fault: Fault, isLoop: Bool)
        async throws
    {
        let made = attempts.value
        let story = "in \(mode) with \(fault), the runs \(made.map { "\($0.process) \($0.fate)" })"
        try trial.expect(
            (isLoop || Set(made.map(\.process)).count == made.count) && !made.dropLast().contains(where: \.hasSucceeded)
                && (retries || made.count == 1), "\(story) are too many")
        let name = mode == .periods ? nil : String(due.ISO8601Format().prefix(16))
        try trial.expect(
            made.allSatisfy {
                $0.run.period == DateInterval(start: due, duration: Self.interval) && $0.run.occurrence == name
            },
            "\(story) are for another time")
        try trial.expect(
            (earliest - 0.002...latest).contains(made[0].began),
            "\(story) begin \(made[0].began.timeIntervalSince(earliest)) s after their time")
        let recorded = try await cluster.client.runs(of: "/job").reversed().filter { $0.periodStart == due }
        try trial.expect(
            recorded.map(\.token) == made.map(\.run.lock.token) && recorded.map(\.result) == made.map(\.result),
            "\(story) are recorded as \(recorded.map(\.result))")
    }

    private func checkStatus(after due: Date) async throws {
        let status = try await cluster.client.schedule(of: "/job")
        let state: ScheduleStatus.State? =
            mode == .periods ? nil : attempts.value.last?.hasSucceeded == true ? .ok : .failed
        let next = mode == .periods ? [] : (1...5).map { due + Double($0) * Self.interval }
        try trial.expect(
            status?.state == state && status?.next == next, "in \(mode), the job stands as \(status as Any)")
    }

    /// - Parameters:
    ///   - endings: of each process's call; `nil` for `runEach`.
    ///   - others: the ending of a call that has had no run.
    private func checkCallers(_ endings: [String]?, others: String, marks: [Int]) throws {
        for number in processes.indices {
            let own = attempts.value.first { $0.process == number }
            let told =
                endings?[number] ?? errors.value.last { $0.process == number && $0.ending == own?.ending }?.ending
            let expected = endings != nil ? own?.ending ?? others : own?.hasSucceeded == false ? own?.ending : nil
            try trial.expect(
                told == expected, "in \(mode), a caller is told \(told ?? "nothing"), not \(expected ?? "")")
            let lost = processes[number].events.all(.leaseLost, since: marks[number]).map { $0.metadata["path"] }
            let losses = attempts.value.filter { $0.process == number && $0.fate == .losesLease }
            try trial.expect(lost == losses.map { _ in "/job" }, "in \(mode), \(lost) is reported as lost")
        }
    }

    /// The wait for a held lock ends with the caller's patience, or when the run can no longer start.
    private func giveUp(at due: Date) async throws {
        let isPatient = trial.below(2) == 0
        cluster.setDate(due + (!isPatient ? 0 : mode == .periods ? Self.interval - 45 - 2 : 120 - 2))
        let holder = try await holdLock(for: .seconds(3))
        let began = cluster.now
        calls.value = [call(0, wait: isPatient ? nil : .seconds(2))]
        let ending = try await calls.value[0].value
        let waited = cluster.now - began
        try trial.expect(
            ending == "skipped" && (.milliseconds(1900)...Duration.milliseconds(2500)).contains(waited),
            "in \(mode), a wait of 2 s ends as \(ending) after \(waited)")
        try await holder.value
    }
}
