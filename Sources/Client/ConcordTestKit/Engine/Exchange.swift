import ConcordBytes
import ConcordClient
import ConcordHTTP

/// The member's end of an `Exchange`.
protocol ExchangeTarget: AnyObject {
    var host: Host { get }
    var timeline: Timeline { get }
    /// Takes a complete HTTP request.
    func accept(_ exchange: Exchange, _ bytes: [UInt8])
    /// Handles a connection that the client has closed.
    func abandon(_ exchange: Exchange)
}

extension ExchangeTarget {
    var clientURL: String { "http://\(host.name):1" }
}

/// One request and its response, on a connection of its own.
final class Exchange {
    /// What the task that sent the request is told.
    enum Signal: Sendable {
        case part(DownloadPart)
        case end(Result<TransportReply, TransportFailure>)
    }

    let number: UInt64
    let client: Host
    /// Whether the connection breaks instead of carrying the response.
    var losesAnswer = false
    private let member: any ExchangeTarget
    private let timeline: Timeline
    private let isStreamed: Bool
    /// `nil` once the client has closed the connection.
    private var signals: AsyncStream<Signal>.Continuation?
    private var input = ByteQueue()
    private var parser = HTTPResponseParser()
    private var hasPassedHead = false
    private var lastActivity: UInt64

    init(
        number: UInt64, from client: Host, to member: any ExchangeTarget, isStreamed: Bool,
        _ signals: AsyncStream<Signal>.Continuation
    ) {
        self.number = number
        self.client = client
        self.member = member
        self.isStreamed = isStreamed
        self.signals = signals
        timeline = member.timeline
        lastActivity = timeline.now
    }

    // MARK: The client's end

    func start(_ request: TransportRequest, timeout: Duration) {
        timeline.schedule(on: client, at: timeline.now) { [self] in
            guard signals != nil else { return }
            timeline.note(client, "#\(number) to \(member.host.name): \(request.method) \(request.target)")
            timeline.send(from: client, to: member.host) { [self] in member.accept(self, Exchange.encode(request)) }
        }
        expire(after: timeout.virtualMicroseconds)
    }

    /// Closes the connection, unless it is closed already.
    func end(_ result: Result<TransportReply, TransportFailure>) {
        guard let signals = signals.take() else { return }
        signals.yield(.end(result))
        switch result {
        case .success(let reply):
            timeline.note(client, "#\(number) answered \(reply.status) at revision \(reply.position.revision)")
        case .failure(let failure):
            timeline.note(client, "#\(number) failed: \(failure)")
            timeline.send(from: client, to: member.host) { [self] in member.abandon(self) }
        }
    }

    private func expire(after silence: UInt64) {
        timeline.schedule(on: client, at: lastActivity + silence) { [weak self] in
            guard let self else { return }
            if timeline.now >= lastActivity + silence { end(.failure(.timedOut)) } else { expire(after: silence) }
        }
    }

    private func receive(_ bytes: [UInt8]) {
        guard signals != nil else { return }
        input.append(bytes)
        if isStreamed { lastActivity = timeline.now }
        switch parser.parse(&input) {
        case .failed(let failure): end(.failure(.interrupted(failure.detail)))
        case .needMore:
            if isStreamed, let head = parser.partialResponse, head.status == 200 { pass(parser.takeBody(), of: head) }
        case .response(let response):
            var reply = Exchange.head(of: response)
            if isStreamed, reply.status == 200 { pass(response.body, of: response) } else { reply.body = response.body }
            end(.success(reply))
        }
    }

    private func pass(_ body: [UInt8], of response: HTTPResponse) {
        if !hasPassedHead { signals?.yield(.part(.head(Exchange.head(of: response)))) }
        hasPassedHead = true
        if !body.isEmpty { signals?.yield(.part(.bytes(body))) }
    }

    private static func encode(_ request: TransportRequest) -> [UInt8] {
        var head = "\(request.method) \(request.target) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
        for (name, value) in request.headers { head += "\(name): \(value)\r\n" }
        if let body = request.body { head += "Content-Length: \(body.count)\r\n" }
        return Array("\(head)\r\n".utf8) + (request.body ?? [])
    }

    private static func head(of response: HTTPResponse) -> TransportReply {
        let headers = (0..<response.headers.count).map { index in
            let (name, value) = response.headers[index]
            return (name: String(decoding: name, as: UTF8.self), value: String(decoding: value, as: UTF8.self))
        }
        return TransportReply(status: response.status, headers: headers)
    }

    // MARK: The member's end

    func respond(_ bytes: [UInt8]) {
        guard !losesAnswer else { return breakOff(.interrupted("the answer was lost")) }
        timeline.send(from: member.host, to: client) { self.receive(bytes) }
    }

    func breakOff(_ failure: TransportFailure) {
        timeline.send(from: member.host, to: client) { self.end(.failure(failure)) }
    }
}
