import ConcordBytes
import ConcordRaft

/// Encodes and decodes a group: a header and records, split into blocks. See docs/formats.md, "Log segments".
enum LogGroup {
    /// The size of a record's checksum, length and type.
    static let recordOverheadBytes = 12

    /// The size of a base record's content.
    private static let baseBytes = 3 * 8
    /// The size of an end record's content.
    private static let endBytes = 8

    /// The change that a group makes to the log.
    enum Content: Equatable {
        /// One or more consecutive entries that replace the log from their first index on.
        case entries(ArraySlice<Entry>)
        /// Discards all entries. The log continues after this position.
        case base(LogPosition)
        /// Discards the entries from this index on.
        case end(before: LogIndex)
    }

    static let baseRecordBytes = recordOverheadBytes + baseBytes
    static let endRecordBytes = recordOverheadBytes + endBytes

    static func recordBytes(of entry: Entry) -> Int {
        recordOverheadBytes + Entry.overheadBytes + entry.payload.count
    }

    /// Returns the size on disk of a group with `recordBytes` of records, rounded up to whole blocks.
    static func bytesOnDisk(recordBytes: Int) -> Int {
        GroupLayout.newest.blocks(streamBytes: GroupHeader.streamBytes + recordBytes) * StorageLimits.blockBytes
    }

    // MARK: Writing

    /// Returns the group's blocks, optionally followed by a zero block, and the checksum of its last record. The record
    /// count and size in `header` must match `content`.
    static func encode(
        _ content: Content, header: GroupHeader, hasTrailingZeroBlock: Bool
    ) -> (blocks: [UInt8], checksum: UInt32) {
        var stream = ByteWriter(capacity: GroupHeader.Mark.bytes + Int(header.streamBytes) + StorageLimits.blockBytes)
        let chain = RecordChain(segment: header.segment)
        var checksum = header.encode(into: &stream)
        switch content {
        case .entries(let entries):
            for entry in entries {
                let start = begin(entryRecord, bytes: Entry.overheadBytes + entry.payload.count, in: &stream)
                entry.encode(into: &stream)
                checksum = chain.seal(&stream, from: start, after: checksum)
            }
        case .base(let position):
            let start = begin(baseRecord, bytes: baseBytes, in: &stream)
            stream.write(position.index.rawValue)
            stream.write(position.term.rawValue)
            stream.write(position.clock)
            checksum = chain.seal(&stream, from: start, after: checksum)
        case .end(let index):
            let start = begin(endRecord, bytes: endBytes, in: &stream)
            stream.write(index.rawValue)
            checksum = chain.seal(&stream, from: start, after: checksum)
        }
        precondition(
            stream.count - GroupHeader.Mark.bytes == Int(header.streamBytes), "a group's size differs from its header")
        return (GroupLayout.blocks(of: stream.bytes, trailingZeroBlocks: hasTrailingZeroBlock ? 1 : 0), checksum)
    }

    /// Writes a record's header, with a placeholder for the checksum.
    /// - Returns: the offset of the record.
    private static func begin(_ type: UInt32, bytes: Int, in stream: inout ByteWriter) -> Int {
        let start = stream.count
        stream.write(UInt32(0))
        stream.write(UInt32(bytes))
        stream.write(type)
        return start
    }

    // MARK: Reading

    enum ReadResult {
        /// Every record is valid. `checksum` is that of the last record.
        case good(content: Content, checksum: UInt32, bytesOnDisk: Int)
        /// The group is torn or corrupt.
        case unverifiable(what: String)
        /// A record has a valid checksum, but this build cannot interpret it.
        case unreadable
    }

    /// Reads the group of `segment` that begins at `offset` with `header`.
    static func read(_ segment: [UInt8], at offset: Int, header: GroupHeader, checksum: UInt32) -> ReadResult {
        guard header.streamBytes <= UInt64(segment.count - offset) else {
            return .unverifiable(what: "the group is longer than the file")
        }
        let layout = header.layout
        let blocks = layout.blocks(streamBytes: Int(header.streamBytes))
        guard blocks * StorageLimits.blockBytes <= segment.count - offset else {
            return .unverifiable(what: "the group is longer than the file")
        }
        guard let stream = layout.stream(segment, at: offset, blocks: blocks) else {
            return .unverifiable(what: "a block of the group has no mark")
        }
        // Checksums alone would miss an unwritten sector whose record bytes are all zero.
        guard completeness(segment, at: offset, header: header) != .unfinished else {
            return .unverifiable(what: "a sector of the group was never written")
        }
        let records = GroupHeader.streamBytes..<Int(header.streamBytes)
        return readRecords(
            stream, in: records, header: header, checksum: checksum, bytesOnDisk: blocks * StorageLimits.blockBytes)
    }

    /// Returns the size on disk of the group with this header, capped at `bytes`.
    static func bytesOnDisk(_ header: GroupHeader, atMost bytes: Int) -> Int {
        guard header.streamBytes <= UInt64(bytes) else { return bytes }
        return min(bytes, header.layout.blocks(streamBytes: Int(header.streamBytes)) * StorageLimits.blockBytes)
    }

    /// Returns whether the group was fully written.
    static func completeness(_ segment: [UInt8], at offset: Int, header: GroupHeader) -> GroupCompleteness {
        guard header.streamBytes <= UInt64(segment.count - offset) else { return .unknown }
        return header.layout.completeness(segment, at: offset, streamBytes: Int(header.streamBytes))
    }

    private static func readRecords(
        _ bytes: [UInt8], in range: Range<Int>, header: GroupHeader, checksum: UInt32, bytesOnDisk: Int
    ) -> ReadResult {
        let chain = RecordChain(segment: header.segment)
        var reader = ByteReader(bytes, in: range)
        var checksum = checksum
        var entries: [Entry] = []
        entries.reserveCapacity(min(Int(header.recordCount), range.count / (recordOverheadBytes + Entry.overheadBytes)))
        for number in 0..<header.recordCount {
            guard let record = try? RecordFrame(decoding: &reader) else {
                return .unverifiable(what: "record \(number) of the group has an invalid length")
            }
            checksum = chain.checksum(bytes, in: record.covered, after: checksum)
            guard checksum == record.checksum else {
                return .unverifiable(what: "record \(number) of the group does not match its checksum")
            }
            var content = ByteReader(bytes, in: record.content)
            if record.type == baseRecord {
                guard header.recordCount == 1, reader.remaining == 0, let base = try? readBase(&content),
                    base.index == header.firstIndex, base.term == header.lastTerm
                else { return .unreadable }
                return .good(content: .base(base), checksum: checksum, bytesOnDisk: bytesOnDisk)
            }
            if record.type == endRecord {
                guard header.recordCount == 1, reader.remaining == 0, let index = try? content.readUInt64(),
                    content.remaining == 0, index == header.firstIndex.rawValue
                else { return .unreadable }
                return .good(content: .end(before: header.firstIndex), checksum: checksum, bytesOnDisk: bytesOnDisk)
            }
            guard record.type == entryRecord, let entry = try? Entry(decoding: &content), content.remaining == 0,
                entry.index.rawValue == header.firstIndex.rawValue + UInt64(number)
            else { return .unreadable }
            entries.append(entry)
        }
        guard reader.remaining == 0, entries.last?.term == header.lastTerm else { return .unreadable }
        return .good(content: .entries(entries[...]), checksum: checksum, bytesOnDisk: bytesOnDisk)
    }

    private static func readBase(_ content: inout ByteReader) throws(ByteError) -> LogPosition {
        let index = LogIndex(try content.readUInt64())
        let term = Term(try content.readUInt64())
        let clock = try content.readUInt64()
        try content.finish()
        return LogPosition(index: index, term: term, clock: clock)
    }

    /// A record's header and the byte ranges of its parts.
    private struct RecordFrame {
        var checksum: UInt32
        var type: UInt32
        /// The range covered by the checksum: length, type and content.
        var covered: Range<Int>
        var content: Range<Int>

        init(decoding reader: inout ByteReader) throws(ByteError) {
            checksum = try reader.readUInt32()
            let start = reader.position
            let length = Int(try reader.readUInt32())
            type = try reader.readUInt32()
            let contentStart = try reader.advance(length)
            content = contentStart..<reader.position
            covered = start..<reader.position
        }
    }

    /// Computes record checksums. Each covers the segment's sequence number and is seeded with the previous checksum,
    /// so a record is valid only in its own segment and after its own predecessor.
    private struct RecordChain {
        private let sequence: [UInt8]

        init(segment: UInt64) {
            var writer = ByteWriter(capacity: 8)
            writer.write(segment)
            sequence = writer.bytes
        }

        func checksum(_ bytes: [UInt8], in range: Range<Int>, after previous: UInt32) -> UInt32 {
            CRC32C.checksum(bytes, in: range, seed: CRC32C.checksum(sequence, seed: previous))
        }

        /// Fills in the checksum of the stream's last record, which begins at `start`.
        func seal(_ stream: inout ByteWriter, from start: Int, after previous: UInt32) -> UInt32 {
            let sealed = checksum(stream.bytes, in: start + 4..<stream.count, after: previous)
            stream.patch(sealed, at: start)
            return sealed
        }
    }

    /// The type of a record that holds an entry.
    private static let entryRecord: UInt32 = 1
    /// The type of a record that resets the log to a snapshot. It is the only record in its group.
    private static let baseRecord: UInt32 = 2
    /// The type of a record that truncates the log. It is the only record in its group.
    private static let endRecord: UInt32 = 3
}
