internal import ConcordBytes
internal import ConcordLinux
internal import ConcordModel

/// One probe in flight, with its connection.
final class ProbeAttempt {
    enum Stage {
        case resolving
        case connecting
        case handshaking
        case exchanging
        /// The result is out, and the target may finish its response. A reset would put an error into its log.
        case draining
    }

    let id: ProbeID
    let probe: Probe
    let token: UInt64
    /// Such a probe may use a spare socket. Its socket is edge-triggered, and watched for everything from the start.
    let isPlainHTTP: Bool
    var stage = Stage.resolving
    var socket: StreamSocket?
    /// What epoll watches the socket for, or `nil` if it does not know the socket.
    var interest: Interest?
    /// The allowed addresses that have not been tried.
    var addresses: ArraySlice<SocketAddress> = []
    /// The result if no further address accepts the connection.
    private(set) var connectFailure: ProbeResult?
    private var exchange: ProbeExchange?
    private var readsCount = 0
    /// Whether the last read got bytes, so that more or their end may be waiting.
    private(set) var mayReadMore = false
    private var isIPv6 = false

    let startedAt: UInt64
    /// The loop's total of stalled time when the probe started.
    let stalledBefore: UInt64
    /// The time that the probe has waited for a lookup thread or for its turn at a handshake.
    var queuedMilliseconds: UInt64 = 0
    /// When the probe joined the queue of handshakes, while it is there.
    var queuedAt: UInt64?
    var drainsUntil: UInt64 = 0
    /// When to give up on the address that is being connected, in favour of the next one.
    var nextAddressAt = UInt64.max
    /// The redirects that have led to this attempt.
    var redirectsCount = 0

    init(id: ProbeID, _ probe: Probe, token: UInt64, now: UInt64, stalledBefore: UInt64) {
        self.id = id
        self.probe = probe
        self.token = token
        isPlainHTTP = if case .http = probe.kind { probe.tls == nil } else { false }
        startedAt = now
        self.stalledBefore = stalledBefore
    }

    var location: Probe.Location? { exchange?.location }

    private static let allEdges: Interest = [.readable, .writable, .edges]

    var wantedInterest: Interest {
        if isPlainHTTP { return ProbeAttempt.allEdges }
        if stage == .connecting { return .writable }
        return stage == .exchanging && exchange?.output.isEmpty == false ? [.readable, .writable] : .readable
    }

    var timeoutResult: ProbeResult {
        switch stage {
        case .resolving: .unreachable("the name did not resolve in time")
        case .connecting: .unreachable("the connection timed out")
        case .handshaking: .failed("the TLS handshake timed out")
        case .exchanging, .draining: .failed("connected, but no answer came in time")
        }
    }

    // MARK: Connecting

    /// Starts to connect to the next address that does not fail at once. Returns false if there is none.
    func connectToNextAddress(spares: inout SpareSockets) -> Bool {
        stage = .connecting
        socket = nil
        interest = nil
        while let address = addresses.popFirst() {
            isIPv6 = address.isIPv6
            if isPlainHTTP, let spare = spares.connect(to: address) {
                socket = consume spare
                interest = ProbeAttempt.allEdges
                return true
            }
            do throws(SystemError) {
                socket = try StreamSocket.connect(to: address, writesOnce: isPlainHTTP)
                return true
            } catch {
                // A machine without IPv6 fails as if it had no free port. That must not hide the other addresses.
                let hasOthers = connectFailure != nil || !addresses.isEmpty
                if !(address.isIPv6 && error.isAddressUnavailable && hasOthers) { noteConnectFailure(error) }
            }
        }
        return false
    }

    /// Of several addresses, a local error outweighs a refusal, and a refusal outweighs a missing route.
    func noteConnectFailure(_ error: SystemError) {
        if error.isLocalShortage || connectFailure == .void {
            connectFailure = .void
        } else if error.isConnectionRefused || error.isConnectionReset || error.isBrokenPipe {
            guard !probe.acceptsRefusal else {
                return connectFailure = .answered(.passing, reason: "the machine answers")
            }
            connectFailure = .failed(error.isConnectionRefused ? "the connection was refused" : ProbeAttempt.reset)
        } else if connectFailure == nil {
            connectFailure = .unreachable(
                error.isTimeout ? "the connection timed out" : "there is no route to the host")
        }
    }

    private static let reset = "the connection was reset"

    /// Returns whether the connection is established, after an event. A plain HTTP probe finds out by sending its request,
    /// which also exposes an event that is left from the socket's last connection.
    func isConnected() throws(SystemError) -> Bool {
        guard isPlainHTTP else {
            if let error = socket?.connectionResult() { throw error }
            return true
        }
        if exchange == nil { exchange = ProbeExchange(probe) }
        let sent = sendOutput()
        if case .failed(let code) = sent { throw SystemError(code: code, operation: "connect") }
        return sent != .blocked
    }

    /// Handles an established connection. This and the following steps return the result once it is known.
    func begin() -> ProbeResult? {
        // Plain HTTP saves this system call: it would read its own request, so it asks only if an answer is not HTTP.
        if !isPlainHTTP, isConnectedToItself { return .void }
        guard probe.tls != nil else { return sendRequest() }
        stage = .handshaking
        return nil
    }

    /// This happens if the kernel gives the socket the port of a local target that is down.
    private var isConnectedToItself: Bool { probe.port >= 1024 && (try? socket?.localPort()) == probe.port }

    // MARK: Talking

    /// Takes one step of the TLS handshake, which may cost a millisecond.
    func continueHandshake(_ context: TLSContext, scratch: borrowing ScratchBuffer) -> ProbeResult? {
        if socket?.tls != nil { return receive(scratch: scratch) }
        var options = TLSSession.ClientOptions()
        options.verifies = probe.tls?.verifies ?? true
        if case .grpc = probe.kind { options.offersOnlyHTTP2 = true }
        do throws(SystemError) {
            try socket?.startTLS(context, host: probe.tls?.serverName ?? probe.host, options: options)
            return nil
        } catch {
            return failure(error)
        }
    }

    private func sendRequest() -> ProbeResult? {
        stage = .exchanging
        if probe.kind == .tcp { return .answered(.passing, reason: "the connection was accepted") }
        if exchange == nil { exchange = ProbeExchange(probe) }
        return exchange == nil ? .void : send()
    }

    private func sendOutput() -> SocketIOResult? {
        guard exchange?.output.isEmpty == false, var output = exchange?.output else { return nil }
        exchange?.output = ByteQueue()
        defer { exchange?.output = output }
        return socket?.send(from: &output)
    }

    func send() -> ProbeResult? {
        // A target that has closed the connection may have answered first, so the next read decides.
        guard case .failed(let code) = sendOutput() else { return nil }
        exchange?.output = ByteQueue()
        return SystemError(code: code, operation: "send").isLocalShortage ? .void : nil
    }

    func receive(scratch: borrowing ScratchBuffer) -> ProbeResult? {
        readsCount += 1
        mayReadMore = false
        guard isPlainHTTP || readsCount <= ProbeLimits.readsMax else { return .failed("the answer does not end") }
        var input = ByteQueue()
        switch socket?.receive(into: &input, scratch: scratch, atMost: exchange?.remainingBytes ?? .max) {
        case .ended, nil: return exchange?.resultAtEnd ?? .failed("the connection was closed during the TLS handshake")
        case .failed(let code):
            guard input.isEmpty else { break }
            return (socket?.error(code, in: "receive")).map(failure) ?? .void
        case .moved: mayReadMore = true
        case .blocked: break
        }
        if stage == .draining {
            exchange?.skip(input.count)
            return exchange?.remainingBytes == 0 ? ProbeExchange.endless : nil
        }
        if stage == .handshaking, socket?.isHandshaking == false, let result = sendRequest() { return result }
        if !input.isEmpty, let result = exchange?.receive(input.storage) {
            if case .unanswered = result, isPlainHTTP, isConnectedToItself { return .void }
            return result
        }
        // A TLS session may have ended behind the bytes of this read, with no further event to come.
        return socket?.tls?.stage == .ended ? exchange?.resultAtEnd : send()
    }

    /// The texts of TLS failures are OpenSSL's own, and quote nothing that the target sent.
    private func failure(_ error: SystemError) -> ProbeResult {
        if error.isLocalShortage { return .void }
        return .failed(error.code == 0 ? "TLS failed: \(error.text)" : ProbeAttempt.reset)
    }

    /// Whether the target may still be sending a response that has been judged.
    var mayDrain: Bool {
        guard case .http = probe.kind else { return false }
        return stage == .exchanging && exchange?.remainingBytes != 0
    }

    /// Ends the connection in order, and then resets it. A Linux target reads a plain end of file, and neither side
    /// keeps the connection in TIME_WAIT, where a thousand probes a second would use up the ephemeral ports.
    func close(spares: inout SpareSockets) {
        if isPlainHTTP, stage == .draining { spares.keep(&socket, isIPv6: isIPv6) }
        if stage != .connecting, stage != .draining { socket?.shutdownWrite() }
        socket?.resetOnClose()
        socket = nil
    }
}
