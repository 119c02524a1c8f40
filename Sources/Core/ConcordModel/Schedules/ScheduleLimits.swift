package enum ScheduleLimits {
    /// The feature level that introduces schedules.
    package static let featureLevel: UInt16 = 5
    /// The feature level that introduces calendars, runs for a named time, and the report of two lines on one lock.
    package static let calendarsFeatureLevel: UInt16 = 6
    /// The feature level from which a run that was due before a takeover counts as lost.
    package static let takeoversFeatureLevel: UInt16 = 7
    /// From this level on, the missed occurrences outlast a change of the calendar.
    package static let keptMissesFeatureLevel: UInt16 = 7
    /// Each schedule has its series in `/metrics`, and one reply lists them all.
    package static let schedulesMax: UInt64 = 1000
    /// The path is a label of those series.
    package static let pathBytesMax = 256
    /// The runs that a schedule remembers. Every start and every result writes them all again.
    package static let runsMax = 20
    /// A shorter period would be over before an election is.
    package static let lengthMilliseconds: ClosedRange<Int64> = 1000...31 * 86_400_000
    /// A start is early by at most a tenth of the period, and by at most this.
    /// Cron calls on the minute, so the margin must not be a whole one.
    package static let earlyMillisecondsMax: Int64 = 45_000
    /// The same below `calendarsFeatureLevel`.
    package static let firstEarlyMillisecondsMax: Int64 = 60_000
    /// Two clocks may differ by a period, and by at least this, which is longer than a request is retried.
    package static let toleranceMillisecondsMin: Int64 = 60_000
    /// How far the leader's clock may be from the time for which a calendar was evaluated.
    package static let calendarToleranceMilliseconds: Int64 = 300_000
    /// An occurrence in every minute of that tolerance, and two more on each side.
    package static let occurrencesMax = 16
    /// The text of an expression, and the name of a zone.
    package static let calendarTextBytesMax = 256
    /// Cron itself is some seconds late, and no calendar that people write has longer gaps than a year.
    package static let lateMilliseconds: ClosedRange<Int64> = 60_000...366 * 86_400_000
    /// How late an occurrence may start unless its job says otherwise. It outlasts most outages and reboots.
    package static let defaultLateMilliseconds: Int64 = 3_600_000
    /// When such an occurrence is reported as late.
    package static let defaultGraceMilliseconds: Int64 = 300_000
    /// How long a run for a named time waits for its lock, since no later occurrence takes its place.
    package static let namedWaitMilliseconds: Int64 = 86_400_000
    /// Two lines on one lock are reported for this long, so that a daily one stays in sight.
    package static let conflictMilliseconds: Int64 = 86_400_000
    /// Two timetables may take turns for this long while a changed line reaches all machines.
    package static let rolloutMilliseconds: Int64 = 3_600_000
    /// Such a rollout counts as complete once the old line has not called for this long.
    package static let rolloutQuietMilliseconds: Int64 = 300_000
    /// A call this soon after its occurrence is the one that cron makes for it, and always waits for the lock.
    package static let punctualMilliseconds: Int64 = 60_000
    /// Later calls wait only while fewer than this many do, or a line that asks every minute would pile them up.
    package static let standbysMax: UInt64 = 2
    /// After a move from periods, the latest run may count for an occurrence up to this part of a period before it. For a
    /// day, that is three hours.
    package static let inheritedRunDivisor: Int64 = 8
    /// That does not apply to a job that is this frequent, since zones hardly move its times.
    package static let zonelessGapMillisecondsMax: Int64 = 3_600_000
    /// Times are milliseconds since 1970, up to the year 10889. No sum of a few of them overflows.
    package static let timeMax: Int64 = 1 << 48
}
