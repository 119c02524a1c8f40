/// One HTTP request, ready to be sent to any member.
public struct TransportRequest: Sendable {
    /// `GET`, `PUT`, `POST`, `PATCH`, `DELETE`.
    public var method: String
    /// Path and query, percent-encoded, without the endpoint's `pathPrefix`.
    public var target: String
    /// Header fields other than `Host` and `Content-Length`, which the transport adds.
    public var headers: [(name: String, value: String)]
    /// `nil` for a request without a body; an empty one is sent as `Content-Length: 0`.
    public var body: [UInt8]?
    /// Whether this is a lock wait or long poll, which the member may hold open for a long time.
    var waitsForChange = false

    /// Creates a request.
    public init(method: String, target: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil) {
        self.method = method
        self.target = target
        self.headers = headers
        self.body = body
    }
}

/// A complete HTTP reply.
public struct TransportReply: Sendable {
    /// The HTTP status, 200 to 599.
    public var status: Int
    /// The header fields as received.
    public var headers: [(name: String, value: String)]
    /// The body, decoded from its transfer coding.
    public var body: [UInt8]

    /// Creates a reply.
    public init(status: Int, headers: [(name: String, value: String)] = [], body: [UInt8] = []) {
        self.status = status
        self.headers = headers
        self.body = body
    }

    /// Returns the value of the first header with this name, ignoring case.
    public func header(_ name: String) -> String? {
        // Unicode case conversion is slow, and header names are ASCII.
        func folded(_ byte: UInt8) -> UInt8 { byte &- UInt8(ascii: "A") < 26 ? byte | 0x20 : byte }
        return headers.first { header in
            header.name.utf8.count == name.utf8.count
                && header.name.utf8.elementsEqual(name.utf8) { folded($0) == folded($1) }
        }?.value
    }
}

/// The reason no reply was received. The cases distinguish whether the request may have reached the member.
public enum TransportFailure: Error, Hashable, Sendable {
    /// Nothing was sent, for example because name resolution failed or the connection was refused or timed out.
    case notSent(String)
    /// The connection broke or the reply was not valid HTTP. The request may have been sent.
    case interrupted(String)
    /// No reply arrived before the timeout.
    case timedOut
    /// The task was cancelled.
    case cancelled
    /// The transport was closed.
    case closed
}

/// Sends HTTP requests to members. A transport sends each request at most once and leaves retries to the client,
/// because only the client knows which requests are safe to repeat.
public protocol ConcordTransport: Sendable {
    /// Sends one request and waits for the whole reply.
    /// - Parameter timeout: the time limit for the whole exchange, after which `.timedOut` is thrown.
    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply

    /// Sends one request and streams the reply's body to `take`.
    ///
    /// The default implementation buffers the whole reply using `send`, and is subject to the same limits.
    /// - Parameters:
    ///   - patience: the idle timeout, after which `.timedOut` is thrown.
    ///   - take: receives the head and then the body of a 200 reply, in order and never concurrently. If it returns
    ///     false, the download stops and `.cancelled` is thrown.
    /// - Returns: only the head of a 200 reply, or the complete reply for any other status.
    func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply

    /// Whether `download` delivers the body incrementally, on a thread that may block. Watches require this.
    var streamsReplies: Bool { get }

    /// Closes all connections. In-flight and later requests fail with `.closed`.
    func close()
}

/// A part of a streamed reply.
public enum DownloadPart: Sendable {
    /// The head of the reply; its body follows.
    case head(TransportReply)
    /// The next chunk of the body.
    case bytes([UInt8])
}

extension ConcordTransport {
    /// Defaults to `false`, because the default `download` buffers the whole reply.
    public var streamsReplies: Bool { false }

    /// Fetches the whole reply with `send`, then passes it to `take`.
    public func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        var reply = try await send(request, to: endpoint, timeout: patience)
        guard reply.status == 200 else { return reply }
        let body = reply.body
        reply.body = []
        guard take(.head(reply)), take(.bytes(body)) else { throw .cancelled }
        return reply
    }
}

extension TransportFailure {
    /// The request has timed out during the lookup of its host, which goes on.
    static func stillResolving(_ endpoint: ConcordEndpoint) -> TransportFailure {
        .notSent("timed out resolving \(endpoint)")
    }

    package var reason: String {
        switch self {
        case .notSent(let reason), .interrupted(let reason): reason
        case .timedOut: "no answer in time"
        case .cancelled, .closed: "cancelled"
        }
    }
}
