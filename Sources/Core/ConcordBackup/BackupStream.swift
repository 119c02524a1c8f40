package import ConcordReplica
import ConcordState
import ConcordStorage

/// Streams a backup from a copy of the state. Only that copy and one encoded part are in memory at a time.
package struct BackupStream: Sendable {
    private var encoder: SnapshotEncoder
    private var image: StateImageWriter
    private var isBegun = false
    private var isEnded = false

    package init(_ source: BackupSource) {
        encoder = SnapshotEncoder(source.header)
        image = StateImageWriter(source.state.withoutHistory)
    }

    /// Returns the next part and whether it is the last, or `nil` after the end.
    package mutating func next() -> (bytes: [UInt8], isLast: Bool)? {
        if isEnded { return nil }
        if !isBegun {
            isBegun = true
            return (encoder.head, false)
        }
        if let piece = image.next(bytes: BackupLimits.pieceBytes) { return (encoder.encode(piece), false) }
        isEnded = true
        return (encoder.trailer.bytes, true)
    }
}
