import ConcordModel
import ConcordState
import Testing

/// Times are seconds of the leader's clock, and the usual period is 100 s.
@Suite struct ScheduleStateTests {
    private struct Job {
        var state = StateMachine()
        var lock = Key(text: "/job")
        /// The lease of the latest start.
        var lease = LeaseID(0)

        init(level: UInt16 = 5) { _ = state.perform(.raiseFeatureLevel(level)) }

        var record: ScheduleRecord? { state.schedule(of: lock) }
        var results: [ScheduledRun.Result] { record?.runs.map(\.result) ?? [] }

        func operation(at time: Int64, every length: Int64 = 100, retries: Bool = false, caller: Int64? = nil)
            -> Operation
        {
            guard let schedule = Schedule(.fixed(milliseconds: length * 1000)) else { return .expireNodes }
            let start = RunStart(
                lock: lock, lease: lease, schedule: schedule, retries: retries, callerTime: caller.map { $0 * 1000 },
                leaderTime: time * 1000)
            return .lock(.schedule(.start(start)))
        }

        @discardableResult
        mutating func start(at time: Int64, every length: Int64 = 100, retries: Bool = false, caller: Int64? = nil)
            -> Outcome
        {
            lease = state.grant()
            return state.perform(operation(at: time, every: length, retries: retries, caller: caller))
        }

        @discardableResult
        mutating func finish(_ hasSucceeded: Bool, token: Revision? = nil) -> Outcome {
            let token = token ?? state.lockView(lock).holder?.token ?? .zero
            return state.perform(
                .lock(.schedule(.finish(RunFinish(lock: lock, lease: lease, token: token, hasSucceeded: hasSucceeded))))
            )
        }

        /// Asks for a run and ends its lease.
        /// - Parameter result: `nil` loses the run.
        /// - Returns: whether it started.
        @discardableResult
        mutating func run(at time: Int64, every length: Int64 = 100, retries: Bool = false, result: Bool? = true)
            -> Bool
        {
            let hasStarted = start(at: time, every: length, retries: retries).result?.status == .runStarted
            if hasStarted, let result { finish(result) }
            _ = state.perform(.lease(.revoke(lease)))
            return hasStarted
        }

        var schedule: Schedule? { if case .periods(let schedule) = record?.timetable { schedule } else { nil } }

        func missed(at time: Int64) -> UInt64? { schedule.flatMap { record?.missedCount(of: $0, at: time * 1000) } }
    }

    @Test(arguments: [true, false, nil])
    func `a period has one start, however that run ends`(result: Bool?) {
        var job = Job()
        let starts = [995, 1000, 1089, 1090, 1100, 1150].map { job.run(at: $0, result: result) }
        #expect(starts == [true, false, false, true, false, false])
        #expect(job.record?.runs.map(\.periodStart) == [1_100_000, 1_000_000])
        #expect(job.results.allSatisfy { $0 == (result.map { $0 ? .succeeded : .failed } ?? .lost) })
        expectConsistent(job.state)
    }

    @Test func `a start takes the lock in its own revision, and a skip changes nothing`() {
        var job = Job()
        let start = job.start(at: 1000)
        #expect(job.state.holder("/job") == job.lease && job.state.token("/job") == start.revision)
        let skip = job.start(at: 1001)
        #expect(skip.result?.status == .runSkipped && skip.revision == Revision(job.lease.rawValue))
        #expect(job.results == [.running])
    }

    @Test func `a held lock blocks a period without using it up, and the next holder can start it`() {
        var job = Job()
        let other = job.state.grant()
        job.state.acquire("/job", other)
        #expect(job.start(at: 1000).result?.status == .runBlocked && job.record == nil)
        job.state.acquire("/job", job.lease, wait: 1000)
        let grant = job.state.release("/job", other).revision
        #expect(job.state.perform(job.operation(at: 1010)).result?.status == .runStarted)
        #expect(job.record?.runs.map(\.token) == [grant])
    }

    @Test func `with retries, a period is tried until its first success`() {
        var job = Job()
        let starts = [false, nil, true, true].map { job.run(at: 1010, retries: true, result: $0) }
        #expect(starts == [true, true, true, false] && job.results == [.succeeded, .lost, .failed])
        job.start(at: 1100)
        #expect(job.start(at: 1101, retries: true).result?.status == .runBlocked)
    }

    @Test func `only the holder records a result, and only one`() {
        var job = Job()
        let old = (token: job.start(at: 1000).revision, lease: job.lease)
        job.state.release("/job", old.lease)
        #expect(job.finish(true, token: old.token).code == .staleToken)
        job.start(at: 1001, retries: true)
        let new = job.lease
        job.lease = old.lease
        #expect(job.finish(true, token: old.token).code == .staleToken && job.finish(true).code == .staleToken)
        job.lease = new
        job.state.pass(1500)
        let first = job.finish(false)
        #expect(job.finish(false).revision == first.revision && job.finish(true).code == .notFound)
        #expect(job.results == [.failed, .lost] && job.record?.runs[0].clock == 0...1500)
    }

    @Test func `a repeated start gets the first answer, also from a leader with another time`() throws {
        var job = Job()
        job.lease = job.state.grant()
        let first = job.state.apply(Command(operation: job.operation(at: 1000), retry: .key([1])))
        #expect(job.state.perform(job.operation(at: 1500)).verdict.numbers == first.verdict.numbers)
        job.finish(true)
        job.state = try job.state.reloaded()
        let replay = job.state.apply(Command(operation: job.operation(at: 2000), retry: .key([1])))
        #expect(replay.replayed && replay.verdict.numbers == [1_000_000, 2] && job.results == [.succeeded])
    }

    @Test func `a leader whose clock is behind repeats no period, not even for a retry`() {
        var job = Job()
        job.run(at: 1000, result: false)
        job.run(at: 1100, result: false)
        #expect(job.start(at: 1050, retries: true).result?.status == .runSkipped)
        #expect(job.start(at: 900).code == .runInFuture)
    }

    @Test(arguments: [(1100, true), (1101, false), (900, true), (899, false), (100_000_000, false)])
    func `a start is refused if the two clocks differ by more than a period`(leader: Int, isAccepted: Bool) {
        var job = Job()
        #expect(job.start(at: Int64(leader), caller: 1000).code == (isAccepted ? nil : .clocksDisagree))
        #expect((job.record != nil) == isAccepted && (job.state.holder("/job") != nil) == isAccepted)
    }

    @Test func `a run in the future blocks the job until the schedule is forgotten`() {
        var job = Job()
        job.start(at: 100_000_000, caller: 100_000_000)
        let forget = Operation.lock(.schedule(.forget(job.lock)))
        #expect(job.state.perform(forget).code == .runInProgress)
        job.state.release("/job", job.lease)
        #expect(job.start(at: 1000, caller: 1000).code == .runInFuture)
        #expect(job.state.perform(forget).code == nil && job.state.perform(forget).code == .notFound)
        #expect(job.run(at: 1000) == true)
        expectConsistent(job.state)
    }

    @Test func `after a change of the period, the first one that begins after the latest run is due`() {
        var job = Job()
        job.run(at: 1000, every: 1000)
        #expect([1050, 1300, 1310].map { job.run(at: $0) } == [false, true, false])
        // The periods at 1100 and 1200 were missed under the short schedule, which the skip had made known.
        #expect(job.missed(at: 1310) == 2 && job.missed(at: 1900) == 7)
        #expect(job.run(at: 1500, every: 1000, retries: true) == false)
        #expect(job.missed(at: 1900) == 2)
        #expect(job.run(at: 2000, every: 1000) == true)
        #expect(job.run(at: 2700) == true)
        #expect(job.missed(at: 2700) == 2)
    }

    @Test func `a period is missed once it is over without a success, unless its run goes on`() {
        var job = Job()
        job.run(at: 1000)
        #expect([1099, 1199, 1200, 1450].map(job.missed) == [0, 0, 1, 3])
        job.run(at: 1450, result: false)
        #expect([1499, 1500].map(job.missed) == [3, 4])
        job.start(at: 1495)
        #expect([1496, 1650, 1700].map(job.missed) == [4, 4, 5])
        job.finish(true)
        #expect(
            job.missed(at: 1700) == 5
                && job.schedule.flatMap { job.record?.owedPeriod(of: $0) } == 1_600_000..<1_700_000)
    }

    @Test func `the runs and the schedules are bounded`() {
        var job = Job()
        for number in 1...25 { job.run(at: Int64(number) * 100) }
        #expect(job.record?.runs.count == ScheduleLimits.runsMax && job.record?.runs[0].startedAt == 2_500_000)
        for number in 1..<ScheduleLimits.schedulesMax {
            job.lock = Key(text: number == 1 ? "/job/a" : "/job\(number)")
            job.run(at: 1000, result: nil)
        }
        #expect(job.run(at: 1100) == true)
        job.lock = Key(text: "/more")
        #expect(job.start(at: 1000).code == .limitExceeded && job.state.holder("/more") == nil)
        #expect(job.state.schedules(below: Key(text: "/job")).map(\.lock.text) == ["/job", "/job/a"])
    }

    @Test(arguments: [5, 6] as [UInt16])
    func `level 6 narrows the early margin, and only it notes a change of the schedule`(level: UInt16) {
        var job = Job(level: level)
        #expect([600, 1550].map { job.run(at: $0, every: 1000) } == [true, level == 5])
        job.run(at: 1551, every: 2000)
        #expect((job.record?.ledger != nil) == (level == 6))
        expectConsistent(job.state)
    }

    @Test func `a job that starts within the wider margin loses no run when the level rises`() {
        var job = Job()
        job.run(at: 550, every: 1000)
        _ = job.state.perform(.raiseFeatureLevel(6))
        #expect([1550, 2550, 3600, 4550].map { job.run(at: $0, every: 1000) } == [true, true, true, false])
    }

    @Test func `level 4 refuses a start, and stays as it was`() {
        var job = Job(level: 4)
        job.lease = job.state.grant()
        let hash = job.state.stateHash
        #expect(job.state.perform(job.operation(at: 1000)).code == .featureLevelTooLow && job.state.stateHash == hash)
    }
}

extension Outcome.Verdict {
    fileprivate var numbers: [Int64?] { if case .applied(let results) = self { results.map(\.number) } else { [] } }
}
