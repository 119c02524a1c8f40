package import ConcordCalendar
package import ConcordModel

// Evaluates a calendar for `apply`, which cannot.

extension DueTime {
    package init(_ occurrence: Occurrence) { self.init(name: occurrence.name.rawValue, time: occurrence.time) }
}

extension CronSchedule {
    /// Returns what `apply` needs for any leader whose clock is within the tolerance of `time`.
    /// - Returns: `nil` if the calendar ends too soon.
    package func excerpt(around time: Int64) -> CalendarExcerpt? {
        let tolerance = ScheduleLimits.calendarToleranceMilliseconds
        let latest = latest(atOrBefore: time - tolerance)
        var occurrences = [latest.flatMap(previous), latest].compactMap(\.self)
        var last = time - tolerance
        while occurrences.count(where: { $0.time > time + tolerance }) < 2 {
            guard let next = next(after: last) else { return nil }
            occurrences.append(next)
            last = next.time
        }
        return CalendarExcerpt(time: time, occurrences: occurrences.map(DueTime.init))
    }

    /// - Returns: `nil` if the occurrence is the last one.
    package func excerpt(of occurrence: Occurrence) -> CalendarExcerpt? {
        guard let next = next(after: occurrence.time) else { return nil }
        let occurrences = [previous(of: occurrence), occurrence, next].compactMap(\.self)
        return CalendarExcerpt(time: occurrence.time, occurrences: occurrences.map(DueTime.init))
    }

    /// Counts the occurrences up to `time` that the record expects and has no run for.
    package func backlog(of record: ScheduleRecord, through time: Int64) -> CalendarExcerpt.Backlog {
        var count = 0
        if let first = firstOpen(in: record), first.time <= time {
            count = self.count(after: first.time - 1, through: time)
        }
        return CalendarExcerpt.Backlog(since: record.watchedSince, count: UInt64(count))
    }

    /// Returns the first occurrence that the record expects and has no run for.
    func firstOpen(in record: ScheduleRecord) -> Occurrence? {
        guard var first = next(after: record.watchedSince) else { return nil }
        if let name = record.ledger?.reachedName.flatMap(OccurrenceName.init), first.name <= name {
            guard let later = next(after: name) else { return nil }
            first = later
        }
        guard record.ledger?.inherited != nil else { return first }
        return record.isNew(DueTime(first), previous: previous(of: first)?.time) ? first : next(after: first.time)
    }

    private func previous(of occurrence: Occurrence) -> Occurrence? { latest(atOrBefore: occurrence.time - 1) }
}
