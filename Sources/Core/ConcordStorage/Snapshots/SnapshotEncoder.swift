/// Encodes a snapshot file part by part, for writing to disk or streaming as a backup.
package struct SnapshotEncoder: Sendable {
    /// The encoded header, which starts the file.
    package let head: [UInt8]
    /// The checksum of the last part encoded.
    private var checksum: UInt32
    private var content = SnapshotFormat.Content()

    package init(_ header: SnapshotHeader) {
        (head, checksum) = SnapshotFormat.encode(header)
    }

    /// - Parameter piece: 1 to `StorageLimits.snapshotPieceBytesMax` bytes.
    package mutating func encode(_ piece: consuming [UInt8]) -> [UInt8] {
        let count = piece.count
        precondition(1...StorageLimits.snapshotPieceBytesMax ~= count, "a snapshot piece is empty or too large")
        content.count(count)
        checksum = SnapshotFormat.encodePiece(&piece, after: checksum)
        return piece
    }

    /// The trailer that ends the file after the pieces encoded so far.
    package var trailer: (bytes: [UInt8], checksum: UInt32) {
        SnapshotFormat.encodeTrailer(content, after: checksum)
    }
}
