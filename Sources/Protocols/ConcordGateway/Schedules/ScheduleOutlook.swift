package import ConcordAPI
package import ConcordCalendar
package import ConcordModel

/// How a job stands by one member's clock and zones. It needs none of the job's machines.
package struct ScheduleOutlook {
    package let record: ScheduleRecord
    package let now: Int64
    /// `nil` for periods, and if this member lacks the zone.
    package private(set) var calendar: CronSchedule?
    /// `nil` for periods.
    package private(set) var state: ScheduleDocument.State?
    package private(set) var missedCount: UInt64
    /// Of those, the occurrences since the latest run's.
    package private(set) var closedCount = 0
    /// The first period after the latest success, or the time from such an occurrence to the following one.
    private(set) var owed: Range<Int64>?
    /// The first occurrence without a run, once it is late.
    private(set) var overdue: Occurrence?

    package init(_ record: ScheduleRecord, wallMilliseconds: UInt64, zones: ZoneDatabase) {
        self.record = record
        now = min(Int64(clamping: wallMilliseconds), ScheduleLimits.timeMax)
        missedCount = record.missedBefore
        switch record.timetable {
        case .periods(let schedule):
            missedCount = record.missedCount(of: schedule, at: now)
            owed = record.owedPeriod(of: schedule)
        case .calendar(let job):
            state = .unknown
            calendar = try? zones.schedule(of: job)
            if let calendar { follow(calendar, of: job) }
        }
    }

    /// The latest run that has ended, unless it has succeeded. Attempts that keep failing must not hide each other.
    var failedRun: ScheduledRun? {
        let ended = record.runs.first { $0.kind != .makeUp && $0.result != .running }
        return ended?.result == .succeeded ? nil : ended
    }

    var lateMilliseconds: Int64 { overdue.map { now - $0.time - (record.timetable.calendar?.grace ?? 0) } ?? 0 }

    /// The latest occurrence that a change of the calendar has left without a run, until another run starts.
    package var passedOver: Occurrence? {
        calendar?.latest(atOrBefore: record.watchedSince).flatMap { record.passesOver(DueTime($0)) ? $0 : nil }
    }

    /// Whether two timetables have competed lately. The alert waits for a rollout's hour, and then lasts another.
    var hasConflict: Bool {
        record.rival(at: now).map { now - $0.seenAt < 2 * ScheduleLimits.rolloutMilliseconds } ?? false
    }

    /// Leaves out one that an earlier run has used up.
    package func nextOccurrences(_ count: Int) -> [Occurrence] {
        let start = max(now, (calendar?.firstOpen(in: record)?.time ?? now) - 1)
        var found: [Occurrence] = []
        while found.count < count, let next = calendar?.next(after: found.last?.time ?? start) { found.append(next) }
        return found
    }

    private mutating func follow(_ calendar: CronSchedule, of job: JobCalendar) {
        state = record.hasFailed ? .failed : record.latestRun?.result == .running ? .running : .ok
        guard let open = calendar.firstOpen(in: record) else { return }
        var first = open
        if let since = record.ledger?.since, record.reached > since, record.succeeded != record.reached {
            first = calendar.next(after: max(record.succeeded ?? since, since)) ?? open
        }
        owed = calendar.next(after: first.time).map { first.time..<$0.time }
        guard open.time <= now, let latest = calendar.latest(atOrBefore: now) else { return }
        let openCount = calendar.count(after: open.time - 1, through: now)
        closedCount = max(0, openCount - (now <= latest.time + job.startLimit ? 1 : 0))
        missedCount += UInt64(closedCount) + (record.hasFailed ? 1 : 0)
        if now > open.time + job.grace { overdue = open }
        state = closedCount > 0 ? .missed : overdue == nil ? .due : .late
    }
}
