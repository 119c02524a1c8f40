/// An HTTP/2 connection without TLS that carries one unary gRPC call at a time (RFC 9113).
///
/// It decodes no headers. A call that ends with a message has succeeded, and any other has an unknown outcome.
struct GRPCSocket: Sendable {
    enum Outcome: Equatable, Sendable {
        case answered([UInt8])
        /// No server has got the call, or the server has promised not to execute it. It may be sent again.
        case unprocessed(String)
        case unknown(String)
    }

    private enum Frame: UInt8 { case data, headers, priority, reset, settings, promise, ping, goAway, window }

    private static let headerBytes = 9
    private static let frameBytesMax = 16_384
    private static let refusedStream = 7
    private static let initialWindowSetting = 4

    private let socket: LoopbackSocket
    private var input: [UInt8] = []
    private var hasSettings = false
    /// The last stream that the server will execute, once it has sent GOAWAY.
    private var lastStream: Int?
    private var failure: String?
    private var connectionWindow = 65_535
    private var initialWindow = 65_535

    private var stream = -1
    private var streamWindow = 0
    private var response: [UInt8] = []
    private var outcome: Outcome?

    /// Fails unless the server sends its settings in time, which is when gRPC's libraries begin to use a connection.
    init?(port: UInt16, until deadline: ContinuousClock.Instant) {
        guard case .success(let socket) = HTTPClient.connect(to: port, until: deadline) else { return nil }
        self.socket = socket
        write(Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8) + Self.frame(.settings, []))
        while !hasSettings, failure == nil { receive(until: deadline) }
        guard failure == nil else { return nil }
    }

    /// Handles what has arrived, and returns whether another call may begin.
    mutating func refresh() -> Bool {
        while failure == nil, receiveWaiting() {}
        return failure == nil && lastStream == nil
    }

    mutating func call(_ path: String, _ message: [UInt8], token: String?, until deadline: ContinuousClock.Instant)
        -> Outcome
    {
        stream += 2
        streamWindow = initialWindow
        response = []
        outcome = nil
        var output = Self.frame(.headers, Self.headers(path, token, deadline), flags: 4, stream: stream)
        var rest = ([0] + Self.bytes(message.count, count: 4) + message)[...]
        while outcome == nil, failure == nil {
            let count = max(0, min(rest.count, Self.frameBytesMax, connectionWindow, streamWindow))
            if count > 0 {
                output += Self.frame(
                    .data, Array(rest.prefix(count)), flags: count == rest.count ? 1 : 0, stream: stream)
                rest = rest.dropFirst(count)
                connectionWindow -= count
                streamWindow -= count
            }
            if output.isEmpty { receive(until: deadline) } else { write(output, until: deadline) }
            output = []
        }
        // A server that closes the connection fails a write, although its GOAWAY may be waiting.
        while outcome == nil, receiveWaiting() {}
        if !rest.isEmpty { failure = failure ?? "the call ended before it was sent" }
        return outcome ?? .unknown(failure ?? "no answer")
    }

    // MARK: Receiving

    private mutating func receive(until deadline: ContinuousClock.Instant) {
        if socket.wait(reading: true, until: deadline) { _ = receiveWaiting() } else { failure = "no answer in time" }
    }

    /// - Returns: whether any bytes had arrived.
    private mutating func receiveWaiting() -> Bool {
        switch socket.receive() {
        case .moved(let bytes): input += bytes
        case .blocked: return false
        case .ended, .failed:
            failure = "the connection was closed"
            return false
        }
        while input.count >= Self.headerBytes {
            let end = Self.headerBytes + Self.integer(input[0..<3])
            guard input.count >= end else { break }
            if let kind = Frame(rawValue: input[3]) {
                handle(kind, Array(input[Self.headerBytes..<end]), flags: input[4], stream: Self.integer(input[5..<9]))
            }
            input.removeFirst(end)
        }
        return true
    }

    private mutating func handle(_ kind: Frame, _ payload: [UInt8], flags: UInt8, stream id: Int) {
        // The lowest flag ends a stream, or acknowledges settings and pings.
        let isFlagged = flags & 1 != 0
        switch kind {
        case .data where id == stream:
            response += payload
            if !payload.isEmpty { write(Self.frame(.window, Self.bytes(payload.count, count: 4))) }
        case .headers where id == stream && isFlagged:
            outcome = response.count >= 5 ? .answered(Array(response[5...])) : .unknown("an error status")
        case .reset where id == stream && outcome == nil:
            let isRefused = Self.integer(payload[...]) == Self.refusedStream
            outcome = isRefused ? .unprocessed("the stream was refused") : .unknown("the stream was reset")
        case .settings where !isFlagged:
            for start in stride(from: 0, to: payload.count - 5, by: 6)
            where Self.integer(payload[start..<start + 2]) == Self.initialWindowSetting {
                let window = Self.integer(payload[start + 2..<start + 6])
                streamWindow += window - initialWindow
                initialWindow = window
            }
            hasSettings = true
            write(Self.frame(.settings, [], flags: 1))
        case .ping where !isFlagged: write(Self.frame(.ping, payload, flags: 1))
        case .goAway:
            let last = Self.integer(payload.prefix(4))
            lastStream = last
            if stream > last, outcome == nil { outcome = .unprocessed("the stream was above the last one of GOAWAY") }
        case .window where id == 0: connectionWindow += Self.integer(payload[...])
        case .window where id == stream: streamWindow += Self.integer(payload[...])
        default: break
        }
    }

    // MARK: Sending

    private mutating func write(_ bytes: [UInt8], until deadline: ContinuousClock.Instant = .now + .seconds(1)) {
        if HTTPClient.write(bytes, to: socket, until: deadline) != nil { failure = "the connection broke" }
    }

    /// Encodes each field as a literal that is not indexed (RFC 7541 §6.2.2).
    private static func headers(_ path: String, _ token: String?, _ deadline: ContinuousClock.Instant) -> [UInt8] {
        let fields: KeyValuePairs<String, String?> = [
            ":method": "POST", ":scheme": "http", ":path": path, ":authority": "127.0.0.1",
            "content-type": "application/grpc", "te": "trailers", "token": token,
            "grpc-timeout": "\(max(1, Int((deadline - .now) / .milliseconds(1))))m",
        ]
        func literal(_ text: String) -> [UInt8] {
            let count = text.utf8.count
            return (count < 127 ? [UInt8(count)] : [127] + Protobuf.varint(count - 127)) + text.utf8
        }
        return fields.flatMap { name, value in value.map { [0] + literal(name) + literal($0) } ?? [] }
    }

    private static func frame(_ kind: Frame, _ payload: [UInt8], flags: UInt8 = 0, stream: Int = 0) -> [UInt8] {
        bytes(payload.count, count: 3) + [kind.rawValue, flags] + bytes(stream, count: 4) + payload
    }

    private static func bytes(_ number: Int, count: Int) -> [UInt8] {
        (0..<count).reversed().map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    }

    /// Reads a big-endian number of up to 31 bits.
    private static func integer(_ bytes: ArraySlice<UInt8>) -> Int {
        bytes.prefix(4).reduce(0) { $0 << 8 | Int($1) } & 0x7FFF_FFFF
    }
}
