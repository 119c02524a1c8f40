internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux

/// One request to one member, and its response.
final class MemberExchange {
    typealias Part = (bytes: [UInt8], isLast: Bool)

    /// While this is set, the body stays with the member.
    var isPaused = false {
        didSet {
            guard isPaused != oldValue else { return }
            wire?.isReading = !isPaused
            if !isPaused { events.later { [self] in advance() } }
        }
    }

    /// Whether the request has failed only because the member did not take it in a stream.
    private(set) var needsOwnConnection = false
    private let member: MemberURL
    private let wires: MemberWires
    private let events: AgentEvents
    private let isHead: Bool
    private var wire: (any MemberWire)?
    private var unsent: [UInt8]?
    private var parser = HTTPResponseParser(limits: HTTPLimits(bodyBytesMax: 1 << 60))
    private var timers: [AgentEvents.TimerID] = []
    private var hasReceived = false
    private var onHead: ((Result<HTTPResponse, LinkFailure>) -> Void)?
    private var onPart: ((Result<Part, LinkFailure>) -> Void)?

    init(
        _ request: MemberRequest, to member: MemberURL, for use: MemberWires.Use, _ wires: MemberWires,
        _ events: AgentEvents
    ) {
        self.member = member
        self.wires = wires
        self.events = events
        isHead = request.method == .head
        var writer = ByteWriter()
        writer.writeRequestLine(request.method, target: request.target, host: Array("\(member.address)".utf8))
        writer.writeRaw(request.headers)
        // The rest of the head has less than 64 bytes.
        let fitsFrame = writer.bytes.count + 64 + request.body.count <= MultiplexFrame.bytesMax
        wire = wires.take(to: member, for: fitsFrame ? use : .alone)
        // This makes the member end the stream after the response.
        if wire is MemberStream { writer.writeHeader("Connection", "close") }
        if request.isRead, request.body.isEmpty { writer.writeNoBody() } else { writer.writeBody(request.body) }
        unsent = writer.bytes
    }

    /// - Parameter isWanted: is asked several times a second while nothing arrives.
    /// - Parameter onHead: must call `read`, `readWhole` or `cancel` if it gets a head.
    func start(
        connectMilliseconds: UInt64, while isWanted: @escaping () -> Bool,
        onHead: @escaping (Result<HTTPResponse, LinkFailure>) -> Void
    ) {
        self.onHead = onHead
        wire?.onChange = { [self] in
            hasReceived = hasReceived || unsent == nil
            advance()
        }
        let giveUp = { [self] in
            fail(unsent == nil ? .abandoned : .unsent("\(SystemError.timeout("connect to \(member.address)"))"))
        }
        let look = { [self] in if !exchange(&hasReceived, with: false), !isPaused, !isWanted() { giveUp() } }
        timers = [events.poll(look)]
        if wire?.state == .connecting {
            timers.append(events.after(connectMilliseconds) { [self] in if unsent != nil { giveUp() } })
        }
        advance()
    }

    /// Passes on the body as it arrives. The first part follows the head at once, and may be empty.
    func read(_ onPart: @escaping (Result<Part, LinkFailure>) -> Void) { self.onPart = onPart }

    func readWhole(after head: HTTPResponse, then finish: @escaping (AgentCall.Answer) -> Void) {
        var response = ServiceResponse(status: head.status, headers: head.headers.endToEndLines, body: [])
        read { result in
            guard case .success(let part) = result else { return finish(result.map { _ in response }) }
            if response.body.isEmpty { response.body = part.bytes } else { response.body += part.bytes }
            if part.isLast { finish(.success(response)) }
        }
    }

    /// Ends the exchange without any further call.
    func cancel() {
        onHead = nil
        onPart = nil
        release(isReusable: false)
    }

    private func advance() {
        guard let wire, wire.state != .connecting, !isPaused else { return }
        if wire.state == .open, let request = unsent.take() { return wire.send(request) }
        var progress = parser.parse(&wire.input, isResponseToHead: isHead)
        var (head, part) = (parser.partialResponse, Part(parser.takeBody(), false))
        if case .needMore = progress, wire.state == .ended { progress = parser.endOfInput() }
        var isBroken = wire.state != .open
        switch progress {
        case .response(let response):
            head = response
            part = (part.bytes.isEmpty ? response.body : part.bytes + response.body, true)
            (wire as? MemberStream)?.isAwaited = response.keepAlive
            release(isReusable: response.keepAlive && wire.input.isEmpty)
        case .failed: isBroken = true
        case .needMore: break
        }
        if let head { onHead.take()?(.success(head)) }
        (part.isLast ? onPart.take() : onPart)?(.success(part))
        if isBroken, !part.isLast { fail(failure(in: wire.state)) }
    }

    private func failure(in state: MemberWireState) -> LinkFailure {
        var reason = "\(member) closed the connection, or does not speak HTTP"
        if case .failed(let known) = state { reason = known }
        needsOwnConnection = state == .refused
        return unsent == nil && !needsOwnConnection ? .unanswered(reason) : .unsent(reason)
    }

    private func fail(_ failure: LinkFailure) {
        let (onHead, onPart) = (onHead, onPart)
        cancel()
        onHead?(.failure(failure))
        onPart?(.failure(failure))
    }

    private func release(isReusable: Bool) {
        for timer in exchange(&timers, with: []) { events.cancel(timer) }
        if let wire = wire.take() { wires.giveBack(wire, isReusable: isReusable) }
    }
}
