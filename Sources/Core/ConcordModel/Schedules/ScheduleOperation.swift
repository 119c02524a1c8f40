/// An operation on the schedule of a lock. See docs/internals/decisions/0058.
package enum ScheduleOperation: Equatable, Sendable {
    /// If the period is due, gives the lock to the lease and records a run.
    case start(RunStart)
    /// The same for an occurrence of a calendar, or for a named time. See docs/internals/decisions/0064.
    case startOccurrence(OccurrenceStart)
    /// Records the result of the latest run, whose lease must still hold the lock.
    case finish(RunFinish)
    /// Removes the schedule with its runs.
    case forget(Key)

    package var lock: Key {
        switch self {
        case .start(let start): start.lock
        case .startOccurrence(let start): start.lock
        case .finish(let finish): finish.lock
        case .forget(let lock): lock
        }
    }

    var takeoverTime: Int64? {
        switch self {
        case .start(let start): start.takeoverTime
        case .startOccurrence(let start): start.takeoverTime
        case .finish, .forget: nil
        }
    }
}

package struct RunStart: Equatable, Sendable {
    package var lock: Key
    package var lease: LeaseID
    package var schedule: Schedule
    /// Whether a period whose runs have all failed or were lost is due again.
    package var retries: Bool
    /// The caller's wall clock, which must roughly agree with the leader's.
    package var callerTime: Int64?
    /// The leader's wall clock. The leader fills it in when it proposes the command.
    package var leaderTime: Int64
    /// When this cluster took over from another, which may have started any run up to then. The leader fills it in.
    package var takeoverTime: Int64?

    package init(
        lock: Key, lease: LeaseID, schedule: Schedule, retries: Bool = false, callerTime: Int64? = nil,
        leaderTime: Int64 = 0
    ) {
        self.lock = lock
        self.lease = lease
        self.schedule = schedule
        self.retries = retries
        self.callerTime = callerTime
        self.leaderTime = leaderTime
    }
}

package struct OccurrenceStart: Equatable, Sendable {
    /// With this in place of a lease, a request for a calendar's latest occurrence finds the lock held.
    package static var noLease: LeaseID { LeaseID(0) }

    package var lock: Key
    package var lease: LeaseID
    package var timetable: Timetable
    package var retries: Bool
    package var callerTime: Int64?
    /// The name of the occurrence to start, or a time in the period to start. Periods always have one.
    package var named: Int64?
    /// No occurrence at or before this time starts.
    package var after: Int64?
    /// The receiving member fills this in for a calendar.
    package var excerpt = CalendarExcerpt()
    /// The leader fills these in, as for `RunStart`.
    package var leaderTime: Int64 = 0
    package var takeoverTime: Int64?

    package init(lock: Key, lease: LeaseID, timetable: Timetable, retries: Bool = false, callerTime: Int64? = nil) {
        self.lock = lock
        self.lease = lease
        self.timetable = timetable
        self.retries = retries
        self.callerTime = callerTime
    }
}

package struct RunFinish: Equatable, Sendable {
    package var lock: Key
    package var lease: LeaseID
    package var token: Revision
    package var hasSucceeded: Bool
    package var exitCode: UInt8?

    package init(lock: Key, lease: LeaseID, token: Revision, hasSucceeded: Bool, exitCode: UInt8? = nil) {
        self.lock = lock
        self.lease = lease
        self.token = token
        self.hasSucceeded = hasSucceeded
        self.exitCode = exitCode
    }
}

extension Operation {
    /// Returns the operation with the leader's wall clock in it, if it has a place for that.
    /// - Parameter takeoverTime: is left out while it lies in the future, where it would stop every job.
    package func stamped(leaderTime: UInt64, takeoverTime: UInt64? = nil) -> Operation {
        let time = min(Int64(clamping: leaderTime), ScheduleLimits.timeMax)
        let takeover = takeoverTime.flatMap { $0 <= time ? Int64($0) : nil }
        switch self {
        case .lock(.schedule(.start(var start))):
            start.leaderTime = time
            start.takeoverTime = takeover
            return .lock(.schedule(.start(start)))
        case .lock(.schedule(.startOccurrence(var start))):
            start.leaderTime = time
            start.takeoverTime = takeover
            return .lock(.schedule(.startOccurrence(start)))
        default: return self
        }
    }

    /// The operation without what members have filled in from their clocks and zone databases.
    package var unstamped: Operation {
        guard case .lock(.schedule(.startOccurrence(var start))) = self else { return stamped(leaderTime: 0) }
        start.excerpt = CalendarExcerpt()
        start.leaderTime = 0
        start.takeoverTime = nil
        if var calendar = start.timetable.calendar {
            calendar.cronDigest = nil
            calendar.zoneDigest = nil
            start.timetable = .calendar(calendar)
        }
        return .lock(.schedule(.startOccurrence(start)))
    }
}
