import ConcordText

/// A date or time as someone wrote it: RFC 3339, in which a space may stand for the `T`, and the offset, the seconds or
/// the whole time of day may be left out.
struct WrittenTime {
    private(set) var local: Int
    private(set) var milliseconds: Int64 = 0
    private(set) var hasClock = false
    /// In minutes ahead of UTC.
    private(set) var offset: Int?
    /// Whether it means the second time that the clock shows this.
    private(set) var isRepeated = false

    init(_ text: String) throws(CalendarError) {
        let years = CalendarLimits.years
        let refusal = CalendarError(
            "\(text.quotedInMessage) is not a time such as 2027-04-01, 2027-04-01T07:00 or 2027-04-01T07:00:00+01:00, "
                + "from \(years.lowerBound) to \(years.upperBound)")
        guard text.utf8.count <= 64 else { throw refusal }
        var scanner = TextScanner(text.lowercased().split(whereSeparator: \.isWhitespace).joined(separator: " ").utf8)
        // A clock far from Greenwich can show a year that UTC has not reached, or has left.
        guard let year = scanner.number(in: years.lowerBound - 1...years.upperBound + 1, digits: 4), scanner.take("-"),
            let number = scanner.number(in: 1...12, digits: 2), scanner.take("-")
        else { throw refusal }
        let month = CivilMonth(year: year, month: number)
        guard let day = scanner.number(in: 1...month.length, digits: 2) else { throw refusal }
        local = (month.firstDay + day - 1) * CivilTime.minutesPerDay
        let margin = CivilTime.minutesPerDay
        guard (-margin..<CalendarLimits.minutes.upperBound + margin).contains(local) else { throw refusal }
        if scanner.isAtEnd { return }
        guard scanner.take("t") || scanner.take(" "), readClock(&scanner), readOffset(&scanner), scanner.isAtEnd else {
            throw refusal
        }
    }

    private mutating func readClock(_ scanner: inout TextScanner) -> Bool {
        guard let hour = scanner.number(in: 0...23, digits: 2), scanner.take(":"),
            let minute = scanner.number(in: 0...59, digits: 2)
        else { return false }
        hasClock = true
        local += hour * 60 + minute
        guard scanner.take(":") else { return true }
        guard let second = scanner.number(in: 0...59, digits: 2) else { return false }
        milliseconds = Int64(second) * 1000
        guard scanner.take(".") else { return true }
        let digits = scanner.take(while: \.isDecimalDigit).map { Int64($0 - UInt8(ascii: "0")) }
        milliseconds += zip(digits, [100, 10, 1]).reduce(0) { $0 + $1.0 * $1.1 }
        return !digits.isEmpty
    }

    private mutating func readOffset(_ scanner: inout TextScanner) -> Bool {
        isRepeated = scanner.take("-again")
        if isRepeated || scanner.isAtEnd { return true }
        _ = scanner.take(" ")
        if scanner.take("z") || scanner.take("utc") {
            offset = 0
            return true
        }
        let isBehind = scanner.take("-")
        guard isBehind || scanner.take("+"), let hours = scanner.number(in: 0...23, digits: 2) else { return false }
        let hasMinutes = scanner.take(":") || !scanner.isAtEnd
        guard let minutes = hasMinutes ? scanner.number(in: 0...59, digits: 2) : 0 else { return false }
        offset = (hours * 60 + minutes) * (isBehind ? -1 : 1)
        return true
    }
}

extension ZoneRules {
    /// Writes a time as RFC 3339 does, to the second. One outside the supported years gives the nearest within them.
    package func format(_ time: Int64) -> String {
        let time = min(max(time, 0), CivilTime.time(of: CalendarLimits.minutes.upperBound) - 1)
        let instant = CivilTime.instant(of: time)
        let offset = span(containing: instant).offset
        let suffix = offset == 0 ? "Z" : (offset < 0 ? "-" : "+") + CivilTime.clock(abs(offset))
        return "\(CivilTime.text(instant + offset)):\(Int(time / 1000 % 60).twoDigits)\(suffix)"
    }

    /// Reads a time, which is in this zone unless it has an offset. A skipped time gives the instant of the change, and
    /// a repeated one the first of the two.
    package func time(_ text: String) throws(CalendarError) -> Int64 {
        let written = try WrittenTime(text)
        return try CivilTime.time(of: instant(of: written)) + written.milliseconds
    }

    func instant(of written: WrittenTime) throws(CalendarError) -> Int {
        if let offset = written.offset { return written.local - offset }
        let instants = instants(showing: written.local)
        guard written.isRepeated else { return instants.first }
        guard let second = instants.second else {
            throw CalendarError("\(CivilTime.text(written.local)) is not repeated in \(name)")
        }
        return second
    }

    /// When the clock reaches or passes a local minute, and when it shows it again.
    func instants(showing local: Int) -> (first: Int, second: Int?) {
        // Changes are so far apart that at most one is near.
        let before = span(containing: local - CalendarLimits.offsetMinutesMax)
        let after = span(containing: local + CalendarLimits.offsetMinutesMax)
        guard before.start != after.start else { return (local - before.offset, nil) }
        let later = local - after.offset
        guard local - before.offset < after.start else { return (max(later, after.start), nil) }
        return (local - before.offset, later >= after.start ? later : nil)
    }
}

extension CronSchedule {
    /// Returns the occurrence that has this name or time, or the only one on this date.
    package func occurrence(named text: String) throws(CalendarError) -> Occurrence {
        let written = try WrittenTime(text)
        let time = try CivilTime.time(of: zone.instant(of: written)) + written.milliseconds
        let following = next(after: time - 1)
        if written.hasClock {
            // Every skipped time leads to the change, but only those that the expression matches name what runs then.
            let isMatched = pattern.first(in: written.local..<written.local + 1) != nil
            let isShown = zone.format(time).hasPrefix(CivilTime.text(written.local))
            if let following, following.time == time,
                isShown || written.offset != nil || isMatched && !pattern.followsClock
            {
                return following
            }
        } else if let first = next(after: OccurrenceName(endOfDayBefore: written.local)) {
            let end = written.local + CivilTime.minutesPerDay
            if let second = next(after: first.time), second.name.reached < end {
                throw CalendarError(
                    "\(text.quotedInMessage) has several occurrences; name one, such as \(first.name) or \(second.name)"
                )
            }
            if first.name.reached < end { return first }
        }
        let neighbours = [latest(atOrBefore: time - 1), following].compactMap { $0?.name.description }
        throw CalendarError(
            "\(text.quotedInMessage) is not an occurrence of '\(expression.text)' in \(zone.name)"
                + (neighbours.isEmpty ? "" : "; the nearest: \(neighbours.joined(separator: " and "))"))
    }
}

extension OccurrenceName {
    /// The greatest name before a local midnight.
    fileprivate init(endOfDayBefore midnight: Int) { self.init(repeated: midnight - 1, before: midnight) }
}
