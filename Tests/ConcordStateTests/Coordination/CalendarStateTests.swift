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
