internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordReplica

/// A client connection and its buffers. At most one request is in flight at a time.
final class ClientConnection {
    enum Stage: Equatable {
        case open
        /// No more requests are read. The connection closes once the output is flushed.
        case closing
        /// The write side is shut down, and input is read and discarded for a short time. Closing a socket with unread
        /// input would reset the connection and could lose the last response (RFC 9112 §9.6).
        case lingering
    }

    let socket: StreamSocket
    let token: Token
    let host: RemoteHost?
    var parser = HTTPRequestParser(largeBody: EndpointLimits.largeBody)
    var input = ByteQueue()
    var output = ByteQueue()
    var stage = Stage.open
    /// The fixed deadline of a connection that was accepted beyond the limit; `nil` for a regular connection.
    var reserveDeadline: UInt64?
    var reserveReason = OverloadReason.connections
    /// The request submitted to the replica, and the information needed to encode its reply.
    var pending: (id: RequestID, reply: PendingReply)?
    /// Whether this connection counts towards the limit of concurrent backups.
    var holdsBackup = false
    /// The backup being streamed to the client.
    var backup: BackupTransfer?
    /// The active watches on this connection.
    var watches = WatchedStreams.none {
        didSet {
            progressMilliseconds = EndpointLimits.progressMilliseconds
            watches.forEach { progressMilliseconds = min(progressMilliseconds, $0.group.watched.progressMilliseconds) }
        }
    }
    /// The shortest interval that a watch asks for. It is stored because every connection is checked ten times a second.
    private(set) var progressMilliseconds = EndpointLimits.progressMilliseconds
    /// Whether the watches have ended. Their last lines may still be in `output`.
    var hasEndedWatches = false
    /// Whether the client has closed its sending side.
    var hasPeerClosed = false
    /// Whether the connection is queued for flushing (`isDirty`) or for parsing (`isRunnable`).
    var isDirty = false
    var isRunnable = false
    /// Whether the connection is in `WatchHub.ready`.
    var isReadyToWatch = false
    /// Whether parsing is paused because the output buffer is full.
    var isBackpressured = false
    /// Whether reading is paused until the TLS handshake has its turn.
    var isInHandshakeQueue = false
    var request = RequestRecord()
    var access = ConnectionAccess()
    /// The pending request while it waits for admission.
    var queuedRequest: Indirect<ReplicaRequest>?
    /// Whether the pending request counts towards the limits of admitted requests.
    var isAdmitted = false
    /// Under overload, pipelined requests stay in the kernel until the pending one is answered. One read and one send
    /// then serve them all.
    var isReadPaused = false
    /// This connection's share of `ClientConnections.buffered`.
    var accounted = BufferedBytes()
    /// Since when every flush has left output behind.
    var unreadSince: UInt64?

    private(set) var interest: Interest = .readable
    private let poller: Poller
    /// When the current phase began. The deadline is measured from this time.
    private var phaseStart: UInt64
    private var phase = HTTPParsePhase.idle
    private var bodyBytes: UInt64 = 0
    private(set) var lastSent: UInt64
    private var isBlocked = false
    /// The result of a read by an I/O thread, until `receive` returns it.
    private var receivedAhead: Int??

    init(_ socket: consuming StreamSocket, key: UInt64, poller: Poller, now: UInt64) throws(SystemError) {
        token = Token(.client, key: key)
        host = socket.remoteHost
        phaseStart = now
        lastSent = now
        self.poller = poller
        try poller.loop.watch(socket.number, token: token.rawValue, interest: .readable)
        self.socket = socket
    }

    var isInReserve: Bool { reserveDeadline != nil }

    /// The common name of the verified client certificate, if there is one.
    var certificateName: String? { socket.tls?.peer?.name }

    var isIdle: Bool {
        stage == .open && !hasRequestInFlight && output.isEmpty && input.isEmpty && parser.phase == .idle
    }

    /// Whether a request is in flight. Pipelined requests are not parsed until it completes.
    var hasRequestInFlight: Bool { pending != nil || backup != nil || !watches.isEmpty }

    /// - Returns: the number of bytes received, or `nil` on end of stream or error.
    func receive(scratch: borrowing ScratchBuffer, now: UInt64) -> Int? {
        if let result = receivedAhead.take() { return result }
        switch socket.receive(into: &input, scratch: scratch) {
        case .moved(let count):
            bodyBytes += UInt64(count)
            if stage == .lingering { input.consume(input.count) }
            return count
        case .blocked: return 0
        case .ended, .failed: return nil
        }
    }

    /// Whether `ClientConnections.handle` would read from the socket at once.
    var mayReceiveAhead: Bool { interest == .readable && !isRunnable && !isReadPaused && !socket.isHandshaking }

    func receiveAhead(scratch: borrowing ScratchBuffer, now: UInt64) {
        receivedAhead = .some(receive(scratch: scratch, now: now))
    }

    /// Sends buffered output until the socket would block.
    /// - Returns: false if the connection has failed.
    func flush(now: UInt64) -> Bool {
        isBlocked = false
        while !output.isEmpty && !isBlocked {
            switch socket.send(from: &output) {
            case .moved(let count):
                lastSent = now
                backup?.sentBytes += UInt64(count)
            case .blocked, .ended: isBlocked = true
            case .failed: return false
            }
        }
        return true
    }

    /// Registers with epoll for exactly the events that the connection can handle now.
    /// - Returns: false if the registration fails.
    func updateInterest() -> Bool {
        var wanted: Interest = isBlocked ? .writable : []
        // While parsing is paused, reading stops once the input buffer reaches its limit.
        let keepsUp = !hasRequestInFlight && !isRunnable && !isBackpressured
        let takesMore = keepsUp || input.count < ServerLimits.inputBytesMax && !isReadPaused
        if !hasPeerClosed, !isInHandshakeQueue, stage != .closing, takesMore, output.count < ServerLimits.outputBytesMax
        {
            wanted.insert(.readable)
        }
        if wanted == interest { return true }
        do throws(SystemError) {
            try poller.loop.change(socket.number, token: token.rawValue, interest: wanted)
        } catch {
            return false
        }
        interest = wanted
        return true
    }

    /// Frees empty buffers, because a watch may be idle for hours.
    func releaseBuffers() {
        if output.isEmpty { output = ByteQueue() }
        if input.isEmpty { input = ByteQueue() }
    }

    // MARK: Timeouts

    /// Records the parser's phase. Each phase of each request has its own timeout.
    func updatePhase(now: UInt64, isNewRequest: Bool = false) {
        let current: HTTPParsePhase = parser.phase == .idle && !input.isEmpty ? .readingHead : parser.phase
        if current != phase || isNewRequest {
            phase = current
            phaseStart = now
            bodyBytes = 0
        }
    }

    func startLingering(now: UInt64) {
        stage = .lingering
        phaseStart = now
        socket.shutdownWrite()
    }

    /// The time at which the connection times out unless the client makes progress.
    var deadline: UInt64 {
        if stage == .lingering { return phaseStart + 1000 }
        if let reserveDeadline { return reserveDeadline }
        if socket.isHandshaking { return phaseStart + ServerLimits.clientHandshakeMilliseconds }
        if !output.isEmpty { return min(lastSent + ServerLimits.sendMilliseconds, backup?.deadline ?? .max) }
        if hasRequestInFlight { return .max }
        switch phase {
        case .idle: return phaseStart + ServerLimits.idleMilliseconds
        case .readingHead: return phaseStart + ServerLimits.headMilliseconds
        case .readingBody:
            return phaseStart + ServerLimits.bodyMilliseconds
                + bodyBytes * 1000 / ServerLimits.bodyBytesPerSecondMin
        case .finished: return phaseStart + ServerLimits.headMilliseconds
        }
    }

    /// Whether a request has been partially received.
    var isMidRequest: Bool { phase == .readingHead || phase == .readingBody }
}
