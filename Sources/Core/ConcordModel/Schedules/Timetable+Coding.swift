import ConcordBytes

// The encoding of what calendars add to the log and to the state; see docs/formats.md for the byte layout.

extension OccurrenceStart {
    func encode(into writer: inout ByteWriter) {
        precondition(excerpt.occurrences.count <= ScheduleLimits.occurrencesMax, "too many occurrences to encode")
        writer.write(lease.rawValue)
        timetable.encode(into: &writer)
        writer.write(optional: callerTime)
        writer.write(optional: named)
        writer.write(optional: after)
        writer.write(time: leaderTime)
        writer.write(time: excerpt.time)
        writer.write(UInt8(excerpt.occurrences.count))
        for occurrence in excerpt.occurrences {
            writer.write(time: occurrence.name)
            writer.write(time: occurrence.time)
        }
        writer.write(excerpt.backlog != nil)
        guard let backlog = excerpt.backlog else { return }
        writer.write(time: backlog.since)
        writer.write(backlog.count)
    }

    init(_ lock: Key, retries: Bool, decoding reader: inout ByteReader) throws(ByteError) {
        let latest = ScheduleLimits.timeMax
        try self.init(
            lock: lock, lease: LeaseID(reader.readUInt64()), timetable: Timetable(decoding: &reader), retries: retries,
            callerTime: reader.readOptionalTime())
        named = try reader.readOptionalTime()
        after = try reader.readOptionalTime()
        leaderTime = try reader.readTime(within: latest)
        excerpt.time = try reader.readTime(within: latest)
        let count = Int(try reader.readUInt8())
        guard count <= ScheduleLimits.occurrencesMax else { throw .invalid }
        var last = DueTime(name: -1, time: -1)
        for _ in 0..<count {
            let next = try DueTime(name: reader.readTime(within: latest), time: reader.readTime(within: latest))
            guard next.name > last.name, next.time > last.time else { throw .invalid }
            excerpt.occurrences.append(next)
            last = next
        }
        guard try reader.readBool() else { return }
        let backlog = try CalendarExcerpt.Backlog(since: reader.readTime(), count: reader.readUInt64())
        guard backlog.count <= latest else { throw .invalid }
        excerpt.backlog = backlog
    }
}

extension Timetable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .periods(let schedule):
            writer.write(false)
            schedule.encode(into: &writer)
        case .calendar(let calendar):
            writer.write(true)
            writer.writeBytes([UInt8](calendar.cron.utf8))
            writer.writeBytes([UInt8](calendar.zone.utf8))
            writer.write(optional: calendar.late)
            writer.write(optional: calendar.cronDigest)
            writer.write(optional: calendar.zoneDigest)
        }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        guard try reader.readBool() else {
            self = .periods(try Schedule(decoding: &reader))
            return
        }
        var calendar = try JobCalendar(
            cron: reader.readCalendarText(), zone: reader.readCalendarText(), late: reader.readOptionalTime())
        calendar.cronDigest = try reader.readOptionalTime()
        calendar.zoneDigest = try reader.readOptionalTime()
        guard ScheduleLimits.lateMilliseconds.contains(calendar.startLimit) else { throw .invalid }
        self = .calendar(calendar)
    }
}

extension ScheduleLedger {
    func encode(into writer: inout ByteWriter) {
        writer.write(time: since)
        writer.write(time: horizon)
        writer.write(optional: reachedName)
        writer.write(inherited != nil)
        if let inherited {
            writer.write(time: inherited.lowerBound)
            writer.write(time: inherited.upperBound)
        }
        writer.write(previous != nil)
        previous?.encode(into: &writer)
        writer.write(time: changedAt)
        writer.write(UInt8((isReverted ? 1 : 0) | (horizonName == nil ? 0 : 2)))
        if let horizonName { writer.write(time: horizonName) }
        writer.write(optional: conflictAt)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let since = try reader.readTime()
        self.init(horizon: try reader.readTime())
        self.since = since
        reachedName = try reader.readOptionalTime()
        if try reader.readBool() {
            let start = try reader.readTime()
            let end = try reader.readTime()
            guard start <= end else { throw .invalid }
            inherited = start..<end
        }
        if try reader.readBool() { previous = try Timetable(decoding: &reader) }
        changedAt = try reader.readTime()
        let flags = try reader.readUInt8()
        guard flags <= 3 else { throw .invalid }
        isReverted = flags & 1 != 0
        if flags & 2 != 0 { horizonName = try reader.readTime(within: ScheduleLimits.timeMax) }
        conflictAt = try reader.readOptionalTime()
    }
}

extension ByteReader {
    /// Only ASCII is allowed, because the comparison of other strings depends on the version of Unicode.
    fileprivate mutating func readCalendarText() throws(ByteError) -> String {
        let bytes = try readBytes(limit: ScheduleLimits.calendarTextBytesMax)
        guard bytes.allSatisfy({ (0x20...0x7E).contains($0) }) else { throw .invalid }
        return String(decoding: bytes, as: UTF8.self)
    }
}
