internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordLinux

/// The protocol that a caller's connection speaks.
protocol CallerSession: AnyObject {
    /// For how long the caller may stay silent while none of its requests is being served.
    var patienceMilliseconds: UInt64 { get }
    /// Takes the next request from the connection's input.
    /// - Returns: false if that needs more input.
    func serveNext() -> Bool
}

/// The socket and the buffers of a local caller. It has one request at a time, and starts none while output is unsent.
final class CallerConnection {
    var input = ByteQueue(keeping: 512)
    var session: (any CallerSession)?
    /// Runs when output that had to wait is gone, because it has been sent or the connection has failed.
    var onDrained: (() -> Void)?
    /// Runs once, at the end of the present request.
    var onRequestEnd: (() -> Void)?
    /// Runs once, when the present request has ended or will never be complete.
    var onUploadEnd: (() -> Void)?
    /// The caller's input waits in the kernel, and its silence does not count.
    var isReadPaused = false {
        didSet {
            guard isReadPaused != oldValue else { return }
            activeAt = events.now
            updateInterest()
        }
    }
    /// Runs once the socket is closed and the last request has ended.
    var onEnd: (() -> Void)?
    /// When the caller last sent or took something.
    private(set) var activeAt: UInt64
    private let events: AgentEvents
    private var socket: StreamSocket?
    private var token: UInt64 = 0
    private var interest = Interest.readable
    /// The pieces are not copied, so callers that get the same answer share its memory.
    private var output: [[UInt8]] = []
    private var sentCount = 0
    private var sendDeadline = UInt64.max
    private var isServing = false
    private var isAdvancing = false
    private var isClosing = false
    private var hasInputEnded = false

    init(_ socket: consuming StreamSocket, _ events: AgentEvents) throws(SystemError) {
        let number = socket.number
        self.socket = consume socket
        self.events = events
        activeAt = events.now
        token = try events.watch(number, for: .readable) { [self] in handle($0) }
    }

    var isOpen: Bool { socket != nil }
    var hasOutput: Bool { !output.isEmpty }
    var isIdle: Bool { !isServing && !hasOutput }

    /// Whether the caller still listens. As at a member, one that stops sending while it waits counts as gone.
    var isThere: Bool { isOpen && !hasInputEnded }

    /// When the connection ends unless the caller makes progress.
    var deadline: UInt64 {
        hasOutput ? sendDeadline : isServing || isReadPaused ? .max : activeAt + (session?.patienceMilliseconds ?? 0)
    }

    /// Whether the caller has sent nothing for a while, although it could have.
    func hasStalled(now: UInt64) -> Bool { !isReadPaused && activeAt + AgentLimits.stallMilliseconds <= now }

    func beginRequest() { isServing = true }

    /// - Parameter keepAlive: false closes the connection once its output is sent.
    func endRequest(keepAlive: Bool) {
        isServing = false
        isClosing = !keepAlive
        activeAt = events.now
        onRequestEnd.take()?()
        onUploadEnd.take()?()
        advance()
    }

    func send(_ bytes: [UInt8]) {
        guard isOpen, !bytes.isEmpty else { return }
        output.append(bytes)
        guard output.count == 1 else { return }
        sendDeadline = .max
        flush()
        updateInterest()
    }

    func close() {
        closeSocket()
        onDrained?()
        advance()
    }

    // MARK: Events

    private func handle(_ event: ReadyDescriptor) {
        if event.isClosed, !interest.contains(.readable) { return close() }
        if event.isWritable, hasOutput {
            flush()
            if !hasOutput { onDrained?() }
        }
        if event.isReadable, let result = socket?.receive(into: &input, scratch: events.scratch) {
            switch result {
            case .moved: activeAt = events.now
            case .blocked: break
            case .ended: hasInputEnded = true
            case .failed: return close()
            }
        }
        advance()
    }

    private func advance() {
        guard !exchange(&isAdvancing, with: true) else { return }
        while isOpen, isIdle, !isClosing, session?.serveNext() == true {}
        isAdvancing = false
        if isIdle, isClosing || hasInputEnded { closeSocket() }
        guard !isOpen, !isServing else { return updateInterest() }
        session = nil
        onUploadEnd.take()?()
        onEnd.take()?()
    }

    private func flush() {
        while let piece = output.first, let result = socket?.send(piece, from: sentCount) {
            switch result {
            case .moved(let count):
                sentCount += count
                guard sentCount == piece.count else { continue }
                output.removeFirst()
                sentCount = 0
                sendDeadline = .max
            case .blocked, .ended:
                activeAt = events.now
                sendDeadline = min(
                    sendDeadline, activeAt + AgentLimits.transferMilliseconds + UInt64(piece.count / 1000))
                return
            case .failed: return closeSocket()
            }
        }
    }

    private func updateInterest() {
        let reads = !hasInputEnded && !isReadPaused && input.count < AgentLimits.inputBytesMax
        let wanted = Interest(reads: reads, writes: hasOutput)
        guard wanted != interest, let number = socket?.number else { return }
        interest = wanted
        events.change(number, token: token, to: wanted)
    }

    private func closeSocket() {
        guard let number = socket?.number else { return }
        events.forget(number, token: token)
        socket = nil
        output = []
    }
}
