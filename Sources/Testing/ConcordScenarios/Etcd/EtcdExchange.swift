import ConcordSimulator
import ConcordBytes
import ConcordHTTP
import ConcordHTTP2

/// One call, and what its client has received.
final class EtcdExchange {
    let route: EtcdRoute
    let link: EtcdLink
    let caller: EtcdUsers.Caller
    /// The key or name that the audit log must show.
    var subject: [UInt8] = []
    var requiresLeader = false
    var keepsAlive = true
    /// Whether the request came by HTTP/1.0, where only the end of the connection ends a stream.
    var isOld = false
    var hasEndedInput = false
    /// Whether the audit log has a line with the call's error.
    var isAudited = false
    var stream: Int32 = 0
    /// The messages that the scenario has yet to check, in protobuf or JSON.
    var messages: [[UInt8]] = []
    var status: EtcdStatus?
    /// The head of the gateway's response.
    private(set) var head: HTTPResponse?
    /// What is wrong with the form of the response.
    var flaw: String?
    private var hasStreamed = false
    private var bytes = ByteQueue()

    init(_ route: EtcdRoute, on link: EtcdLink, as caller: EtcdUsers.Caller) {
        self.route = route
        self.link = link
        self.caller = caller
    }

    /// The next message, or an empty one.
    var next: WireMessage {
        messages.first.flatMap { link.speaksJSON ? WireMessage(json: $0) : WireMessage(protobuf: $0) } ?? WireMessage()
    }

    /// Removes the next message if it is exactly this one, with its fields in order and without zeros.
    func take(_ expected: WireMessage) -> Bool {
        guard messages.first == (link.speaksJSON ? Array(expected.json.utf8) : expected.protobuf) else { return false }
        messages.removeFirst()
        return true
    }

    var summary: String {
        let shown = messages.prefix(3).map {
            link.speaksJSON ? String(decoding: $0.prefix(900), as: UTF8.self) : "\($0.prefix(300))"
        }
        return "\(route.name) as \(caller) has \(shown) and \(status.map { "\($0)" } ?? "no status")"
    }

    // MARK: gRPC

    func take(data: ArraySlice<UInt8>) {
        bytes.append(data)
        while bytes.count >= 5, case let count = bytes.number(at: 0..<5), bytes.count >= 5 + count {
            bytes.consume(5)
            messages.append(bytes.take(count))
        }
    }

    func take(_ event: HTTP2Event) {
        switch event {
        case .header(let name, let value):
            let text = String(decoding: value, as: UTF8.self)
            if name.elementsEqual("grpc-status".utf8) { status = EtcdStatus(Int(text) ?? -1, "") }
            if name.elementsEqual("grpc-message".utf8) { status?.text = text }
        case .end: if !bytes.isEmpty { flaw = "the stream ends inside a message" }
        case .closed: status = status ?? .reset
        case .data: break
        }
    }

    // MARK: The gateway

    func take(_ response: HTTPResponse, body: [UInt8], isComplete: Bool) {
        let isFirst = head == nil
        head = response
        let fixed = [
            response.headers.first("content-type"), response.headers.first("cache-control"),
            response.headers.first("x-content-type-options"),
        ]
        let isText = route.name.hasPrefix("/livez") || route.name.hasPrefix("/readyz")
        if isFirst,
            fixed
                != [isText ? "text/plain; charset=utf-8" : "application/json", "no-store", "nosniff"].map({
                    ArraySlice($0.utf8)
                })
        {
            flaw = "a header is missing"
        }
        bytes.append(body)
        while route.hasResponseStream, let end = bytes.storage[bytes.head...].firstIndex(of: 0x0A) {
            take(line: bytes.take(end + 1 - bytes.head).dropLast())
        }
        guard isComplete else { return }
        let rest = bytes.take(bytes.count)
        if route.hasResponseStream {
            if !rest.isEmpty { flaw = "the stream ends inside a line" }
            status = status ?? .ok
        } else if response.status == 200 || route.service.isEmpty {
            messages.append(rest)
            status = .ok
        } else {
            take(error: WireMessage(json: rest))
            if WireMessage(json: rest)?.text("error") != status?.text { flaw = "the error has two texts" }
        }
        // A stream that has begun keeps its status.
        let hasBegun = hasStreamed || !messages.isEmpty
        if !route.service.isEmpty, response.status != (hasBegun ? 200 : status?.http.number ?? 0) {
            flaw = "the HTTP status is \(response.status)"
        }
    }

    private func take(line: ArraySlice<UInt8>) {
        if status != nil { flaw = "a line follows the error" }
        guard !line.starts(with: #"{"result":"#.utf8) || line.last != UInt8(ascii: "}") else {
            hasStreamed = true
            return messages.append(Array(line.dropFirst(10).dropLast()))
        }
        let error = WireMessage(json: Array(line))?.messages(-1, "error").first
        take(error: error)
        let shown = ["grpc_code", "http_code", "http_status"].map { error?.text($0) }
        if shown != status.map({ ["\($0.code)", "\($0.http.number)", $0.http.text] }) {
            flaw = "the error of a stream has \(shown)"
        }
    }

    private func take(error: WireMessage?) {
        guard let error, error.number(-1, "code") > 0 else { return flaw = "an error has no code" }
        status = EtcdStatus(Int(error.number(-1, "code")), error.text("message"))
    }
}
