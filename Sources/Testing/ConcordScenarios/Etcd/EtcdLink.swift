import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordHTTP2
import ConcordScripted
import ConcordSimulator

/// A client's connection, by gRPC or to the JSON gateway.
///
/// It writes and reads the frames of HTTP/2 by itself, so that it can send a stream in parts, reset it and close its
/// windows. The library only translates the headers.
final class EtcdLink: ScenarioLink {
    let channel: Channel
    /// Whether the client leaves its socket unread.
    var isDeaf = false
    /// Whether the client sends nothing, not even the answer to a ping.
    var isMute = false
    private(set) var pingsCount = 0
    private(set) var goAwaysCount = 0
    /// Runs before each turn of the member, and after the last.
    var betweenTurns: (() -> Void)?
    private let session: HTTP2Session?
    private var exchanges: [Int32: EtcdExchange] = [:]
    private var parser = HTTPResponseParser()
    private var isHead = false
    private var input = ByteQueue()
    private var unsent: [UInt8] = []

    private enum Frame: UInt8 { case data, headers, priority, reset, settings, promise, ping, goAway, window }

    init(_ channel: Channel, speaksJSON: Bool) {
        self.channel = channel
        session = speaksJSON ? nil : HTTP2Session(clientWithHeaderBytesMax: 4096)
        guard !speaksJSON else { return }
        unsent = sessionOutput()
        write(.window, [0x40, 0, 0, 0], on: 0)
        setWindows(isOpen: true)
    }

    var speaksJSON: Bool { session == nil }

    // MARK: Sending

    /// - Parameter head: the request line and the headers, without the length.
    func request(_ exchange: EtcdExchange, head: [String], body: [UInt8]) {
        exchanges[0] = exchange
        isHead = head[0].hasPrefix("HEAD")
        unsent += (head + ["Host: 10.0.0.2", "Content-Length: \(body.count)", "", ""]).joined(separator: "\r\n").utf8
        unsent += body
    }

    func open(_ exchange: EtcdExchange, headers: [(String, String)]) {
        let head = [(":method", "POST"), (":scheme", "http"), (":authority", "member")]
        exchange.stream = session?.request(headers: head + headers, body: []) ?? 0
        exchanges[exchange.stream] = exchange
        // The library ends the stream with an empty frame.
        unsent += sessionOutput().dropLast(9)
    }

    func send(_ bytes: [UInt8], on exchange: EtcdExchange, isLast: Bool) {
        for start in stride(from: 0, to: bytes.count, by: 16_384) {
            write(.data, Array(bytes[start...].prefix(16_384)), on: exchange.stream)
        }
        if isLast { write(.data, [], on: exchange.stream, flags: 1) }
        exchange.hasEndedInput = isLast
    }

    func reset(_ exchange: EtcdExchange) {
        write(.reset, [0, 0, 0, 8], on: exchange.stream)
        exchanges[exchange.stream] = nil
    }

    /// With closed windows, the member can send no message on any stream.
    func setWindows(isOpen: Bool) { write(.settings, [0, 4, isOpen ? 0x40 : 0, 0, 0, 0], on: 0) }

    private func write(_ kind: Frame, _ payload: [UInt8], on stream: Int32, flags: UInt8 = 0) {
        unsent += payload.count.bigEndianBytes.dropFirst()
        unsent += [kind.rawValue, flags] + Int(stream).bigEndianBytes + payload
    }

    private func sessionOutput() -> [UInt8] {
        var output = ByteQueue()
        session?.send(into: &output)
        return output.take(output.count)
    }

    /// - Returns: whether the member has got anything.
    func transmit(to port: MemoryPort) -> Bool {
        betweenTurns?()
        guard !unsent.isEmpty, !isMute, channel.wantsInput else { return false }
        port.receive(exchange(&unsent, with: []), on: channel)
        return true
    }

    // MARK: Receiving

    func read() {
        guard !isDeaf, !channel.output.isEmpty || channel.stage == .closing else { return }
        input.append(channel.output.take(channel.output.count))
        guard let session else { return readHTTP() }
        while input.count >= 9, case let end = 9 + input.number(at: 0..<3), input.count >= end {
            let (kind, stream) = (Frame(rawValue: input[3]), Int32(input.number(at: 5..<9)))
            let frame = input.take(end)
            if kind == .ping { pingsCount += 1 }
            if kind == .goAway { goAwaysCount += 1 }
            if kind == .data { exchanges[stream]?.take(data: frame[9...]) }
            if kind == .headers || kind == .reset || kind == .ping || kind == .settings && frame[4] == 0 {
                session.receive(frame)
            }
        }
        unsent += sessionOutput()
        for (stream, event) in session.takeEvents() {
            exchanges[stream]?.take(event)
            if case .closed = event { exchanges[stream] = nil }
        }
    }

    private func readHTTP() {
        switch parser.parse(&input, isResponseToHead: isHead) {
        case .response(let response): exchanges[0]?.take(response, body: response.body, isComplete: true)
        case .failed(let failure): exchanges[0]?.flaw = "the response is not HTTP: \(failure)"
        case .needMore:
            if let head = parser.partialResponse {
                exchanges[0]?.take(head, body: parser.takeBody(), isComplete: false)
            }
        }
        if !input.isEmpty { exchanges[0]?.flaw = "bytes follow the response" }
        guard channel.stage == .closing, channel.output.isEmpty, case .response(let response) = parser.endOfInput()
        else { return }
        exchanges[0]?.take(response, body: response.body, isComplete: true)
    }
}

extension Int {
    /// The low 32 bits.
    var bigEndianBytes: [UInt8] { [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: self >> $0) } }
}

extension ByteQueue {
    func number(at offsets: Range<Int>) -> Int { offsets.reduce(0) { $0 << 8 | Int(self[$1]) } }
}
