/// The occurrences of a cron expression in a time zone. Times are milliseconds since 1970.
///
/// Changes of the clock are treated as in cron(8). A job whose minute or hour begins with `*` follows the clock. Any
/// other job runs at the change if its time is skipped, and only the first time if it is repeated. All that falls on
/// the instant of a change is one occurrence, which has the last of their names.
package struct CronSchedule: Hashable, Sendable {
    package let expression: CronExpression
    package let zone: ZoneRules

    package init(_ expression: CronExpression, in zone: ZoneRules) {
        self.expression = expression
        self.zone = zone
    }

    var pattern: CronPattern { expression.pattern }

    package func next(after time: Int64) -> Occurrence? {
        var instant = CivilTime.instant(of: time) + 1
        while instant < CalendarLimits.minutes.upperBound {
            let span = zone.span(containing: instant)
            if instant == span.start, let first = atChange(span) { return first }
            if let local = pattern.first(in: locals(of: span, from: instant, to: span.end)) {
                return occurrence(at: local, in: span)
            }
            instant = span.end
        }
        return nil
    }

    package func latest(atOrBefore time: Int64) -> Occurrence? {
        var end = Self.instant(after: time)
        while end > 0 {
            let span = zone.span(containing: end - 1)
            if let local = pattern.last(in: locals(of: span, from: span.start, to: end)) {
                return occurrence(at: local, in: span)
            }
            if let first = atChange(span) { return first }
            end = span.start
        }
        return nil
    }

    /// The work grows with the months between the two times, and not with the result.
    package func count(after start: Int64, through end: Int64) -> Int {
        let end = Self.instant(after: end)
        var instant = CivilTime.instant(of: start) + 1
        var count = 0
        while instant < end {
            let span = zone.span(containing: instant)
            if instant == span.start, atChange(span) != nil { count += 1 }
            count += pattern.count(in: locals(of: span, from: instant, to: min(end, span.end)))
            instant = span.end
        }
        return count
    }

    /// Returns the first occurrence with a greater name. The name may come from other rules for the same zone.
    package func next(after name: OccurrenceName) -> Occurrence? {
        // Names grow with time, and no offset puts a name further than this from its instant.
        let reach = 3 * CalendarLimits.offsetMinutesMax + 1
        var low = name.reached - reach
        var high = name.reached + reach
        while low < high {
            let middle = low + (high - low) / 2
            if middle < 0 || zone.span(containing: middle).name(at: middle) <= name {
                low = middle + 1
            } else {
                high = middle
            }
        }
        // What is made up for at a change has an earlier name than the clock shows then.
        guard let first = next(after: CivilTime.time(of: low - 1)) else { return nil }
        return first.name > name ? first : next(after: first.time)
    }

    private static func instant(after time: Int64) -> Int {
        min(CivilTime.instant(of: time) + 1, CalendarLimits.minutes.upperBound)
    }

    /// The occurrence at the span's first instant, which also stands for the times that were skipped just before.
    private func atChange(_ span: ZoneSpan) -> Occurrence? {
        guard makesUp(in: span),
            let local = pattern.last(in: span.start + span.previousOffset..<span.start + span.offset + 1)
        else { return nil }
        return Occurrence(time: CivilTime.time(of: span.start), name: OccurrenceName(local: local))
    }

    private func makesUp(in span: ZoneSpan) -> Bool { !pattern.followsClock && span.offset > span.previousOffset }

    /// The local minutes between two instants of a span at which a match is an occurrence, besides `atChange`.
    private func locals(of span: ZoneSpan, from start: Int, to end: Int) -> Range<Int> {
        var first = start + span.offset
        if makesUp(in: span) {
            first = max(first, span.start + span.offset + 1)
        } else if !pattern.followsClock {
            first = max(first, span.start + span.previousOffset)
        }
        return first..<max(first, end + span.offset)
    }

    private func occurrence(at local: Int, in span: ZoneSpan) -> Occurrence {
        Occurrence(time: CivilTime.time(of: local - span.offset), name: span.name(at: local - span.offset))
    }
}

extension ZoneSpan {
    fileprivate func name(at instant: Int) -> OccurrenceName {
        let local = instant + offset
        let reached = start + previousOffset
        return local < reached ? OccurrenceName(repeated: local, before: reached) : OccurrenceName(local: local)
    }
}
