internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

/// What carries a request to a member: a connection, or a stream of a multiplexed one.
protocol MemberWire: AnyObject {
    var state: MemberWireState { get }
    var input: ByteQueue { get set }
    /// Runs when the state has changed or input has come, and never within a call of the wire.
    var onChange: (() -> Void)? { get set }
    /// While this is false, the input grows only by a bounded amount.
    var isReading: Bool { get set }
    func send(_ request: [UInt8])
    func close()
}

enum MemberWireState: Equatable {
    case connecting
    case open
    /// The member has finished sending.
    case ended
    /// The member has not looked at the request, and wants it on a connection of its own.
    case refused
    case failed(String)
}

/// A connection to a member, with or without TLS.
final class MemberSocket: MemberWire {
    let member: MemberURL
    let tls: TLSContext?
    private(set) var state = MemberWireState.connecting
    var input = ByteQueue(keeping: 4096)
    var output = ByteQueue(keeping: 4096)
    var onChange: (() -> Void)?
    var isReading = true { didSet { updateInterest() } }
    private let events: AgentEvents
    private var socket: StreamSocket?
    private var token: UInt64 = 0
    private var interest = Interest.writable
    private var untried: ArraySlice<SocketAddress> = []
    /// Runs when an address has given no connection, with the number of such addresses so far.
    var onFailedAddress: ((Int) -> Void)?
    private var failedCount = 0
    /// Set while the system connects to an address that is not the last.
    private var impatience: AgentEvents.TimerID?

    init(to member: MemberURL, tls: TLSContext?, _ events: AgentEvents) {
        self.member = member
        self.tls = tls
        self.events = events
    }

    /// Tries the addresses in order.
    func connect(to addresses: Result<[SocketAddress], SystemError>) {
        guard state == .connecting else { return }
        switch addresses {
        case .success(let addresses):
            untried = addresses[...]
            tryNextAddress(after: "no address is known for \(member.address)")
        case .failure(let error): end(.failed("\(error)"))
        }
    }

    /// Whether the member has neither sent anything nor closed the connection, even since the turn began.
    var isQuiet: Bool {
        state == .open && input.isEmpty && output.isEmpty
            && socket?.receive(into: &input, scratch: events.scratch) == .blocked
    }

    func send(_ request: [UInt8]) {
        output.append(request)
        flush()
    }

    func flush() {
        sending: while !output.isEmpty, let result = socket?.send(from: &output) {
            switch result {
            case .moved: break
            case .blocked, .ended: break sending
            case .failed(let code): return fail(code, in: "send")
            }
        }
        updateInterest()
    }

    func close() {
        onChange = nil
        closeSocket()
        state = .ended
    }

    // MARK: Events

    private func tryNextAddress(after reason: String) {
        closeSocket()
        guard let address = untried.popFirst() else { return end(.failed(reason)) }
        do throws(SystemError) {
            let opened = try StreamSocket.connect(to: address)
            token = try events.watch(opened.number, for: .writable) { [self] in handle($0) }
            socket = consume opened
            guard !untried.isEmpty else { return }
            impatience = events.after(AgentLimits.addressMilliseconds) { [self] in
                tryNextAddress(after: "no address of \(member.address) answers")
            }
        } catch {
            tryNextAddress(afterFailure: error)
        }
    }

    private func tryNextAddress(afterFailure error: SystemError) {
        tryNextAddress(after: "\(SystemError(code: error.code, operation: "connect to \(member.address)"))")
    }

    private func handle(_ event: ReadyDescriptor) {
        guard state == .open else { return continueConnecting() }
        if event.isWritable { flush() }
        guard event.isReadable, let result = socket?.receive(into: &input, scratch: events.scratch) else { return }
        switch result {
        case .moved: onChange?()
        case .blocked: break
        case .ended: end(.ended)
        case .failed(let code): fail(code, in: "receive")
        }
    }

    private func continueConnecting() {
        do throws(SystemError) {
            if socket?.isHandshaking == true {
                try socket?.continueTLS(scratch: events.scratch)
            } else {
                if let error = socket?.connectionResult() { return tryNextAddress(afterFailure: error) }
                impatience.take().map(events.cancel)
                // Otherwise a watch or a write would wait for minutes on a member whose machine has vanished.
                try socket?.setKeepAlive(
                    idleSeconds: 10, intervalSeconds: 2, probesMax: 3, userTimeoutMilliseconds: 16_000)
                if let tls { try socket?.startTLS(tls, host: member.address.host) }
            }
        } catch {
            return end(.failed("\(error)"))
        }
        updateInterest()
        guard socket?.isHandshaking == false else { return }
        state = .open
        onChange?()
    }

    private func updateInterest() {
        let wanted = Interest(reads: isReading, writes: !output.isEmpty)
        guard wanted != interest, let number = socket?.number else { return }
        interest = wanted
        events.change(number, token: token, to: wanted)
    }

    private func fail(_ code: Int32, in operation: String) {
        guard let error = socket?.error(code, in: operation) else { return }
        end(.failed("\(member): \(error)"))
    }

    private func end(_ last: MemberWireState) {
        closeSocket()
        state = last
        events.later { [self] in onChange?() }
    }

    private func closeSocket() {
        if let timer = impatience.take() {
            events.cancel(timer)
            failedCount += 1
            onFailedAddress?(failedCount)
        }
        guard let number = socket?.number else { return }
        events.forget(number, token: token)
        socket = nil
    }
}
