internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordDrivers
internal import ConcordHTTP
internal import ConcordLinux

/// A connection to a member that carries any number of requests at once, in `MultiplexFrame`s.
final class MemberMultiplex {
    let socket: MemberSocket
    /// Is `refused` if the member, or a proxy before it, knows no such connections.
    private(set) var state = MemberWireState.connecting
    private let events: AgentEvents
    private var streams: [UInt32: MemberStream] = [:]
    private var lastNumber: UInt32 = 0
    /// When the connection was begun, or its last stream ended.
    private var since: UInt64
    private var hasAsked = false
    private var isRetired = false
    private var willFlush = false
    /// Counted and not timed, so that a pause of the agent itself is no silence of the member.
    private var silentSweeps = 0
    private var isListening = false

    init(on socket: MemberSocket, _ events: AgentEvents) {
        self.socket = socket
        self.events = events
        since = events.now
        socket.onChange = { [self] in advance() }
    }

    /// Whether another connection must take its place for new requests. A refusal holds for a while, too.
    var isOutdated: Bool {
        switch state {
        case .connecting: isRetired || events.now > since + AgentLimits.connectMilliseconds
        case .open: socket.state != .open || streams.isEmpty && events.now > since + AgentLimits.spareMilliseconds
        case .refused: events.now > since + AgentLimits.complaintMilliseconds
        case .ended, .failed: true
        }
    }

    func openStream() -> MemberStream {
        repeat { lastNumber &+= 1 } while streams[lastNumber] != nil
        let stream = MemberStream(lastNumber, of: self)
        streams[lastNumber] = stream
        if !exchange(&isListening, with: true) { listenLater() }
        return stream
    }

    private func listenLater() { events.after(AgentLimits.sweepMilliseconds) { [self] in listen() } }

    /// A proxy or a firewall may lose this one connection without a word, while the member answers on all others.
    private func listen() {
        isListening = !streams.isEmpty && (state == .open || state == .connecting)
        guard isListening else { return silentSweeps = 0 }
        if state == .open { silentSweeps += 1 }
        if silentSweeps == AgentLimits.sweepsBeforePing { send(MultiplexFrame(.ping, of: 0)) }
        guard silentSweeps >= AgentLimits.silentSweepsMax else { return listenLater() }
        change(to: .failed("the connection to \(socket.member) has fallen silent"))
    }

    /// Closes the connection as soon as it has no streams.
    func retire() {
        isRetired = true
        if streams.isEmpty { socket.close() }
    }

    /// The credit that a stream is kept at. It bounds what the agent holds for callers that do not read.
    fileprivate var window: Int {
        let share = AgentLimits.streamedBytesMax / max(streams.count, 1)
        return max(MultiplexFrame.firstCredit, min(share, AgentLimits.windowBytesMax))
    }

    /// The frames of a turn leave together.
    fileprivate func send(_ frame: MultiplexFrame, _ bytes: [UInt8] = []) {
        frame.write(to: &socket.output)
        socket.output.append(bytes)
        guard !exchange(&willFlush, with: true) else { return }
        events.later { [self] in
            willFlush = false
            socket.flush()
        }
    }

    fileprivate func remove(_ number: UInt32) {
        streams[number] = nil
        guard streams.isEmpty else { return }
        if state == .open { since = events.now }
        if isRetired || state == .connecting { retire() }
    }

    // MARK: Input

    private func advance() {
        if state == .connecting, socket.state != .connecting { upgrade() }
        if state == .open, (try? receiveFrames()) == nil {
            return change(to: .failed("\(socket.member) has sent a malformed frame"))
        }
        guard state == .connecting || state == .open else { return }
        if socket.state == .ended { change(to: .failed("\(socket.member) closed the connection")) }
        if case .failed = socket.state { change(to: socket.state) }
    }

    private func upgrade() {
        if !exchange(&hasAsked, with: true) {
            var writer = ByteWriter()
            writer.writeRequestLine(
                .get, target: Array("\(MultiplexFrame.path)".utf8), host: Array("\(socket.member.address)".utf8))
            writer.writeHeader("Connection", "Upgrade")
            writer.writeHeader("Upgrade", MultiplexFrame.protocolName)
            writer.writeNoBody()
            socket.send(writer.bytes)
        }
        // The member sends nothing after the head until it gets a frame.
        let head = socket.input.storage[socket.input.head...]
        guard head.count >= 12 else { return }
        guard head.starts(with: "HTTP/1.1 101"), head.count <= MultiplexFrame.bytesMax else {
            return change(to: .refused)
        }
        guard head.suffix(4).equals("\r\n\r\n") else { return }
        socket.input.consume(head.count)
        change(to: .open)
    }

    private func receiveFrames() throws(MultiplexFrame.Malformed) {
        while let frame = try MultiplexFrame.take(from: &socket.input) {
            silentSweeps = 0
            let stream = streams[frame.stream]
            switch frame.kind {
            case .response:
                let bytes = socket.input.take(frame.count)
                stream?.receive(bytes)
            case .end: stream?.change(to: .ended)
            case .refusal: stream?.change(to: .refused)
            case .ping: break
            case .request, .credit: throw MultiplexFrame.Malformed()
            }
        }
    }

    private func change(to new: MemberWireState) {
        state = new
        if new != .open { socket.close() }
        for (_, stream) in streams.sorted(by: { $0.key < $1.key }) { stream.change(to: new) }
    }
}

/// One request on a multiplexed connection.
final class MemberStream: MemberWire {
    private(set) var state: MemberWireState
    var input = ByteQueue(keeping: 0)
    var onChange: (() -> Void)?
    var isReading = true { didSet { renewCredit() } }
    private let number: UInt32
    private let connection: MemberMultiplex
    private var credit = MultiplexFrame.firstCredit
    /// Whether the member has the stream, and will not end it by itself.
    var isAwaited = false

    fileprivate init(_ number: UInt32, of connection: MemberMultiplex) {
        self.number = number
        self.connection = connection
        state = connection.state
    }

    func send(_ request: [UInt8]) {
        isAwaited = true
        connection.send(MultiplexFrame(.request, of: number, count: request.count), request)
    }

    func close() {
        if isAwaited, state == .open { connection.send(MultiplexFrame(.end, of: number)) }
        onChange = nil
        state = .ended
        connection.remove(number)
    }

    fileprivate func receive(_ bytes: [UInt8]) {
        credit -= bytes.count
        input.append(bytes)
        onChange?()
        renewCredit()
    }

    fileprivate func change(to new: MemberWireState) {
        guard state == .connecting || state == .open else { return }
        state = new
        onChange?()
    }

    private func renewCredit() {
        guard isReading, isAwaited, state == .open, case let window = connection.window, credit <= window / 2 else {
            return
        }
        connection.send(MultiplexFrame(.credit, of: number, count: window - credit))
        credit = window
    }
}
