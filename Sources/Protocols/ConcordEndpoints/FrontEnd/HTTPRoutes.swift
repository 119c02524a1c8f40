package import ConcordAPI
package import ConcordBytes
package import ConcordGateway
package import ConcordHTTP
package import ConcordReplica

/// An API over HTTP/1.1, without connections: it decides what a request means and writes the responses.
/// `HTTPFrontEnd` may call it on the worker thread.
package protocol HTTPRoutes: Sendable {
    associatedtype Pending: PendingResponse

    /// The middle of the names of the request metrics, as in `concord_http_requests_total`.
    var name: String { get }
    /// The routes, for the labels of metrics.
    var table: [(method: HTTPMethod, pathTemplate: String)] { get }
    var largeBody: HTTPLargeBody { get }

    /// Returns the position of the request's route in `table`, or the table's size if it has none.
    func route(of request: HTTPRequest) -> Int
    func kind(ofRoute route: Int) -> RouteKind
    func decide(_ request: HTTPRequest, localMember: LocalMember, caller: Caller) -> HTTPDecision<Pending>

    func write(_ reply: ImmediateReply, localMember: LocalMember, into output: inout ByteQueue)
    /// For backups and watches this writes only the head, and the front end streams the body.
    func write(_ reply: ReplicaReply, for pending: Pending, localMember: LocalMember, into output: inout ByteQueue)
    /// Writes an error that the front end raises itself.
    func write(_ problem: Problem, keepAlive: Bool, localMember: LocalMember, into output: inout ByteQueue)
    func write(
        _ reason: OverloadReason, isHead: Bool, keepAlive: Bool, localMember: LocalMember, into output: inout ByteQueue)
}

/// What the front end must know about a route before it spends work on a request.
package enum RouteKind: Sendable {
    case ordinary
    /// Is served without TLS too, since many probes have none.
    case healthCheck
    case metrics
    case renewal
    /// May create a secret.
    case secret
    /// Parses a body that may be too large for a turn.
    case bulk

    /// Whether the route is served even under overload.
    var isUrgent: Bool { self == .healthCheck || self == .metrics || self == .renewal }
}

/// What an API keeps about a submitted request in order to answer it.
package protocol PendingResponse: Sendable {
    /// Whether the request was HEAD, so the body is omitted.
    var isHead: Bool { get }
    /// Whether the connection stays open after the response.
    var keepAlive: Bool { get set }
    /// The request to decide again, with `Caller.isAfterBarrier`, if the replica answers without a failure.
    var postponedRequest: HTTPRequest? { get }
    /// The watches to stream after the response head, or `nil` if this is not a watch request.
    var watched: [WatchedSubject]? { get }

    func auditResult(of reply: ReplicaReply) -> AuditResult
}
