import ConcordBytes
import ConcordReplica

/// Fuzzes the payload of a peer frame. Any accepted input must re-encode to the same bytes.
func fuzz(_ input: [UInt8]) {
    join(piecesOf: input)
    var reader = ByteReader(input)
    guard let message = try? PeerMessage(decoding: &reader) else { return }
    var writer = ByteWriter()
    message.encode(into: &writer)
    precondition(writer.bytes == input, "two encodings of one message are accepted")
}

/// Takes the input for the payloads of several pieces, each after its length.
private func join(piecesOf input: [UInt8]) {
    var inbox = PeerInbox(messageBytesMax: 1000)
    var rest = input[...]
    while let length = rest.popFirst().map(Int.init), let piece = try? PeerPiece(decoding: rest.prefix(length)) {
        var writer = ByteWriter()
        piece.encode(into: &writer)
        precondition(writer.bytes[...] == rest.prefix(length), "two encodings of one piece are accepted")
        _ = try? inbox.append(piece)
        rest = rest.dropFirst(length)
    }
}
