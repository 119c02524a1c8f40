import ConcordBytes
import ConcordRaft

/// Reads a stored snapshot, either as verified pieces or as raw bytes for a transfer.
package struct SnapshotReader<Storage: Disk> {
    package let snapshot: StoredSnapshot
    private var parts: SnapshotPartReader<Storage>

    package init(_ snapshot: StoredSnapshot, on disk: Storage) throws(StorageError) {
        try self.init(snapshot, in: snapshot.fileName, on: disk)
    }

    init(_ snapshot: StoredSnapshot, in file: String, on disk: Storage) throws(StorageError) {
        var parts = try SnapshotPartReader(file, on: disk)
        guard parts.header == snapshot.header, UInt64(parts.bytes) == snapshot.identity.bytes else {
            parts.close()
            throw .damaged(file: snapshot.fileName, offset: 0, what: "it has changed since it was verified")
        }
        self.snapshot = snapshot
        self.parts = parts
    }

    /// Returns the next piece, exactly as it was appended, or `nil` at the end.
    package mutating func next() throws(StorageError) -> [UInt8]? {
        if let piece = try parts.next() { return piece }
        guard parts.checksum == snapshot.identity.checksum else {
            throw .damaged(file: snapshot.fileName, offset: 0, what: "it has changed since it was verified")
        }
        return nil
    }

    /// Reads `count` raw bytes at `offset`, or fewer at the end of the file. They are not verified here, because the
    /// receiver verifies the complete file.
    package func bytes(at offset: UInt64, count: Int) throws(StorageError) -> [UInt8] {
        guard count > 0, offset < snapshot.identity.bytes else { return [] }
        let wanted = Int(min(UInt64(count), snapshot.identity.bytes - offset))
        let bytes = try parts.rawBytes(at: Int(offset), count: wanted)
        guard bytes.count == wanted else {
            throw .damaged(
                file: snapshot.fileName, offset: Int(offset) + bytes.count, what: "it is shorter than expected")
        }
        return bytes
    }

    package mutating func close() {
        parts.close()
    }
}

extension SnapshotReader: Sendable where Storage: Sendable {}

/// Reads the parts of a snapshot file in order, verifying each before returning it.
struct SnapshotPartReader<Storage: Disk> {
    let header: SnapshotHeader
    /// The checksum of the last part read.
    private(set) var checksum: UInt32
    private var cursor: SnapshotCursor<Storage>
    private var content = SnapshotFormat.Content()
    private var isAtEnd = false

    init(_ name: String, on disk: Storage) throws(StorageError) {
        var cursor = try SnapshotCursor(name, on: disk)
        do throws(StorageError) {
            (header, checksum) = try SnapshotFormat.readHeader(&cursor)
        } catch {
            cursor.close()
            throw error
        }
        self.cursor = cursor
    }

    /// Reads and verifies an entire file.
    /// - Throws: `.damaged` if the file is not a snapshot, or is truncated or corrupt.
    static func verify(
        _ name: String, on disk: Storage, _ take: ([UInt8]) -> Void = { _ in }
    ) throws(StorageError) -> StoredSnapshot {
        var parts = try SnapshotPartReader(name, on: disk)
        defer { parts.close() }
        while let piece = try parts.next() { take(piece) }
        let position = parts.header.base.position
        let identity = SnapshotIdentity(
            index: position.index, term: position.term, bytes: UInt64(parts.bytes), checksum: parts.checksum)
        return StoredSnapshot(header: parts.header, identity: identity)
    }

    /// The size of the file.
    var bytes: Int { cursor.size }

    mutating func next() throws(StorageError) -> [UInt8]? {
        if isAtEnd { return nil }
        let overhead = SnapshotFormat.pieceOverheadBytes
        let prefix = try cursor.peek(0..<overhead, for: "a piece")
        var reader = ByteReader(prefix)
        guard let length = try? reader.readUInt32(), let storedChecksum = try? reader.readUInt32() else {
            throw cursor.damaged("a piece has no length")
        }
        guard length > 0 else { return try readTrailer() }
        guard length <= UInt32(StorageLimits.snapshotPieceBytesMax) else {
            throw cursor.damaged("a piece exceeds the maximum size")
        }
        let end = overhead + Int(length)
        let piece = try cursor.peek(overhead..<end, for: "a piece")
        let found = CRC32C.checksum(piece, seed: CRC32C.checksum(prefix, in: 0..<4, seed: checksum))
        guard found == storedChecksum else {
            throw cursor.damaged("piece \(content.pieces) does not match its checksum")
        }
        cursor.advance(end)
        content.count(piece.count)
        checksum = found
        return piece
    }

    private mutating func readTrailer() throws(StorageError) -> [UInt8]? {
        let end = SnapshotFormat.trailerBytes
        let trailer = try cursor.peek(0..<end, for: "its trailer")
        let expected = SnapshotFormat.encodeTrailer(content, after: checksum)
        guard trailer == expected.bytes else {
            throw cursor.damaged("its trailer does not match its content")
        }
        cursor.advance(end)
        guard cursor.offset == cursor.size else { throw cursor.damaged("it has data after its trailer") }
        checksum = expected.checksum
        isAtEnd = true
        return nil
    }

    func rawBytes(at offset: Int, count: Int) throws(StorageError) -> [UInt8] {
        try cursor.bytes(at: offset, count: count)
    }

    mutating func close() {
        cursor.close()
    }
}

extension SnapshotPartReader: Sendable where Storage: Sendable {}
