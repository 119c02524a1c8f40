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
    ]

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
