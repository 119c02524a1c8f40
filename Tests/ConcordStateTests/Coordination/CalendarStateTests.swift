import ConcordModel
import ConcordState
import Testing

/// Starts by calendar where they meet retry ids, limits and levels. The calendar has an occurrence in each hour.
@Suite struct CalendarStateTests {
    private static let hour: Int64 = 3_600_000
    private let lock = Key(text: "/job")

    private func state(level: UInt16 = 6) -> StateMachine {
        var state = StateMachine()
        _ = state.perform(.raiseFeatureLevel(level))
        return state
    }

    private func start(_ lease: LeaseID, inHour number: Int64, _ change: (inout OccurrenceStart) -> Void = { _ in })
        -> Operation
    {
        var start = OccurrenceStart(
            lock: lock, lease: lease, timetable: .calendar(JobCalendar(cron: "0 * * * *", zone: "UTC")))
        start.leaderTime = number * Self.hour + 1000
        start.excerpt = CalendarExcerpt(
            time: start.leaderTime,
            occurrences: (number - 2...number + 2).map { DueTime(name: $0, time: $0 * Self.hour) })
        change(&start)
        return .lock(.schedule(.startOccurrence(start)))
    }

    private func answer(_ outcome: Outcome) -> RunAnswer? {
        if case .applied(let results) = outcome.verdict { RunAnswer(results) } else { nil }
    }

    @Test func `an occurrence from before a takeover counts as lost, and only a retry starts it`() throws {
        var state = state(level: 7)
        func ask(inHour number: Int64, retries: Bool = false, named: Int64? = nil) -> Outcome {
            let lease = state.grant()
            defer { _ = state.perform(.lease(.revoke(lease))) }
            return state.perform(
                start(lease, inHour: number) {
                    ($0.takeoverTime, $0.retries, $0.named) = (10 * Self.hour + 500, retries, named)
                })
        }
        _ = state.perform(start(OccurrenceStart.noLease, inHour: 8))
        #expect(ask(inHour: 10, named: 9).refusal?.number == NamedRunRule.beforeTakeover.rawValue)
        let skips = [ask(inHour: 10), ask(inHour: 10)]
        #expect(skips.map { answer($0)?.status } == [.runSkipped, .runSkipped])
        state = try state.reloaded()
        #expect(state.schedule(of: lock)?.runs.map(\.result) == [.lost])
        let starts = [ask(inHour: 10, retries: true), ask(inHour: 10, retries: true, named: 9), ask(inHour: 11)]
        #expect(starts.map { answer($0)?.status } == [.runStarted, .runStarted, .runStarted])
    }

    @Test(arguments: [false, true])
    func `a retry id replays the whole answer, although another member evaluates the calendar later`(isEarly: Bool)
        throws
    {
        var state = state()
        let lease = state.grant()
        let operation = start(lease, inHour: 10) { if isEarly { $0.leaderTime -= 2000 } }
        let first = state.apply(Command(operation: operation, retry: .key([1])))
        state = try state.reloaded()
        let replay = state.apply(Command(operation: start(lease, inHour: 11), retry: .key([1])))
        #expect(replay.replayed && answer(replay) == answer(first))
        #expect(answer(first)?.status == (isEarly ? .runEarly : .runStarted) && answer(first)?.name == 10)
        expectConsistent(state)
    }

    @Test func `a retry id does not depend on the digests of a member's zones, but on the expression`() {
        var state = state()
        let lease = state.grant()
        func apply(_ cron: String, digest: Int64) -> Outcome {
            var calendar = JobCalendar(cron: cron, zone: "Europe/London")
            calendar.zoneDigest = digest
            let operation = start(lease, inHour: 10) { $0.timetable = .calendar(calendar) }
            return state.apply(Command(operation: operation, retry: .key([1])))
        }
        #expect(answer(apply("@hourly", digest: 1))?.status == .runStarted && apply("@hourly", digest: 2).replayed)
        #expect(apply("@daily", digest: 1).code != nil)
    }

    @Test(arguments: [false, true])
    func `a token has one run, so a repeated result lands on no other`(hasSucceeded: Bool) throws {
        var state = state()
        let lease = state.grant()
        let token = state.perform(start(lease, inHour: 10)).revision
        let result = RunFinish(lock: lock, lease: lease, token: token, hasSucceeded: hasSucceeded)
        _ = state.perform(.lock(.schedule(.finish(result))))
        let again = start(lease, inHour: hasSucceeded ? 11 : 10) { $0.retries = true }
        let period = RunStart(
            lock: lock, lease: lease, schedule: try #require(Schedule(.fixed(milliseconds: 1000))),
            leaderTime: 11 * Self.hour)
        #expect(state.perform(again).code == .runInProgress)
        #expect(state.perform(.lock(.schedule(.start(period)))).code == .runInProgress)
        state.release("/job", lease)
        #expect(answer(state.perform(again))?.status == .runStarted)
        #expect(state.perform(.lock(.schedule(.finish(result)))).code == .staleToken)
        #expect(state.schedule(of: lock)?.runs.first?.result == .running)
    }

    @Test func `a lease with a run gets its answer again only for the same request`() {
        var state = state()
        let lease = state.grant()
        let first = answer(state.perform(start(lease, inHour: 10)))
        let other = Timetable.calendar(JobCalendar(cron: "@daily", zone: "UTC"))
        #expect(state.perform(start(lease, inHour: 10) { $0.named = 9 }).code == .runInProgress)
        #expect(state.perform(start(lease, inHour: 10) { $0.timetable = other }).code == .runInProgress)
        let rival = state.grant()
        _ = state.perform(start(rival, inHour: 10) { $0.timetable = other })
        #expect(answer(state.perform(start(lease, inHour: 10))) == first)
    }

    @Test func `a change names what it passes over, and lines that take turns warn once an hour`() {
        var state = state()
        let first = state.grant()
        _ = state.perform(start(first, inHour: 10))
        let lease = state.grant()
        let answers = [12, 12, 12, 12, 13, 13].enumerated().map { number, hour in
            let calendar = JobCalendar(cron: number % 2 == 0 ? "@hourly" : "0 * * * *", zone: "UTC", late: 60_000)
            return answer(
                state.perform(
                    start(lease, inHour: Int64(hour)) {
                        $0.timetable = .calendar(calendar)
                        $0.leaderTime += 120_000
                    }))
        }
        #expect(answers.map { $0?.isConflict } == [false, true, false, false, true, false])
        #expect(answers.map { $0?.passedOver } == [12, 12, nil, nil, 13, nil])
        expectConsistent(state)
    }

    @Test func `a punctual call waits behind any queue, and a later one only behind a short one`() {
        var state = state()
        var waits: [[Bool]] = []
        for _ in 0..<3 {
            let waiter = state.grant()
            state.acquire("/job", waiter, wait: 1000)
            let lease = state.grant()
            waits.append(
                [58_000, 59_000].map { (delay: Int64) in
                    answer(state.perform(start(lease, inHour: 10) { $0.leaderTime += delay }))?.wait != 0
                })
        }
        #expect(waits == [[true, true], [true, true], [true, false]])
    }

    @Test func `a request without a lease starts nothing`() {
        var state = state()
        #expect(answer(state.perform(start(OccurrenceStart.noLease, inHour: 10)))?.status == .runBlocked)
        #expect(state.perform(start(OccurrenceStart.noLease, inHour: 10) { $0.named = 10 }).code != nil)
        #expect(state.schedule(of: lock)?.runs == [] && state.holder("/job") == nil)
    }

    @Test func `a member whose clock is far from the leader's starts nothing`() {
        var state = state()
        let lease = state.grant()
        #expect(state.perform(start(lease, inHour: 10) { $0.leaderTime += Self.hour }).code == .clocksDisagree)
        #expect(state.perform(start(lease, inHour: 10) { $0.excerpt.occurrences = [] }).code == .invalidRequest)
        #expect(state.schedule(of: lock) == nil)
    }

    @Test(arguments: [true, false])
    func `a backlog counts only if it was made from the present record`(isCurrent: Bool) {
        var state = state()
        let first = state.grant()
        _ = state.perform(start(first, inHour: 10))
        _ = state.perform(.lease(.revoke(first)))
        let backlog = CalendarExcerpt.Backlog(since: (isCurrent ? 10 : 9) * Self.hour, count: 8)
        let second = state.grant()
        _ = state.perform(start(second, inHour: 20) { $0.excerpt.backlog = backlog })
        // The lost run of hour 10 and hour 19 count in any case.
        #expect(state.schedule(of: lock)?.missedBefore == (isCurrent ? 10 : 2))
    }

    @Test func `calls that start nothing cannot make more schedules than the limit`() {
        var state = state()
        let lease = state.grant()
        let codes = (0...ScheduleLimits.schedulesMax).map { number in
            state.perform(
                start(lease, inHour: 10) {
                    $0.lock = Key(text: "/\(number)")
                    $0.leaderTime -= 2000
                }
            ).code
        }
        #expect(codes.dropLast().allSatisfy { $0 == nil } && codes.last == .limitExceeded)
        #expect(state.perform(.lock(.schedule(.forget(Key(text: "/0"))))).code == nil)
    }

    @Test func `a job by calendar runs in a state that has no room for another key`() {
        var state = state()
        let lease = state.grant()
        _ = state.set(.stateNodesMax, 1024)
        for number in 0..<1024 { state.write("/k\(number)") }
        #expect(state.write("/more").code == .noSpace)
        #expect(answer(state.perform(start(lease, inHour: 10)))?.status == .runStarted)
    }

    @Test func `level 5 refuses a calendar, and stays as it was`() {
        var state = state(level: 5)
        let lease = state.grant()
        let hash = state.stateHash
        #expect(state.perform(start(lease, inHour: 10)).code == .featureLevelTooLow && state.stateHash == hash)
    }
}
