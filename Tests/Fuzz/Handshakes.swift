import ConcordModel
import ConcordBytes
import ConcordDrivers
import ConcordRaft
import ConcordReplica

/// Fuzzes the peer port before authentication, with raw bytes or with frames that have valid checksums. A peer without
/// the secret must never be accepted, and splitting the input must not change the result. Input after a failure is
/// ignored.
func fuzz(_ input: [UInt8]) {
    var parts = InputBytes(input)
    let way = parts.byte()
    let role: PeerHello.Role = way & 1 == 0 ? .acceptor : .dialer
    let stream = way & 2 == 0 ? framed(&parts, role: role, echoes: way & 4 == 0) : parts.remaining()
    let whole = Conversation(role, [stream])
    let cut = Conversation(role, pieces(of: stream))
    precondition(whole.progress == cut.progress && whole.output == cut.output, "splitting changed the answer")
    if case .established = whole.progress { preconditionFailure("a peer without the secret was accepted") }
    checkHello(stream)
}

private struct Conversation {
    var progress = Handshake.Progress.needMore
    var output: [UInt8]

    init(_ role: PeerHello.Role, _ pieces: [[UInt8]]) {
        var answer = ByteQueue()
        var handshake = Handshake(
            role: role, identity: identity(1), secret: [UInt8]("secret".utf8),
            nonce: [UInt8](repeating: 7, count: PeerHello.nonceBytes), output: &answer)
        var queue = ByteQueue()
        for piece in pieces {
            queue.append(piece)
            guard case .needMore = progress else { break }
            progress = handshake.receive(&queue, output: &answer)
        }
        output = answer.take(answer.count)
    }
}

private func identity(_ id: UInt128) -> PeerIdentity {
    PeerIdentity(
        id: MemberID(id), name: "a", boot: 3, peerAddress: "127.0.0.1:7401", clientURL: "http://127.0.0.1:7400",
        featureLevel: ModelLimits.featureLevel, build: "1.0", clusterID: nil)
}

/// Builds frames with valid lengths and checksums. Each holds a valid hello, bytes of the input, or an echoed proof.
private func framed(_ parts: inout InputBytes, role: PeerHello.Role, echoes: Bool) -> [UInt8] {
    var queue = ByteQueue()
    for _ in 0..<6 where !parts.isEmpty {
        let kind = PeerFrame.Kind(rawValue: parts.byte() & 23) ?? .hello
        var payload = parts.piece()
        if kind == .hello, payload.count < 4 {
            let other: PeerHello.Role = role == .dialer ? .acceptor : .dialer
            let nonce = [UInt8](repeating: UInt8(payload.count), count: PeerHello.nonceBytes)
            payload = PeerHello(role: other, nonce: nonce, identity: identity(2)).encoded() + payload
        }
        if echoes, kind == .proof, payload.isEmpty { payload = ownProof(role, after: queue) }
        PeerFrame.append(kind, to: &queue) { $0.writeRaw(payload) }
    }
    return queue.take(queue.count)
}

/// Returns the proof that the member sends in response to `received`, or zeros if it sends none.
private func ownProof(_ role: PeerHello.Role, after received: ByteQueue) -> [UInt8] {
    var received = received
    var sent = ByteQueue()
    sent.append(Conversation(role, [received.take(received.count)]).output)
    while let frame = try? PeerFrame.first(in: sent, payloadBytesMax: 1 << 16) {
        if frame.kind == .proof { return Array(sent.storage[frame.payload]) }
        sent.consume(frame.byteCount)
    }
    return [UInt8](repeating: 0, count: 32)
}

/// Checks that a decoded hello survives a round trip. The bytes may differ, because a newer build may add fields.
private func checkHello(_ bytes: [UInt8]) {
    var queue = ByteQueue()
    queue.append(bytes)
    guard let frame = try? PeerFrame.first(in: queue, payloadBytesMax: 1 << 16) else { return }
    let payload = Array(bytes[frame.payload])
    guard frame.kind == .hello, let hello = try? PeerHello(decoding: payload) else { return }
    let again = try? PeerHello(decoding: hello.encoded())
    precondition(again == hello, "a hello changes when it is written")
}
