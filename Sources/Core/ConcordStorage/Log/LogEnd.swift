import ConcordBytes
package import ConcordRaft

/// Names the last group that the log has synced. See docs/formats.md, "The end of the log".
///
/// A group is known to have been synced once another follows it. The last one has no such proof, and a sector of it that
/// the disk zeroes looks like one that was never written. A record of the end supplies the proof from another file, like
/// the persist record of Alagappan et al. (FAST 2018), but after the write has been acknowledged.
package struct LogEnd: Equatable, Sendable {
    var group: LogScan.Tail
    /// The member's term at the time. An entry of a later term was written after this record.
    var term: Term

    /// It is 0 for an empty log, and rises with every group that a process writes.
    package var groupNumber: UInt64 { group.number }
    /// The file in which the group lies.
    package var file: String { SegmentName.of(group.place.segment) }
    package var offset: Int { group.place.offset }
    package var bytes: Int { group.bytes }
}

/// The record of the log's end, in the lock file.
///
/// It is overwritten in place, and only for another group. A power cut may tear it, but then that group proves the one
/// that was recorded before. A record that cannot be read proves nothing, and is never an error.
package struct LogEndFile<Storage: Disk> {
    private var disk: Storage
    private let file: DiskFile
    private let member: MemberID
    private var recorded: LogEnd?

    package init(_ disk: Storage, member: MemberID) throws(DiskError) {
        var disk = disk
        let isNew = try !disk.list().contains(LogEndRecord.fileName)
        file = try disk.open(LogEndRecord.fileName, creating: true)
        // A killed process may have left a record that is not durable.
        if isNew { try disk.synchronizeDirectory() } else { try disk.synchronize(file) }
        recorded = try LogEndRecord(reading: file, on: &disk)?.end(of: member)
        self.disk = disk
        self.member = member
    }

    /// Durably records `end`. A failure puts no data at risk, so the call may be repeated.
    /// - Returns: whether anything had to be written.
    @discardableResult
    package mutating func record(_ end: LogEnd) throws(DiskError) -> Bool {
        guard end.group != recorded?.group else { return false }
        recorded = nil
        try disk.write(LogEndRecord(member: member, end: end).encoded(), to: file, at: LogEndRecord.offset)
        try disk.synchronize(file)
        recorded = end
        return true
    }

    package mutating func close() { disk.close(file) }
}

extension LogEndFile: Sendable where Storage: Sendable {}

/// The stored form of a `LogEnd`.
package struct LogEndRecord {
    package static let fileName = "lock"
    /// The first block takes the byte with which an idle member tests its disk.
    static let offset = StorageLimits.blockBytes
    /// The magic number, `CEND` in ASCII.
    private static let tag: UInt32 = 0x444E_4543
    private static let version: UInt16 = 1
    private static let bytesCount = 92

    /// The lock file may stay behind when a directory is emptied for a new member or a restore.
    private let member: MemberID
    private let end: LogEnd

    fileprivate init(member: MemberID, end: LogEnd) {
        self.member = member
        self.end = end
    }

    fileprivate func end(of member: MemberID) -> LogEnd? { member == self.member ? end : nil }

    /// Returns the end that `member` has recorded, if there is a valid record.
    /// - Parameter names: the files of the directory.
    static func read<Storage: Disk>(
        of member: MemberID?, among names: [String], on disk: inout Storage
    ) throws(StorageError) -> LogEnd? {
        guard let member, names.contains(fileName) else { return nil }
        return try onDisk { () throws(DiskError) in
            let file = try disk.open(fileName, creating: false)
            defer { disk.close(file) }
            return try LogEndRecord(reading: file, on: &disk)?.end(of: member)
        }
    }

    fileprivate func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: LogEndRecord.bytesCount)
        writer.write(LogEndRecord.tag)
        writer.write(LogEndRecord.version)
        writer.write(UInt16(0))
        writer.write(UInt32(LogEndRecord.bytesCount))
        writer.write(member.rawValue)
        writer.write(end.term.rawValue)
        writer.write(end.group.number)
        writer.write(end.group.place.segment)
        writer.write(UInt32(end.group.place.offset))
        writer.write(UInt32(end.group.bytes))
        writer.write(end.group.firstIndex.rawValue)
        writer.write(end.group.last.index.rawValue)
        writer.write(end.group.last.term.rawValue)
        writer.write(end.group.checksum)
        writer.write(CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    fileprivate init?<Storage: Disk>(reading file: DiskFile, on disk: inout Storage) throws(DiskError) {
        let bytes = try disk.read(file, at: LogEndRecord.offset, count: LogEndRecord.bytesCount)
        guard bytes.count == LogEndRecord.bytesCount, let record = try? LogEndRecord(verifying: bytes) else {
            return nil
        }
        self = record
    }

    private init(verifying bytes: [UInt8]) throws(ByteError) {
        var reader = ByteReader(bytes, in: bytes.indices)
        func number(below bound: UInt64 = StorageLimits.indexMax) throws(ByteError) -> UInt64 {
            let number = try reader.readUInt64()
            guard number < bound else { throw .invalid }
            return number
        }
        guard try reader.readUInt32() == LogEndRecord.tag, try reader.readUInt16() == LogEndRecord.version,
            try reader.readUInt16() == 0, try reader.readUInt32() == UInt32(bytes.count)
        else { throw .invalid }
        member = MemberID(try reader.readUInt128())
        let term = Term(try number(below: UInt64(Int64.max)))
        var group = LogScan.Tail()
        group.number = try number()
        group.place.segment = try number()
        group.place.offset = Int(try reader.readUInt32())
        group.bytes = Int(try reader.readUInt32())
        group.firstIndex = LogIndex(try number())
        group.last.index = LogIndex(try number())
        group.last.term = Term(try number(below: UInt64(Int64.max)))
        group.checksum = try reader.readUInt32()
        guard try reader.readUInt32() == CRC32C.checksum(bytes, in: 0..<bytes.count - 4) else { throw .invalid }
        end = LogEnd(group: group, term: term)
    }
}
