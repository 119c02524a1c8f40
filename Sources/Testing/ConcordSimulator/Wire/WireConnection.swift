package import ConcordBytes
package import ConcordGateway
package import ConcordHTTP
import ConcordHTTP2

/// A client's end of a channel. It speaks gRPC, or HTTP/1.1 with one request at a time.
package final class WireConnection {
    package enum Event {
        case message(WireMessage)
        /// The call has ended with this gRPC code.
        case end(code: Int, message: String)
    }

    private struct Stream {
        var bytes: [UInt8] = []
        var code = 14
        var message = ""
    }

    /// As etcd 3.5.0's client sends it, although HTTP forbids that.
    private static let authority = "#initially=[http://member]"

    package let channel: Channel
    /// What the client has sent and the member has not received.
    package var inFlight = ByteQueue()
    /// Sent with every request.
    var headers: [(String, String)] = []
    private let session: HTTP2Session?
    private var streams: [Int32: Stream] = [:]
    private var parser = HTTPResponseParser()
    private var input = ByteQueue()

    package init(_ channel: Channel, speaksJSON: Bool) {
        self.channel = channel
        session = speaksJSON ? nil : HTTP2Session(clientWithHeaderBytesMax: 4096)
    }

    /// - Returns: the call's stream, which is 0 without gRPC; `nil` if the member takes no more calls.
    package func call(
        _ method: (grpc: String, json: String), _ messages: [WireMessage], metadata: [(String, String)] = []
    )
        -> Int32?
    {
        guard let session else {
            send("POST", "/v3/" + method.json, body: messages.map(\.json).joined())
            return 0
        }
        let head = [
            (":method", "POST"), (":scheme", "http"), (":authority", WireConnection.authority),
            (":path", "/" + method.grpc),
            ("content-type", "application/grpc"),
        ]
        defer { session.send(into: &inFlight) }
        return session.request(headers: head + headers + metadata, body: messages.flatMap(\.framed))
    }

    package func send(_ method: String, _ target: String, body: String = "") {
        let fields = headers.map { "\($0): \($1)\r\n" }.joined()
        let head =
            "\(method) \(target) HTTP/1.1\r\nHost: 10.0.0.2\r\n\(fields)Content-Length: \(body.utf8.count)\r\n\r\n"
        inFlight.append(Array((head + body).utf8))
    }

    /// Takes the channel's output, and returns the HTTP/1.1 response that it completes.
    package func readResponse() -> HTTPResponse? {
        input.append(channel.output.take(channel.output.count))
        return if case .response(let response) = parser.parse(&input) { response } else { nil }
    }

    /// Takes the channel's output.
    package func read() -> [(stream: Int32, event: Event)] {
        guard let session else { return readJSON().map { (0, $0) } }
        session.receive(channel.output.take(channel.output.count))
        session.send(into: &inFlight)
        var events: [(stream: Int32, event: Event)] = []
        for (id, event) in session.takeEvents() {
            var stream = streams[id] ?? Stream()
            switch event {
            case .header(let name, let value):
                let text = String(decoding: value, as: UTF8.self)
                if name.elementsEqual("grpc-status".utf8) { stream.code = Int(text) ?? -1 }
                if name.elementsEqual("grpc-message".utf8) { stream.message = text }
            case .data(let bytes):
                stream.bytes += bytes
                events += WireMessage.take(from: &stream.bytes).map { (id, .message($0)) }
            case .end: break
            case .closed: events.append((id, .end(code: stream.code, message: stream.message)))
            }
            if case .closed = event { streams[id] = nil } else { streams[id] = stream }
        }
        return events
    }

    /// A stream is read only once it has ended.
    private func readJSON() -> [Event] {
        guard let response = readResponse() else { return [] }
        var events: [Event] = []
        for line in response.body.split(separator: 0x0A) {
            guard let document = WireMessage(json: Array(line)) else {
                return [.end(code: -1, message: "this is not JSON")]
            }
            let error = document.messages(-1, "error").first ?? document
            guard error.number(-1, "code") == 0 else {
                return events + [.end(code: Int(error.number(-1, "code")), message: error.text("message"))]
            }
            events.append(.message(document.messages(-1, "result").first ?? document))
        }
        // Concord's own errors have another form.
        return response.status == 200 ? events + [.end(code: 0, message: "")] : [.end(code: 14, message: "")]
    }
}
