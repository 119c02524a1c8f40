internal import ConcordBytes
internal import ConcordLinux
internal import ConcordReplica

/// A connection dialled by a peer. After the handshake, this member only receives on it.
final class InboundPeerConnection {
    enum Event {
        case connected(PeerIdentity)
        case message(from: PeerIdentity, PeerMessage)
        /// The latest bytes are a part of a message.
        case sending(PeerIdentity)
    }

    enum DisconnectReason: Equatable {
        case closed
        case timeout
        case handshake(HandshakeFailure)
        /// The peer sent an invalid message after the handshake.
        case malformed
    }

    let socket: StreamSocket
    let token: Token
    let deadline: UInt64
    private(set) var identity: PeerIdentity?
    /// When the peer last sent anything.
    var heardAt: UInt64 = 0
    private let tls: ServerTLS.Port?
    private var handshake: Handshake
    private var input = ByteQueue(keeping: ServerLimits.peerBufferBytesKept)
    private var inbox = PeerInbox(messageBytesMax: ServerLimits.peerFrameBytesMax)
    private var output = ByteQueue()

    init(
        _ socket: consuming StreamSocket, key: UInt64, poller: Poller, credentials: PeerCredentials, now: UInt64
    ) throws(SystemError) {
        token = Token(.inbound, key: key)
        deadline = now + ServerLimits.handshakeMilliseconds
        let nonce = SystemRandom.bytes(count: PeerHello.nonceBytes)
        handshake = credentials.handshake(as: .acceptor, nonce: nonce, output: &output)
        try PeerSockets.tune(socket)
        try poller.loop.watch(socket.number, token: token.rawValue, interest: .readable)
        tls = credentials.tls
        socket.tls = tls.map { TLSSession(accepting: $0.source.current, allowsPlaintext: !$0.isRequired) }
        self.socket = socket
    }

    func refuseAsSecondRun() { handshake.isSecondRun = true }

    var ancestorsMet: [String] { handshake.ancestorsMet }
    var isProven: Bool { identity != nil }
    var claimedIdentity: PeerIdentity? { handshake.claimedIdentity }
    /// Whether a valid hello, of TLS or of the peer protocol, has arrived.
    var hasGreeted: Bool { claimedIdentity != nil || socket.tls?.hasSentHello == true }

    /// Reads and processes up to `ServerLimits.receiveBytesPerTurn` bytes.
    /// - Returns: the reason to disconnect, or `nil` if the connection stays open.
    func receive(scratch: borrowing ScratchBuffer, into events: inout [Event]) -> DisconnectReason? {
        let encryptedBefore = socket.tls?.receivedBytes
        let eventsBefore = events.count
        var taken = 0
        if let end = read(scratch: scratch, into: &events, taken: &taken) { return end }
        guard let identity else { return nil }
        // With TLS, the bytes may not even have completed a record.
        let isInPart =
            events.count > eventsBefore
            ? !input.isEmpty || !inbox.isEmpty : taken > 0 || socket.tls?.receivedBytes != encryptedBefore
        if isInPart { events.append(.sending(identity)) }
        return nil
    }

    private func read(scratch: borrowing ScratchBuffer, into events: inout [Event], taken: inout Int)
        -> DisconnectReason?
    {
        while taken < ServerLimits.receiveBytesPerTurn {
            let result = socket.receive(into: &input, scratch: scratch)
            if let end = process(into: &events) { return end }
            switch result {
            case .moved(let count):
                taken += count
                // A short read means that the socket is drained, so skip the extra system call.
                if count < scratch.count { return nil }
            case .blocked: return nil
            case .ended, .failed: return .closed
            }
        }
        return nil
    }

    private func process(into events: inout [Event]) -> DisconnectReason? {
        if identity == nil {
            let progress = handshake.receive(&input, output: &output)
            if let failure = tls?.failure(of: socket.tls, claiming: claimedIdentity) { return .handshake(failure) }
            // The handshake is small enough to fit in the send buffer of a new connection.
            while !output.isEmpty {
                guard case .moved = socket.send(from: &output) else { return .closed }
            }
            switch progress {
            case .needMore: return nil
            case .failed(let failure): return .handshake(failure)
            case .established(let peer):
                identity = peer
                events.append(.connected(peer))
            }
        }
        guard let peer = identity else { return nil }
        do throws(MessageFailure) {
            while let message = try nextMessage() {
                events.append(.message(from: peer, message))
            }
            return nil
        } catch {
            return .malformed
        }
    }

    private struct MessageFailure: Error {}

    private func nextMessage() throws(MessageFailure) -> PeerMessage? {
        do {
            while let frame = try PeerFrame.first(in: input, payloadBytesMax: ServerLimits.peerFrameBytesMax) {
                let message = try decode(frame)
                input.consume(frame.byteCount)
                if let message { return message }
            }
            return nil
        } catch {
            throw MessageFailure()
        }
    }

    /// This is a separate function so that the reader releases the queue's storage before the queue is next modified,
    /// which avoids a copy.
    private func decode(_ frame: PeerFrame) throws(ByteError) -> PeerMessage? {
        if frame.kind == .piece { return try inbox.append(PeerPiece(decoding: input.storage[frame.payload])) }
        guard frame.kind == .message else { throw .invalid }
        var reader = ByteReader(input.storage, in: frame.payload)
        let message = try PeerMessage(decoding: &reader)
        try reader.finish()
        return message
    }
}
