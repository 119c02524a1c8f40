package import ConcordBytes

// The encoding of schedules in the log and in the state; see docs/formats.md for the byte layout.

extension ScheduleOperation {
    var kindByte: UInt8 {
        switch self {
        case .start: 59
        case .finish: 60
        case .forget: 61
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        precondition(lock.count <= ScheduleLimits.pathBytesMax, "the path of a schedule is too long to encode")
        switch self {
        case .start(let start):
            writer.write(UInt16((start.retries ? 1 : 0) | (start.callerTime == nil ? 0 : 2)))
            writer.write(key: lock)
            writer.write(start.lease.rawValue)
            start.schedule.encode(into: &writer)
            writer.write(time: start.leaderTime)
            if let time = start.callerTime { writer.write(time: time) }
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
        let flags = try Operation.readFlags(&reader, known: kind == 61 ? 0 : 3)
        let lock = Key(try reader.readBytes(limit: ScheduleLimits.pathBytesMax))
        switch kind {
        case 59:
            var start = try RunStart(
                lock: lock, lease: LeaseID(reader.readUInt64()), schedule: Schedule(decoding: &reader),
                retries: flags & 1 != 0, leaderTime: reader.readTime(within: ScheduleLimits.timeMax))
            if flags & 2 != 0 { start.callerTime = try reader.readTime(within: ScheduleLimits.timeMax) }
            self = .start(start)
        case 60:
            self = .finish(
                try RunFinish(
                    lock: lock, lease: LeaseID(reader.readUInt64()), token: Revision(reader.readUInt64()),
                    hasSucceeded: flags & 1 != 0, exitCode: flags & 2 == 0 ? nil : reader.readUInt8()))
        default: self = .forget(lock)
        }
    }
}

extension Schedule {
    /// A calendar month has the length 0.
    fileprivate func encode(into writer: inout ByteWriter) {
        if case .fixed(let milliseconds) = length { writer.write(time: milliseconds) } else { writer.write(time: 0) }
        writer.write(time: offset)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let length = try reader.readTime()
        let offset = try reader.readTime()
        guard let schedule = Schedule(length == 0 ? .calendarMonth : .fixed(milliseconds: length), offset: offset)
        else { throw .invalid }
        self = schedule
    }
}

extension ScheduleRecord {
    /// The value of the hidden node. Its size does not change when a run gets its result.
    package var value: [UInt8] {
        var writer = ByteWriter()
        schedule.encode(into: &writer)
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
        }
        return writer.bytes
    }

    /// - Parameter runsMax: how many of the latest runs to read.
    package init(lock: Key, decoding reader: inout ByteReader, runsMax: Int) throws(ByteError) {
        try self.init(lock: lock, schedule: Schedule(decoding: &reader), began: reader.readTime())
        reached = try reader.readTime()
        let hasSucceeded = try reader.readBool()
        let success = try reader.readTime()
        succeeded = hasSucceeded ? success : nil
        missedBefore = try reader.readUInt64()
        let count = Int(try reader.readUInt8())
        guard missedBefore <= ScheduleLimits.timeMax, (1...ScheduleLimits.runsMax).contains(count) else {
            throw .invalid
        }
        for _ in 0..<min(count, runsMax) { runs.append(try ScheduledRun(decoding: &reader)) }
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
    fileprivate mutating func write(time: Int64) { write(UInt64(bitPattern: time)) }
}

extension ByteReader {
    /// Reads a time of the log, which is from 0 to `latest`.
    fileprivate mutating func readTime(within latest: Int64) throws(ByteError) -> Int64 {
        let time = try readTime()
        guard (0...latest).contains(time) else { throw .invalid }
        return time
    }

    /// Reads a time that may lie a period outside that range.
    fileprivate mutating func readTime() throws(ByteError) -> Int64 {
        let time = Int64(bitPattern: try readUInt64())
        let margin = ScheduleLimits.lengthMilliseconds.upperBound
        guard (-margin...ScheduleLimits.timeMax + margin).contains(time) else { throw .invalid }
        return time
    }
}
