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

    /// Raw values are stored on disk.
    package enum Kind: UInt8, Sendable {
        case regular = 0
        /// It was asked for by its time, and no later one had started.
        case named = 1
        /// It was asked for by its time after a later one had started.
        case makeUp = 2
    }

    /// The fencing token of the run's lock.
    package var token: Revision
    /// The beginning of the period, or the time of the occurrence.
    package var periodStart: Int64
    /// The leader's wall clock at the start.
    package var startedAt: Int64
    /// The cluster clock at the start, and at the result; the same until there is one.
    package var clock: ClosedRange<UInt64>
    package var result = Result.running
    package var exitCode: UInt8?
    /// The process of the run's lease; may be empty.
    package var process: [UInt8]
    package var kind = Kind.regular
    /// The name of the occurrence, in a calendar.
    package var name: Int64?

    package init(token: Revision, periodStart: Int64, startedAt: Int64, clock: ClosedRange<UInt64>, process: [UInt8]) {
        self.token = token
        self.periodStart = periodStart
        self.startedAt = startedAt
        self.clock = clock
        self.process = process
    }

    /// A time in the period for which the run counts.
    package var time: Int64 { kind == .regular && name == nil ? max(startedAt, periodStart) : periodStart }
}

/// What a schedule remembers from `calendarsFeatureLevel` on, once it has a calendar, a named run or a change.
package struct ScheduleLedger: Equatable, Sendable {
    /// When the calendar took effect. No occurrence up to then is missed or late.
    package var since: Int64 = -1
    /// Every run for a later time is among the kept ones.
    package var horizon: Int64
    /// The same by name, since other zone files give an occurrence another time.
    package var horizonName: Int64?
    /// The name of the latest occurrence that has had a run, unless the zone has changed since.
    package var reachedName: Int64?
    /// The period of the latest run, if a calendar has replaced the periods since.
    package var inherited: Range<Int64>?
    /// The timetable that the present one has replaced.
    package var previous: Timetable?
    /// When the later of those two timetables first replaced the earlier.
    package var changedAt: Int64 = -1
    /// Whether the present timetable is the earlier of the two.
    package var isReverted = false
    /// When one of the two last came back.
    package var conflictAt: Int64?

    package init(horizon: Int64) { self.horizon = horizon }
}

/// What the cluster remembers about the job that runs under a lock.
///
/// It keeps times and not the numbers of periods, so that it stays valid when the timetable changes.
package struct ScheduleRecord: Equatable, Sendable {
    package var lock: Key
    /// That of the latest request, unless that was for periods and was blocked.
    package var timetable: Timetable
    /// A time in the period of the first run.
    package var began: Int64
    /// A time in the period of the latest run, or that of its occurrence; -1 without runs. It never goes back.
    package var reached: Int64
    /// What `reached` was for the latest run that succeeded.
    package var succeeded: Int64?
    /// The periods or occurrences before that of `reached` that had no success.
    package var missedBefore: UInt64 = 0
    /// Newest first. Only a calendar can be without any.
    package var runs: [ScheduledRun] = []
    package var ledger: ScheduleLedger?

    package init(lock: Key, timetable: Timetable, began: Int64) {
        self.lock = lock
        self.timetable = timetable
        self.began = began
        reached = began
    }

    /// The newest run for the period or occurrence of `reached`.
    package var latestRun: ScheduledRun? { runs.first { $0.kind != .makeUp } }

    /// Whether the runs for the period or occurrence of `reached` are over, and none has succeeded.
    package var hasFailed: Bool { !runs.isEmpty && succeeded != reached && latestRun?.result != .running }

    /// The ledger, or the one that follows from the runs of a record without it.
    package var openedLedger: ScheduleLedger {
        if let ledger { return ledger }
        guard let oldest = runs.last else { return ScheduleLedger(horizon: began) }
        return ScheduleLedger(
            horizon: runs.count < ScheduleLimits.runsMax ? max(-1, oldest.periodStart - 1) : oldest.time)
    }

    /// Returns the timetable that competes with the present one, if it has lately done so.
    package func rival(at time: Int64) -> (timetable: Timetable, seenAt: Int64)? {
        guard let ledger, let other = ledger.previous, let seenAt = ledger.conflictAt else { return nil }
        let isRollout = !ledger.isReverted && seenAt - ledger.changedAt < ScheduleLimits.rolloutMilliseconds
        let limit = isRollout ? ScheduleLimits.rolloutQuietMilliseconds : ScheduleLimits.conflictMilliseconds
        return time - seenAt < limit ? (other, seenAt) : nil
    }

    // MARK: Periods

    /// Whether a run may start for the period, once the lock is free.
    package func isDue(_ period: Range<Int64>, retries: Bool) -> Bool {
        runs.isEmpty || reached < period.lowerBound
            || retries && period.contains(reached) && succeeded ?? .min < period.lowerBound
    }

    /// Counts the periods that are over at `time` and had no success. One whose run goes on is not counted yet.
    package func missedCount(of schedule: Schedule, at time: Int64) -> UInt64 {
        let passed = schedule.number(at: time) - schedule.number(at: reached)
        guard passed > 0 else { return missedBefore }
        let hasSucceeded = succeeded.map(schedule.period(containing:)) == schedule.period(containing: reached)
        return missedBefore + UInt64(passed) - (hasSucceeded || latestRun?.result == .running ? 1 : 0)
    }

    /// The first period after the latest success.
    package func owedPeriod(of schedule: Schedule) -> Range<Int64> {
        schedule.period(containing: succeeded.map { schedule.period(containing: $0).upperBound } ?? began)
    }

    // MARK: Calendars

    /// Occurrences after this time are expected to get a run.
    package var watchedSince: Int64 { max(reached, ledger?.since ?? reached) }

    /// Whether an occurrence is from before the calendar took effect, but certainly comes after the latest run.
    package func passesOver(_ occurrence: DueTime) -> Bool {
        guard let ledger else { return false }
        return occurrence.time <= ledger.since && occurrence.time > ledger.horizon && isNew(occurrence, previous: nil)
    }

    /// Whether an occurrence comes after the latest run. The names keep another zone database from repeating one.
    /// - Parameter previous: the time of the occurrence before it.
    package func isNew(_ occurrence: DueTime, previous: Int64?) -> Bool {
        guard occurrence.time > reached, occurrence.name > ledger?.reachedName ?? -1 else { return false }
        guard let period = ledger?.inherited, period.contains(occurrence.time) else { return true }
        // The run of that period stands for its first occurrence.
        return previous ?? .min >= period.lowerBound
    }
}
