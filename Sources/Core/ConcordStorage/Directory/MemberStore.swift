import ConcordBytes
import ConcordRaft

/// Reads and writes the file `member`. See docs/formats.md, "Member record".
///
/// The record is replaced atomically: write a temporary file, fsync it, rename it and fsync the directory. A crash
/// leaves either the old record or the new one, so a record that fails verification is damaged.
package struct MemberStore<Storage: Disk> {
    package private(set) var record: MemberRecord
    private var disk: Storage
    /// Cleared permanently by the first failure.
    private var isUsable = true
    private var hasSpare = false

    private init(disk: Storage, record: MemberRecord) {
        self.disk = disk
        self.record = record
    }

    /// Reads the member record, or returns `nil` if the directory has none yet.
    package static func open(_ disk: Storage) throws(StorageError) -> MemberStore? {
        var disk = disk
        let names = try onDisk { () throws(DiskError) in try disk.list() }
        guard names.contains(MemberRecord.fileName) else { return nil }
        let bytes = try onDisk { () throws(DiskError) in
            let file = try disk.open(MemberRecord.fileName, creating: false)
            defer { disk.close(file) }
            return try disk.read(file, at: 0, count: StorageLimits.memberFileBytesMax + 1)
        }
        var store = MemberStore(disk: disk, record: try MemberRecord(verifying: bytes))
        store.hasSpare = names.contains(MemberRecord.spareFileName)
        return store
    }

    /// Writes a new member's record. The record marks the directory as complete, so the vote file and log must already
    /// be durable.
    package static func create(_ disk: Storage, record: MemberRecord) throws(StorageError) -> MemberStore {
        var store = MemberStore(disk: disk, record: record)
        try store.write(record)
        return store
    }

    /// Durably increments the boot counter, so that no two runs of a member share a boot number.
    package mutating func incrementBoot() throws(StorageError) {
        guard record.boot < UInt64.max else {
            throw .damaged(file: MemberRecord.fileName, offset: 0, what: "its boot counter has reached the maximum")
        }
        var next = record
        next.boot += 1
        try write(next)
    }

    /// Durably replaces the record. The store must not be used after a failure.
    package mutating func write(_ newRecord: MemberRecord) throws(StorageError) {
        precondition(isUsable, "a member store was used after a failed write")
        precondition(newRecord.id == record.id, "a member changed its id")
        precondition(newRecord.boot >= record.boot, "a member's boot counter went back")
        isUsable = false
        let bytes = newRecord.encoded()
        try onDisk { () throws(DiskError) in
            do throws(DiskError) {
                try replaceThroughNewFile(with: bytes)
            } catch {
                guard hasSpare, error.kind == .full else { throw error }
                try overwriteSpare(with: bytes)
                try disk.exchange(MemberRecord.spareFileName, with: MemberRecord.fileName)
                hasSpare = try disk.list().contains(MemberRecord.spareFileName)
            }
            try disk.synchronizeDirectory()
        }
        record = newRecord
        isUsable = true
    }

    /// Allocates the space in which the next record is written if the disk is full by then. A failure costs only that.
    package mutating func reserveSpare() {
        hasSpare = (try? overwriteSpare(with: [UInt8](repeating: 0, count: record.encoded().count))) != nil
    }

    private mutating func replaceThroughNewFile(with bytes: [UInt8]) throws(DiskError) {
        let temporary = MemberRecord.fileName + temporarySuffix
        if try disk.list().contains(temporary) { try disk.remove(temporary) }
        let file = try disk.open(temporary, creating: true)
        try disk.write(bytes, to: file, at: 0)
        try disk.synchronize(file)
        disk.close(file)
        try disk.rename(temporary, to: MemberRecord.fileName)
    }

    /// A record never shrinks, so only a file that someone else has written can be too long.
    private mutating func overwriteSpare(with bytes: [UInt8]) throws(DiskError) {
        var spare = try disk.open(MemberRecord.spareFileName, creating: true)
        if try disk.size(of: spare) > bytes.count {
            disk.close(spare)
            try disk.remove(MemberRecord.spareFileName)
            spare = try disk.open(MemberRecord.spareFileName, creating: true)
        }
        defer { disk.close(spare) }
        try disk.write(bytes, to: spare, at: 0)
        try disk.synchronize(spare)
    }
}

extension MemberStore: Sendable where Storage: Sendable {}

/// The suffix of a file that is still being written. Any such file found at startup was left by a crash.
let temporarySuffix = ".new"

extension MemberRecord {
    static let fileName = "member"
    static let spareFileName = "spare"

    /// The magic number, `CMEM` in ASCII.
    private static let tag: UInt32 = 0x4D45_4D43
    private static let version: UInt16 = 1

    func encoded() -> [UInt8] {
        precondition(name.utf8.count <= StorageLimits.nameBytesMax, "a member's name is too long to be recorded")
        var writer = ByteWriter()
        writer.write(MemberRecord.tag)
        writer.write(MemberRecord.version)
        writer.write(UInt16(0))
        writer.write(UInt32(0))
        writer.write(id.rawValue)
        writer.write(boot)
        writer.writeString(name)
        writer.write(clusterID != nil)
        if let clusterID { writer.write(clusterID.rawValue) }
        writer.write(initialConfiguration != nil)
        if let initialConfiguration { initialConfiguration.encode(into: &writer) }
        writer.patch(UInt32(writer.count + 4), at: 8)
        writer.write(CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    /// Verifies and decodes a member file, which must contain exactly one record.
    init(verifying bytes: [UInt8]) throws(StorageError) {
        func damaged(_ offset: Int, _ what: String) -> StorageError {
            .damaged(file: MemberRecord.fileName, offset: offset, what: what)
        }
        guard bytes.count <= StorageLimits.memberFileBytesMax else { throw damaged(0, "it is too long") }
        guard bytes.count >= 16 else { throw damaged(bytes.count, "it is truncated") }
        let end = bytes.count - 4
        var checksum = ByteReader(bytes, in: end..<bytes.count)
        guard (try? checksum.readUInt32()) == CRC32C.checksum(bytes, in: 0..<end) else {
            throw damaged(end, "its checksum does not match its content")
        }
        var reader = ByteReader(bytes, in: 0..<end)
        guard let header = try? MemberRecord.header(of: &reader), header.tag == MemberRecord.tag else {
            throw damaged(0, "it has no member record header")
        }
        guard header.version <= MemberRecord.version else {
            throw .newerFormat(
                file: MemberRecord.fileName, found: Int(header.version), known: Int(MemberRecord.version))
        }
        guard header.version == MemberRecord.version, Int(header.length) == bytes.count else {
            throw damaged(4, "its version or its length is wrong")
        }
        do throws(ByteError) {
            try self.init(decoding: &reader)
            try reader.finish()
        } catch {
            throw .unreadableRecord(file: MemberRecord.fileName, offset: reader.position)
        }
    }

    private static func header(
        of reader: inout ByteReader
    ) throws(ByteError) -> (tag: UInt32, version: UInt16, length: UInt32) {
        let tag = try reader.readUInt32()
        let version = try reader.readUInt16()
        _ = try reader.readUInt16()
        return (tag, version, try reader.readUInt32())
    }

    private init(decoding reader: inout ByteReader) throws(ByteError) {
        let id = MemberID(try reader.readUInt128())
        let boot = try reader.readUInt64()
        let name = try reader.readString(limit: StorageLimits.nameBytesMax)
        let clusterID = try reader.readBool() ? ClusterID(try reader.readUInt128()) : nil
        let configuration = try reader.readBool() ? try Configuration(decoding: &reader) : nil
        self.init(id: id, name: name, boot: boot, clusterID: clusterID, initialConfiguration: configuration)
    }
}
