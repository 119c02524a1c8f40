import ConcordBytes
import ConcordRaft

/// The header of a *group*, a batch of log records written with one fsync. It identifies the group's entries and
/// predecessor, so recovery can tell what was lost if the records are corrupt. See docs/formats.md, "Log segments".
struct GroupHeader: Equatable, Sendable {
    /// The block layout. New groups always use the newest version.
    var layout = GroupLayout.newest
    /// The sequence number of the group's segment. Numbers are never reused, so stale groups in a recycled file are
    /// recognised.
    var segment: UInt64
    /// The segment's file size when the group was written. Segments never shrink, so a shorter file was truncated.
    var segmentBytes: UInt64
    /// Groups are numbered from 1 across all segments, so that a missing group is detected.
    var number: UInt64
    /// The size of the header and records, excluding block and sector markers.
    var streamBytes: UInt64
    var recordCount: UInt32
    var firstIndex: LogIndex
    /// The last entry's term. With `lastIndex`, it identifies all entries (Log Matching Property, dissertation §3.5).
    var lastTerm: Term
    /// The last index of the log that was durable before this group was written.
    var durableBefore: LogIndex
    /// The first index of the previous group. It bounds the loss if only that group is unreadable.
    var previousFirstIndex: LogIndex
    /// The checksum of the last record before this group.
    var checksumBefore: UInt32

    var lastIndex: LogIndex { LogIndex(firstIndex.rawValue + UInt64(recordCount) - 1) }

    var claim: UnverifiableGroup.Claim {
        UnverifiableGroup.Claim(firstIndex: firstIndex, lastIndex: lastIndex, lastTerm: lastTerm)
    }

    /// The marker at the start of every block. Record bytes never occupy this position, so client data cannot be
    /// mistaken for a group header.
    enum Mark {
        static let bytes = 8
        /// `CLGH`: the first block of a group.
        static let head: UInt32 = 0x4847_4C43
        /// `CLGC`: any later block of a group.
        static let continuation: UInt32 = 0x4347_4C43

        static func read(_ bytes: [UInt8], at offset: Int) -> (tag: UInt32, ordinal: UInt32)? {
            guard offset >= 0, offset <= bytes.count - self.bytes else { return nil }
            var reader = ByteReader(bytes, in: offset..<offset + self.bytes)
            guard let tag = try? reader.readUInt32(), let ordinal = try? reader.readUInt32() else { return nil }
            return (tag, ordinal)
        }
    }

    /// The offset of the first record from the start of the block.
    static let bytes = 112
    /// The size of the header without the block marker.
    static let streamBytes = bytes - Mark.bytes

    /// Appends the header, including its block marker and checksum.
    /// - Returns: the checksum, which seeds the checksum of the first record.
    func encode(into writer: inout ByteWriter) -> UInt32 {
        let start = writer.count
        writer.write(Mark.head)
        writer.write(UInt32(0))
        writer.write(layout.version)
        writer.write(UInt16(GroupHeader.bytes))
        writer.write(recordCount)
        writer.write(segment)
        writer.write(segmentBytes)
        writer.write(number)
        writer.write(streamBytes)
        writer.write(firstIndex.rawValue)
        writer.write(lastTerm.rawValue)
        writer.write(durableBefore.rawValue)
        writer.write(previousFirstIndex.rawValue)
        writer.write(checksumBefore)
        writer.writeRaw([UInt8](repeating: 0, count: GroupHeader.bytes - 4 - (writer.count - start)))
        let checksum = CRC32C.checksum(writer.bytes, in: start..<writer.count)
        writer.write(checksum)
        return checksum
    }

    /// The result of looking for a header at the start of a block.
    enum HeaderProbe: Equatable {
        /// A valid header and its checksum.
        case header(GroupHeader, checksum: UInt32)
        /// A header with a valid checksum but a newer format version.
        case newer(version: UInt16)
        case none
    }

    /// Looks for a header in the block at `offset`.
    static func probe(at segment: [UInt8], offset: Int) -> HeaderProbe {
        guard let mark = Mark.read(segment, at: offset), mark.tag == Mark.head, mark.ordinal == 0 else { return .none }
        let blockEnd = min(segment.count, offset + StorageLimits.blockBytes)
        var reader = ByteReader(segment, in: offset + Mark.bytes..<blockEnd)
        guard let version = try? reader.readUInt16(), let headerBytes = try? reader.readUInt16() else { return .none }
        let checksumOffset = offset + Int(headerBytes) - 4
        guard checksumOffset >= reader.position, checksumOffset + 4 <= blockEnd else { return .none }
        var checksumReader = ByteReader(segment, in: checksumOffset..<checksumOffset + 4)
        let checksum = CRC32C.checksum(segment, in: offset..<checksumOffset)
        guard (try? checksumReader.readUInt32()) == checksum else { return .none }
        guard version <= GroupLayout.newest.version else { return .newer(version: version) }
        guard let layout = GroupLayout(version: version), Int(headerBytes) == bytes else { return .none }
        guard var header = try? GroupHeader(decoding: &reader) else { return .none }
        header.layout = layout
        return .header(header, checksum: checksum)
    }

    /// Decodes the fields after the version and length, rejecting values that Concord never writes.
    private init(decoding reader: inout ByteReader) throws(ByteError) {
        recordCount = try reader.readUInt32()
        segment = try reader.readUInt64()
        segmentBytes = try reader.readUInt64()
        number = try reader.readUInt64()
        streamBytes = try reader.readUInt64()
        firstIndex = LogIndex(try reader.readUInt64())
        lastTerm = Term(try reader.readUInt64())
        durableBefore = LogIndex(try reader.readUInt64())
        previousFirstIndex = LogIndex(try reader.readUInt64())
        checksumBefore = try reader.readUInt32()
        let greatest = UInt64(Int64.max)
        guard recordCount > 0, number > 0, number < greatest else { throw .invalid }
        guard firstIndex.rawValue > 0, firstIndex.rawValue < greatest, durableBefore.rawValue < greatest else {
            throw .invalid
        }
        guard streamBytes >= UInt64(GroupHeader.streamBytes), streamBytes < greatest else { throw .invalid }
    }

    init(
        segment: UInt64, segmentBytes: UInt64, number: UInt64, streamBytes: UInt64, recordCount: UInt32,
        firstIndex: LogIndex, lastTerm: Term, durableBefore: LogIndex, previousFirstIndex: LogIndex,
        checksumBefore: UInt32
    ) {
        self.segment = segment
        self.segmentBytes = segmentBytes
        self.number = number
        self.streamBytes = streamBytes
        self.recordCount = recordCount
        self.firstIndex = firstIndex
        self.lastTerm = lastTerm
        self.durableBefore = durableBefore
        self.previousFirstIndex = previousFirstIndex
        self.checksumBefore = checksumBefore
    }
}
