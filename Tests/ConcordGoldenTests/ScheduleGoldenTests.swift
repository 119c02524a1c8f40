import ConcordModel
import ConcordState
import Testing

/// Golden tests for the operations and the stored form of schedules.
@Suite struct ScheduleGoldenTests {
    private static let (lock, lease) = (Key(text: "/l"), LeaseID(258))

    private static func start(_ schedule: Schedule?, _ lease: LeaseID, retries: Bool = false) -> Operation {
        guard let schedule else { preconditionFailure("a golden schedule is invalid") }
        let start = RunStart(
            lock: lock, lease: lease, schedule: schedule, retries: retries, callerTime: retries ? 1001 : nil,
            leaderTime: 1000)
        return .lock(.schedule(.start(start)))
    }

    private static func finish(_ lease: LeaseID, token: UInt64, exitCode: UInt8?) -> Operation {
        let finish = RunFinish(
            lock: lock, lease: lease, token: Revision(token), hasSucceeded: exitCode == nil, exitCode: exitCode)
        return .lock(.schedule(.finish(finish)))
    }

    static let operations: [(name: String, value: Operation)] = [
        ("start a run", start(Schedule(.fixed(milliseconds: 5000)), lease)),
        ("start or retry a monthly run", start(Schedule(.calendarMonth, offset: -2), lease, retries: true)),
        ("finish a run", finish(lease, token: 9, exitCode: nil)), ("fail a run", finish(lease, token: 9, exitCode: 7)),
        ("forget a schedule", .lock(.schedule(.forget(lock)))),
        ("start an occurrence", start(occurrence: 3, lease)), ("start a named period", startNamedPeriod(lease)),
        (
            "start a run after a takeover",
            start(Schedule(.fixed(milliseconds: 5000)), lease).stamped(leaderTime: 1000, takeoverTime: 258)
        ),
    ]

    private static func start(occurrence number: Int64, _ lease: LeaseID, named: Int64? = nil) -> Operation {
        var calendar = JobCalendar(cron: "@hourly", zone: "UTC", late: 60_000)
        calendar.cronDigest = 5
        calendar.zoneDigest = 6
        var start = OccurrenceStart(lock: lock, lease: lease, timetable: .calendar(calendar), retries: true)
        start.named = named
        start.after = named == nil ? 7 : nil
        start.leaderTime = number * 3_600_000 + 1
        start.excerpt = CalendarExcerpt(
            time: number * 3_600_000,
            occurrences: (number - 1...number + 2).map { DueTime(name: $0, time: $0 * 3_600_000) },
            backlog: CalendarExcerpt.Backlog(since: -1, count: 2))
        return .lock(.schedule(.startOccurrence(start)))
    }

    private static func startNamedPeriod(_ lease: LeaseID) -> Operation {
        guard let schedule = Schedule(.calendarMonth) else { preconditionFailure("a golden schedule is invalid") }
        var start = OccurrenceStart(lock: lock, lease: lease, timetable: .periods(schedule), callerTime: 1001)
        start.named = 5
        start.leaderTime = 1000
        return .lock(.schedule(.startOccurrence(start)))
    }

    @Test func `an image with a calendar matches its golden bytes`() throws {
        var state = StateMachine(settings: [SettingValue(.historyRevisionsMax, 0)])
        let grants = Array(repeating: Operation.lease(.grant(ttlMilliseconds: 2000)), count: 3)
        let operations: [Operation] =
            [.raiseFeatureLevel(6)] + grants + [
                Self.start(Schedule(.fixed(milliseconds: 5000)), LeaseID(1)), .lease(.revoke(LeaseID(1))),
                Self.start(occurrence: 1, LeaseID(2)), Self.finish(LeaseID(2), token: 6, exitCode: nil),
                .lock(.release(Self.lock, LeaseID(2), token: nil)), Self.start(occurrence: 3, LeaseID(2)),
                .lease(.revoke(LeaseID(2))), Self.start(occurrence: 3, LeaseID(3), named: 2),
            ]
        for operation in operations {
            state.beginEntry(epoch: Epoch(1), clock: state.clock + 10)
            _ = state.apply(Command(operation: operation))
        }
        #expect(state.schedule(of: Self.lock)?.runs.map(\.name) == [2, 3, 1, nil])
        #expect(state.schedule(of: Self.lock)?.runs.map(\.result) == [.running, .lost, .succeeded, .lost])
        try GoldenFile("calendar-image").verify(imageOf: state, named: "a calendar")
    }

    @Test func `an image with a schedule matches its golden bytes`() throws {
        var state = StateMachine(settings: [SettingValue(.historyRevisionsMax, 0)])
        let schedule = Schedule(.fixed(milliseconds: 5000), offset: -2)
        let operations: [Operation] = [
            .raiseFeatureLevel(5), .lease(.grant(ttlMilliseconds: 2000)),
            .lease(.grant(ttlMilliseconds: 2000, process: [0x70])), Self.start(schedule, LeaseID(1)),
            .lease(.revoke(LeaseID(1))), Self.start(schedule, LeaseID(2), retries: true),
            Self.finish(LeaseID(2), token: 5, exitCode: 7),
        ]
        for operation in operations {
            state.beginEntry(epoch: Epoch(1), clock: state.clock + 10)
            _ = state.apply(Command(operation: operation))
        }
        #expect(state.schedule(of: Self.lock)?.runs.map(\.result) == [.failed, .lost])
        try GoldenFile("schedule-image").verify(imageOf: state, named: "a schedule")
    }
}
