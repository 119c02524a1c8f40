package import ConcordAPI
import ConcordBytes
package import ConcordHTTP
package import ConcordModel

/// Another API over HTTP/1.1. `HTTPFrontEnd` keeps its connections, limits and request metrics, and checks `Host`.
package protocol HTTPService: AnyObject {
    /// The middle of the names of the request metrics, as in `concord_http_requests_total`.
    var name: String { get }
    /// The routes, for the labels of metrics.
    var table: [(method: HTTPMethod, pathTemplate: String)] { get }

    /// Returns the position of the request's route in `table`, or the table's size if it has none.
    func route(of request: HTTPRequest) -> Int
    func kind(ofRoute route: Int) -> RouteKind
    /// Returns the token that the request shows in a way of this API's own. The body may be incomplete.
    func token(of request: HTTPRequest) -> Principal?
    /// Answers through the exchange, within this call or later.
    func serve(_ request: HTTPRequest, route: Int, _ exchange: HTTPExchange)
    /// Words an error that the front end raises itself.
    func response(to problem: Problem) -> ServiceResponse
}

/// What the front end must know about a route before it spends work on a request.
@usableFromInline package enum RouteKind: Sendable {
    case ordinary
    /// Is served without TLS too, since many probes have none.
    case healthCheck
    case metrics
    case renewal
    /// May create a secret.
    case secret
    /// Parses a body that may be too large for a turn.
    case bulk
    /// The same for a body of thousands of items that Foundation decodes, which is slower.
    case document

    /// Whether the route is served even under overload.
    @inlinable package var isUrgent: Bool { self == .healthCheck || self == .metrics || self == .renewal }
}

package struct ServiceResponse: Sendable {
    package var status: Int
    /// Whole header lines.
    package var headers: [UInt8]
    package var body: [UInt8]

    package init(status: Int, headers: [UInt8], body: [UInt8]) {
        self.status = status
        self.headers = headers
        self.body = body
    }

    package func write(isHead: Bool, keepAlive: Bool, to channel: Channel) {
        channel.output.write { writer in
            writer.writeStatusLine(status, keepAlive: keepAlive)
            writer.writeRaw(headers)
            writer.writeBodyLength(body.count)
        }
        if !isHead { channel.append(body) }
    }
}

/// A request that an `HTTPService` has yet to answer.
package final class HTTPExchange {
    package let channel: Channel
    /// Runs if the client leaves before the response.
    package var onClose: (() -> Void)?
    /// Whether the request has waited for a change. Its duration then says nothing about the member, and a client that
    /// stops sending counts as gone.
    package var isBlocked = false
    private var finish: ((ServiceResponse, HTTPExchange) -> Void)?

    package init(_ channel: Channel, finish: @escaping (ServiceResponse, HTTPExchange) -> Void) {
        self.channel = channel
        self.finish = finish
    }

    package var isOpen: Bool { finish != nil }

    /// Does nothing after the first call, or if the client has left.
    package func respond(_ response: ServiceResponse) {
        onClose = nil
        finish.take()?(response, self)
    }

    package func end() {
        finish = nil
        onClose.take()?()
    }
}
