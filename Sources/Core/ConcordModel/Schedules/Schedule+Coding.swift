package import ConcordBytes

// The encoding of schedules in the log and in the state; see docs/formats.md for the byte layout.

extension ScheduleOperation {
    var kindByte: UInt8 {
        switch self {
        case .start: 59
        case .finish: 60
        case .forget: 61
        case .startOccurrence: 62
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        precondition(lock.count <= ScheduleLimits.pathBytesMax, "the path of a schedule is too long to encode")
        let takeoverFlag: UInt16 = takeoverTime == nil ? 0 : 4
        defer { if let takeoverTime { writer.write(time: takeoverTime) } }
        switch self {
        case .start(let start):
            writer.write(UInt16((start.retries ? 1 : 0) | (start.callerTime == nil ? 0 : 2)) | takeoverFlag)
            writer.write(key: lock)
            writer.write(start.lease.rawValue)
            start.schedule.encode(into: &writer)
            writer.write(time: start.leaderTime)
            if let time = start.callerTime { writer.write(time: time) }
        case .startOccurrence(let start):
            writer.write(UInt16(start.retries ? 1 : 0) | takeoverFlag)
            writer.write(key: lock)
            start.encode(into: &writer)
        case .finish(let finish):
            writer.write(UInt16((finish.hasSucceeded ? 1 : 0) | (finish.exitCode == nil ? 0 : 2)))
            writer.write(key: lock)
            writer.write(finish.lease.rawValue)
            writer.write(finish.token.rawValue)
            if let code = finish.exitCode { writer.write(code) }
        case .forget:
            writer.write(UInt16(0))
            writer.write(key: lock)
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: kind == 59 ? 7 : kind == 60 ? 3 : kind == 62 ? 5 : 0)
        let lock = Key(try reader.readBytes(limit: ScheduleLimits.pathBytesMax))
        switch kind {
        case 59:
            var start = try RunStart(
                lock: lock, lease: LeaseID(reader.readUInt64()), schedule: Schedule(decoding: &reader),
                retries: flags & 1 != 0, leaderTime: reader.readTime(within: ScheduleLimits.timeMax))
            if flags & 2 != 0 { start.callerTime = try reader.readTime(within: ScheduleLimits.timeMax) }
            if flags & 4 != 0 { start.takeoverTime = try reader.readTime(within: ScheduleLimits.timeMax) }
            self = .start(start)
        case 60:
            self = .finish(
                try RunFinish(
                    lock: lock, lease: LeaseID(reader.readUInt64()), token: Revision(reader.readUInt64()),
                    hasSucceeded: flags & 1 != 0, exitCode: flags & 2 == 0 ? nil : reader.readUInt8()))
        case 62:
            var start = try OccurrenceStart(lock, retries: flags & 1 != 0, decoding: &reader)
            if flags & 4 != 0 { start.takeoverTime = try reader.readTime(within: ScheduleLimits.timeMax) }
            self = .startOccurrence(start)
        default: self = .forget(lock)
        }
    }
}

extension Schedule {
    /// A calendar month has the length 0.
    func encode(into writer: inout ByteWriter) {
        if case .fixed(let milliseconds) = length { writer.write(time: milliseconds) } else { writer.write(time: 0) }
        writer.write(time: offset)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let length = try reader.readTime()
        let offset = try reader.readTime()
        guard let schedule = Schedule(length == 0 ? .calendarMonth : .fixed(milliseconds: length), offset: offset)
        else { throw .invalid }
        self = schedule
    }
}

extension ScheduleRecord {
    /// A record with a ledger begins with this, where the others have the length of their periods.
    private static let ledgerMark = UInt64.max

    /// The value of the hidden node. Its size does not change when a run gets its result.
    package var value: [UInt8] {
        var writer = ByteWriter()
        if let ledger {
            writer.write(ScheduleRecord.ledgerMark)
            ledger.encode(into: &writer)
            timetable.encode(into: &writer)
        } else {
            guard case .periods(let schedule) = timetable else { preconditionFailure("a calendar has no ledger") }
            schedule.encode(into: &writer)
        }
        writer.write(time: began)
        writer.write(time: reached)
        writer.write(succeeded != nil)
        writer.write(time: succeeded ?? 0)
        writer.write(missedBefore)
        writer.write(UInt8(runs.count))
        for run in runs {
            writer.write(run.token.rawValue)
            writer.write(time: run.periodStart)
            writer.write(time: run.startedAt)
            writer.write(run.clock.lowerBound)
            writer.write(run.clock.upperBound)
            writer.write(run.result.rawValue)
            writer.write(run.exitCode != nil)
            writer.write(run.exitCode ?? 0)
            writer.writeBytes(run.process)
            guard ledger != nil else { continue }
            writer.write(run.kind.rawValue)
            writer.write(optional: run.name)
        }
        return writer.bytes
    }

    /// - Parameter runsMax: how many of the latest runs to read. Reading goes on as far as `latestRun`.
    package init(lock: Key, decoding reader: inout ByteReader, runsMax: Int) throws(ByteError) {
        var marked = reader
        if try marked.readUInt64() == ScheduleRecord.ledgerMark {
            reader = marked
            let ledger = try ScheduleLedger(decoding: &reader)
            try self.init(lock: lock, timetable: Timetable(decoding: &reader), began: reader.readTime())
            self.ledger = ledger
        } else {
            try self.init(lock: lock, timetable: .periods(Schedule(decoding: &reader)), began: reader.readTime())
        }
        reached = try reader.readTime()
        let hasSucceeded = try reader.readBool()
        let success = try reader.readTime()
        succeeded = hasSucceeded ? success : nil
        missedBefore = try reader.readUInt64()
        let count = Int(try reader.readUInt8())
        let countMin = timetable.calendar == nil ? 1 : 0
        guard missedBefore <= ScheduleLimits.timeMax, (countMin...ScheduleLimits.runsMax).contains(count) else {
            throw .invalid
        }
        while runs.count < count, runs.count < runsMax || runs.last?.kind == .makeUp {
            var run = try ScheduledRun(decoding: &reader)
            if ledger != nil {
                guard let kind = ScheduledRun.Kind(rawValue: try reader.readUInt8()) else { throw .invalid }
                run.kind = kind
                run.name = try reader.readOptionalTime()
            }
            runs.append(run)
        }
    }
}

extension ScheduledRun {
    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        token = Revision(try reader.readUInt64())
        periodStart = try reader.readTime()
        startedAt = try reader.readTime()
        let startClock = try reader.readUInt64()
        let endClock = try reader.readUInt64()
        guard startClock <= endClock, let result = Result(rawValue: try reader.readUInt8()) else { throw .invalid }
        clock = startClock...endClock
        self.result = result
        let hasCode = try reader.readBool()
        let code = try reader.readUInt8()
        exitCode = hasCode ? code : nil
        process = try reader.readBytes(limit: ModelLimits.leaseProcessBytesMax)
    }
}

extension ByteWriter {
    mutating func write(time: Int64) { write(UInt64(bitPattern: time)) }

    mutating func write(optional time: Int64?) {
        write(time != nil)
        if let time { write(time: time) }
    }
}

extension ByteReader {
    /// Reads a time of the log, which is from 0 to `latest`.
    mutating func readTime(within latest: Int64) throws(ByteError) -> Int64 {
        let time = try readTime()
        guard (0...latest).contains(time) else { throw .invalid }
        return time
    }

    mutating func readOptionalTime() throws(ByteError) -> Int64? {
        try readBool() ? try readTime(within: ScheduleLimits.timeMax) : nil
    }

    /// Reads a time that may lie a period outside that range.
    mutating func readTime() throws(ByteError) -> Int64 {
        let time = Int64(bitPattern: try readUInt64())
        let margin = ScheduleLimits.lengthMilliseconds.upperBound
        guard (-margin...ScheduleLimits.timeMax + margin).contains(time) else { throw .invalid }
        return time
    }
}
