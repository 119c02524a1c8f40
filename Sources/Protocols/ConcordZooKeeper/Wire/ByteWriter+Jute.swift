package import ConcordBytes
import ConcordModel

// Writes ZooKeeper's record format; see `JuteReader`.

extension ByteWriter {
    package mutating func writeInt(_ value: Int32) { write(UInt32(bitPattern: value).byteSwapped) }

    package mutating func writeLong(_ value: Int64) { write(UInt64(bitPattern: value).byteSwapped) }

    /// Writes a buffer or a string.
    package mutating func writeBuffer(_ bytes: ArraySlice<UInt8>?) {
        writeInt(bytes.map { Int32($0.count) } ?? -1)
        if let bytes { writeRaw(bytes) }
    }

    /// Writes a packet: its length, and whatever `body` appends.
    package mutating func writePacket(_ body: (inout ByteWriter) -> Void) {
        let start = count
        writeInt(0)
        body(&self)
        patchInt(Int32(count - start - 4), at: start)
    }

    mutating func patchInt(_ value: Int32, at offset: Int) { patch(UInt32(bitPattern: value).byteSwapped, at: offset) }

    mutating func writeLong(bits value: UInt64) { write(value.byteSwapped) }

    mutating func writePath(_ key: Key) { writeBuffer(key.isRoot ? [Key.separator] : key.bytes[...]) }

    mutating func writeReplyHeader(xid: Int32, zxid: Int64, _ error: ZooKeeperError? = nil) {
        writeInt(xid)
        writeLong(zxid)
        writeInt(error?.wireCode ?? 0)
    }

    mutating func writeStat(_ stat: ZNodeStat) {
        write(atMost: ByteWriter.statBytes) {
            $0.write(stat.createRevision.byteSwapped)
            $0.write(stat.valueRevision.byteSwapped)
            $0.write(stat.createdAt.byteSwapped)
            $0.write(stat.modifiedAt.byteSwapped)
            $0.write(UInt32(bitPattern: stat.version).byteSwapped)
            $0.write(UInt32(bitPattern: stat.childVersion).byteSwapped)
            $0.write(UInt32(bitPattern: stat.aclVersion).byteSwapped)
            $0.write((stat.lease?.rawValue ?? 0).byteSwapped)
            $0.write(UInt32(Int32(clamping: stat.valueCount)).byteSwapped)
            $0.write(UInt32(Int32(clamping: stat.childrenCount)).byteSwapped)
            $0.write(stat.childRevision.byteSwapped)
        }
    }

    static let statBytes = 68

    // MARK: The results of a multi

    mutating func writeMultiHeader(_ code: OpCode) { writeMultiHeader(type: code.rawValue, isEnd: false, error: 0) }

    mutating func writeMultiError(_ error: ZooKeeperError?) {
        writeMultiHeader(type: -1, isEnd: false, error: error?.wireCode ?? 0)
        writeInt(error?.wireCode ?? 0)
    }

    mutating func writeMultiEnd() { writeMultiHeader(type: -1, isEnd: true, error: -1) }

    private mutating func writeMultiHeader(type: Int32, isEnd: Bool, error: Int32) {
        writeInt(type)
        write(isEnd)
        writeInt(error)
    }
}

extension ZooKeeperError {
    /// Java clients before 3.7 crash on the code for an exceeded quota, so all clients get SystemError in its place,
    /// unless an operator has set a quota.
    var wireCode: Int32 {
        self == .quotaExceeded ? -1 : self == .overQuota ? ZooKeeperError.quotaExceeded.rawValue : rawValue
    }
}
