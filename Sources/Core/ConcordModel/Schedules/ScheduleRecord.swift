/// One start of a scheduled job.
package struct ScheduledRun: Equatable, Sendable {
    /// Raw values are stored on disk.
    package enum Result: UInt8, Sendable {
        case running = 0
        case succeeded = 1
        case failed = 2
        /// The run's lock has passed on before it reported a result.
        case lost = 3
    }

    /// The fencing token of the run's lock.
    package var token: Revision
    package var periodStart: Int64
    /// The leader's wall clock at the start.
    package var startedAt: Int64
    /// The cluster clock at the start, and at the result; the same until there is one.
    package var clock: ClosedRange<UInt64>
    package var result = Result.running
    package var exitCode: UInt8?
    /// The process of the run's lease; may be empty.
    package var process: [UInt8]

    package init(token: Revision, periodStart: Int64, startedAt: Int64, clock: ClosedRange<UInt64>, process: [UInt8]) {
        self.token = token
        self.periodStart = periodStart
        self.startedAt = startedAt
        self.clock = clock
        self.process = process
    }
}

/// What the cluster remembers about the job that runs under a lock.
///
/// It keeps times and not the numbers of periods, so that it stays valid when the schedule changes.
package struct ScheduleRecord: Equatable, Sendable {
    package var lock: Key
    /// That of the latest request that started a run or was skipped.
    package var schedule: Schedule
    /// A time in the period of the first run.
    package var began: Int64
    /// A time in the period of the latest run. It never goes back.
    package var reached: Int64
    /// What `reached` was for the latest run that succeeded.
    package var succeeded: Int64?
    /// The periods before that of `reached` that had no success.
    package var missedBefore: UInt64 = 0
    /// Newest first.
    package var runs: [ScheduledRun] = []

    package init(lock: Key, schedule: Schedule, began: Int64) {
        self.lock = lock
        self.schedule = schedule
        self.began = began
        reached = began
    }

    /// Whether a run may start for the period, once the lock is free.
    package func isDue(_ period: Range<Int64>, retries: Bool) -> Bool {
        reached < period.lowerBound || retries && period.contains(reached) && succeeded ?? .min < period.lowerBound
    }

    /// Counts the periods that are over at `time` and had no success. One whose run goes on is not counted yet.
    package func missedCount(at time: Int64) -> UInt64 {
        let passed = schedule.number(at: time) - schedule.number(at: reached)
        guard passed > 0 else { return missedBefore }
        let hasSucceeded = succeeded.map(schedule.period(containing:)) == schedule.period(containing: reached)
        return missedBefore + UInt64(passed) - (hasSucceeded || runs.first?.result == .running ? 1 : 0)
    }

    /// The first period after the latest success.
    package var owedPeriod: Range<Int64> {
        schedule.period(containing: succeeded.map { schedule.period(containing: $0).upperBound } ?? began)
    }
}
