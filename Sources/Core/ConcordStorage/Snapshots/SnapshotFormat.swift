import ConcordBytes
import ConcordRaft

/// The snapshot file format: a header, pieces of content and a trailer. Checksums are chained, so a part is valid only
/// in its original position. See docs/formats.md, "Snapshots".
enum SnapshotFormat {
    /// The magic number, `CSNP` in ASCII.
    static let tag: UInt32 = 0x504E_5343
    static let version: UInt16 = 1
    /// The size of the tag, version and header length, which have the same layout in every version.
    static let preambleBytes = 12
    /// The size of a piece's length and checksum.
    static let pieceOverheadBytes = 8
    static let trailerBytes = 24
    /// The size of a header whose configuration has no members.
    static let headerBytesMin = preambleBytes + 16 + 3 * 8 + 13 + 4

    // MARK: Writing

    /// Encodes the header. It ends with a four-byte checksum, which seeds the checksum of the first piece.
    static func encode(_ header: SnapshotHeader) -> (bytes: [UInt8], checksum: UInt32) {
        precondition(isPossible(header.base.position.index), "a snapshot's index is out of range")
        var writer = ByteWriter()
        writer.write(tag)
        writer.write(version)
        writer.write(UInt16(0))
        writer.write(UInt32(0))
        writer.write(header.cluster.rawValue)
        writer.write(header.base.position.index.rawValue)
        writer.write(header.base.position.term.rawValue)
        writer.write(header.base.position.clock)
        header.base.configuration.encode(into: &writer)
        precondition(
            writer.count + 4 <= StorageLimits.snapshotHeaderBytesMax,
            "a snapshot's configuration is too long to be read")
        writer.patch(UInt32(writer.count + 4), at: 8)
        let checksum = CRC32C.checksum(writer.bytes)
        writer.write(checksum)
        return (writer.bytes, checksum)
    }

    /// Puts the length and checksum in front of a piece's content, in place if the array has room.
    /// - Returns: the checksum.
    static func encodePiece(_ content: inout [UInt8], after previous: UInt32) -> UInt32 {
        var writer = ByteWriter(capacity: pieceOverheadBytes)
        writer.write(UInt32(content.count))
        let checksum = CRC32C.checksum(content, seed: CRC32C.checksum(writer.bytes, seed: previous))
        writer.write(checksum)
        content.insert(contentsOf: writer.bytes, at: 0)
        return checksum
    }

    /// Encodes the trailer, which makes truncation detectable. It starts with a zero length, unlike any piece.
    static func encodeTrailer(_ content: Content, after previous: UInt32) -> (bytes: [UInt8], checksum: UInt32) {
        var writer = ByteWriter(capacity: trailerBytes)
        writer.write(UInt32(0))
        writer.write(content.pieces)
        writer.write(content.bytes)
        let checksum = CRC32C.checksum(writer.bytes, seed: previous)
        writer.write(checksum)
        return (writer.bytes, checksum)
    }

    /// The totals of the pieces between header and trailer.
    struct Content: Equatable, Sendable {
        var pieces: UInt64 = 0
        /// The content size, excluding lengths and checksums.
        var bytes: UInt64 = 0

        mutating func count(_ piece: Int) {
            pieces += 1
            bytes += UInt64(piece)
        }
    }

    // MARK: Reading

    static func readHeader<Storage: Disk>(
        _ cursor: inout SnapshotCursor<Storage>
    ) throws(StorageError) -> (header: SnapshotHeader, checksum: UInt32) {
        var reader = ByteReader(try cursor.peek(0..<preambleBytes, for: "its header"))
        guard let preamble = try? readPreamble(&reader), preamble.tag == tag else {
            throw cursor.damaged("it has no snapshot header")
        }
        let length = Int(preamble.length)
        guard length >= headerBytesMin, length <= StorageLimits.snapshotHeaderBytesMax else {
            throw cursor.damaged("the length of its header is wrong")
        }
        let bytes = try cursor.peek(0..<length, for: "its header")
        let checksum = CRC32C.checksum(bytes, in: 0..<length - 4)
        var end = ByteReader(bytes, in: length - 4..<length)
        guard (try? end.readUInt32()) == checksum else {
            throw cursor.damaged("its header does not match its checksum")
        }
        guard preamble.version <= version else {
            throw .newerFormat(file: cursor.name, found: Int(preamble.version), known: Int(version))
        }
        reader = ByteReader(bytes, in: preambleBytes..<length - 4)
        guard preamble.version == version, let header = try? readFields(&reader) else {
            throw cursor.damaged("its header has invalid fields")
        }
        cursor.advance(length)
        return (header, checksum)
    }

    static func readPreamble(
        _ reader: inout ByteReader
    ) throws(ByteError) -> (tag: UInt32, version: UInt16, length: UInt32) {
        let tag = try reader.readUInt32()
        let version = try reader.readUInt16()
        _ = try reader.readUInt16()
        return (tag, version, try reader.readUInt32())
    }

    static func readFields(_ reader: inout ByteReader) throws(ByteError) -> SnapshotHeader {
        let cluster = ClusterID(try reader.readUInt128())
        let index = LogIndex(try reader.readUInt64())
        guard isPossible(index) else { throw .invalid }
        let term = Term(try reader.readUInt64())
        let clock = try reader.readUInt64()
        let configuration = try Configuration(decoding: &reader)
        try reader.finish()
        let position = LogPosition(index: index, term: term, clock: clock)
        return SnapshotHeader(
            cluster: cluster, base: SnapshotMetadata(position: position, configuration: configuration))
    }

    static func isPossible(_ index: LogIndex) -> Bool {
        index > .zero && index.rawValue <= StorageLimits.indexMax
    }
}
