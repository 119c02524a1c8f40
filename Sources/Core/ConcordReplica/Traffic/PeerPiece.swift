package import ConcordBytes

/// A part of an encoded message. See docs/formats.md, "Peer frames".
package struct PeerPiece: Equatable, Sendable {

    package let lane: PeerLane
    package let isLast: Bool
    package let bytes: ArraySlice<UInt8>
}

extension PeerPiece {
    package func encode(into writer: inout ByteWriter) {
        writer.write(lane.rawValue)
        writer.write(UInt8(isLast ? 1 : 0))
        writer.bytes.append(contentsOf: bytes)
    }

    package init(decoding payload: ArraySlice<UInt8>) throws(ByteError) {
        let start = payload.startIndex
        guard payload.count > 2, let lane = PeerLane(rawValue: payload[start]), payload[start + 1] <= 1 else {
            throw .invalid
        }
        self.init(lane: lane, isLast: payload[start + 1] == 1, bytes: payload.dropFirst(2))
    }
}

/// Joins the pieces that arrive on one connection.
package struct PeerInbox: Sendable {
    private let messageBytesMax: Int
    private var unfinished: [PeerLane: [UInt8]] = [:]

    package init(messageBytesMax: Int) { self.messageBytesMax = messageBytesMax }

    package var isEmpty: Bool { unfinished.isEmpty }

    /// - Returns: the message that the piece completes.
    package mutating func append(_ piece: PeerPiece) throws(ByteError) -> PeerMessage? {
        var bytes = unfinished.removeValue(forKey: piece.lane) ?? []
        guard bytes.count + piece.bytes.count <= messageBytesMax else { throw .invalid }
        bytes += piece.bytes
        guard piece.isLast else {
            unfinished[piece.lane] = bytes
            return nil
        }
        var reader = ByteReader(bytes)
        let message = try PeerMessage(decoding: &reader)
        try reader.finish()
        return message
    }
}
