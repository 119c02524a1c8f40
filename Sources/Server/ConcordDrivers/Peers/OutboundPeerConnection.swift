internal import ConcordBytes
internal import ConcordLinux
internal import ConcordReplica

/// A connection dialled by this member. After the handshake, this member only sends on it.
final class OutboundPeerConnection {
    enum Phase: Equatable {
        case connecting
        case handshaking
        case established(PeerIdentity)
    }

    private(set) var socket: StreamSocket
    let token: Token
    private(set) var phase = Phase.connecting
    /// The deadline for connecting, and then for the handshake.
    private(set) var deadline: UInt64
    private(set) var establishedAt: UInt64 = 0
    var seeksRelatives = false
    private let dialledAt: UInt64
    private var handshake: Handshake?
    private var input = ByteQueue()
    /// The frames that are next. While the link keeps up, messages come here without passing through `outbox`.
    private var output = ByteQueue(keeping: ServerLimits.peerBufferBytesKept)
    private(set) var outbox = PeerOutbox()
    private var window = SendWindow()
    /// The socket's limit of unsent bytes; 0 until it is set.
    private var socketWindowBytes = 0
    /// When to look again whether enough is acknowledged, for which the kernel has no event.
    private(set) var nextFlush = UInt64.max
    private var refilledAt: UInt64 = 0
    /// Until when the link counts as full but moving, and whether the socket is tuned for that.
    private var loadedUntil: UInt64 = 0
    private var isLoaded = false
    private var interest: Interest = .writable
    private let poller: Poller
    private let credentials: PeerCredentials

    init(
        to address: SocketAddress, key: UInt64, poller: Poller, credentials: PeerCredentials,
        timeoutMilliseconds: UInt64,
        now: UInt64
    ) throws(SystemError) {
        let socket = try StreamSocket.connect(to: address)
        token = Token(.outbound, key: key)
        dialledAt = now
        deadline = now + timeoutMilliseconds
        try poller.loop.watch(socket.number, token: token.rawValue, interest: .writable)
        self.socket = socket
        self.poller = poller
        self.credentials = credentials
    }

    var ancestorsMet: [String] { handshake?.ancestorsMet ?? [] }

    var identity: PeerIdentity? {
        if case .established(let identity) = phase { return identity }
        return nil
    }

    /// Limits a pending connect to at most `milliseconds` from now.
    func shortenConnectTimeout(_ milliseconds: UInt64, now: UInt64) {
        if phase == .connecting { deadline = min(deadline, now + milliseconds) }
    }

    /// - Returns: the reason to disconnect, or `nil` if the connection stays open.
    func handle(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer, now: UInt64) -> PeerDisconnectReason? {
        switch phase {
        case .connecting:
            if let error = socket.connectionResult() {
                return PeerDisconnectReason(connecting: error)
            }
            do throws(SystemError) {
                try PeerSockets.tune(socket)
            } catch {
                return .failed(error)
            }
            if let tls = credentials.tls, (try? socket.startTLS(tls.source.current, host: nil)) == nil {
                return .closed
            }
            phase = .handshaking
            deadline = now + ServerLimits.handshakeMilliseconds
            let nonce = SystemRandom.bytes(count: PeerHello.nonceBytes)
            handshake = credentials.handshake(as: .dialer, nonce: nonce, output: &output)
            handshake?.seeksRelatives = seeksRelatives
            return flush(now: now)
        case .handshaking:
            return continueHandshake(scratch: scratch, now: now) ?? flush(now: now)
        case .established:
            if event.isReadable {
                // Peers never send on this connection, so this is either a close or a protocol violation.
                switch socket.receive(into: &input, scratch: scratch) {
                case .blocked: break
                case .moved, .ended, .failed: return .closed
                }
            }
            return event.isWritable ? flush(now: now) : nil
        }
    }

    private func continueHandshake(scratch: borrowing ScratchBuffer, now: UInt64) -> PeerDisconnectReason? {
        guard var machine = handshake else { return .closed }
        let received = socket.receive(into: &input, scratch: scratch)
        let progress = machine.receive(&input, output: &output)
        handshake = machine
        if let failure = credentials.tls?.failure(of: socket.tls, claiming: machine.claimedIdentity) {
            return .handshake(failure)
        }
        switch progress {
        case .failed(let failure):
            // Make one attempt to send the refusal frame.
            _ = flush(now: now)
            return .handshake(failure)
        case .established(let identity):
            guard input.isEmpty else { return .handshake(.malformed) }
            do throws(SystemError) {
                try PeerSockets.tune(socket, handshakeMilliseconds: now - dialledAt)
            } catch {
                return .failed(error)
            }
            phase = .established(identity)
            deadline = .max
            establishedAt = now
            handshake = nil
        case .needMore:
            switch received {
            case .moved, .blocked: break
            case .ended, .failed: return .closed
            }
        }
        return nil
    }

    /// - Returns: `.overflow` if the send queue is full, in which case the message is dropped.
    func queue(_ message: PeerMessage) -> PeerDisconnectReason? {
        guard output.count + outbox.bytes < ServerLimits.peerQueueBytesMax else { return .overflow }
        if outbox.isIdle, output.count + message.estimatedBytes <= window.bytes {
            PeerFrame.append(.message, to: &output) { message.encode(into: &$0) }
        } else {
            outbox.append(message)
        }
        return nil
    }

    /// Moves about half a window from the outbox to the output.
    private func refill() {
        let turnBytes = window.bytes / 2
        while output.count < turnBytes, let part = outbox.next(turnBytes: turnBytes) {
            switch part {
            case .whole(let message): PeerFrame.append(.message, to: &output) { message.encode(into: &$0) }
            case .piece(let piece): PeerFrame.append(.piece, to: &output) { piece.encode(into: &$0) }
            }
        }
    }

    /// Sends what waits, and registers for writability if the socket would block.
    func flush(now: UInt64) -> PeerDisconnectReason? {
        let wasFull = exchange(&nextFlush, with: .max) != .max || interest != .readable
        var blocked = false
        while !blocked, !socket.isHandshaking {
            if output.isEmpty, !outbox.isIdle {
                let queue = socket.sendQueue
                // Whatever its limit, the kernel would still fill its last buffer of 64 KiB.
                blocked = queue.unsentBytes >= window.bytes
                if blocked { break }
                guard queue.bytes < window.unacknowledgedMax(roundTripMicroseconds: queue.roundTripMicroseconds) else {
                    nextFlush =
                        now + min(1 + (now - min(now, refilledAt)) / 2, ServerLimits.acknowledgementPollMillisecondsMax)
                    break
                }
                refill()
                refilledAt = now
                if wasFull { loadedUntil = now + ServerLimits.unacknowledgedMilliseconds.lowerBound }
            }
            if output.isEmpty { break }
            switch socket.send(from: &output) {
            case .moved(let count): window.record(sent: count, now: now)
            case .blocked, .ended: blocked = true
            case .failed: return .closed
            }
            if window.bytes != exchange(&socketWindowBytes, with: window.bytes) {
                // Where the kernel lacks this option, heartbeats wait behind its buffer.
                try? socket.limitUnsentBytes(to: window.bytes)
            }
        }
        if exchange(&isLoaded, with: now < loadedUntil) != isLoaded {
            try? PeerSockets.tune(socket, handshakeMilliseconds: establishedAt - dialledAt, isLoaded: isLoaded)
        }
        let wanted = Interest(reads: true, writes: blocked)
        if wanted != interest {
            do throws(SystemError) {
                try poller.loop.change(socket.number, token: token.rawValue, interest: wanted)
            } catch {
                return .failed(error)
            }
            interest = wanted
        }
        return nil
    }
}

enum PeerSockets {
    /// Sets TCP keepalive so that a connection to a dead machine fails within seconds, and can be re-established as
    /// soon as the machine is back.
    /// - Parameter handshakeMilliseconds: what three or four round trips took. A slow link needs several of them to
    ///   repeat a lost packet, and a large message would have to start again on a new connection.
    /// - Parameter isLoaded: whether the link is full, and still takes data. It may then lose packets for seconds on end,
    ///   which the kernel's timeout does not tell from silence.
    static func tune(_ socket: borrowing StreamSocket, handshakeMilliseconds: UInt64 = 0, isLoaded: Bool = false)
        throws(SystemError)
    {
        let range = ServerLimits.unacknowledgedMilliseconds
        let timeout = isLoaded ? range.upperBound : min(range.lowerBound + 4 * handshakeMilliseconds, range.upperBound)
        try socket.setKeepAlive(
            idleSeconds: 2, intervalSeconds: 1, probesMax: 3, userTimeoutMilliseconds: Int32(timeout))
    }
}
