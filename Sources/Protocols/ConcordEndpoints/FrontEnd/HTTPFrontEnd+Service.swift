package import ConcordAPI
import ConcordBytes
package import ConcordGateway
package import ConcordHTTP

/// Another API over HTTP/1.1. `HTTPFrontEnd` keeps its connections, limits and request metrics, and checks `Host`.
package protocol HTTPService: AnyObject {
    /// The middle of the names of the request metrics, as in `concord_http_requests_total`.
    var name: String { get }
    /// The routes, for the labels of metrics.
    var table: [(method: HTTPMethod, pathTemplate: String)] { get }

    /// Returns the position of the request's route in `table`, or the table's size if it has none.
    func route(of request: HTTPRequest) -> Int
    func kind(ofRoute route: Int) -> RouteKind
    /// Answers through the exchange, within this call or later.
    func serve(_ request: HTTPRequest, route: Int, _ exchange: HTTPExchange)
    /// Words an error that the front end raises itself.
    func response(to problem: Problem) -> ServiceResponse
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

    func write(isHead: Bool, keepAlive: Bool, to channel: Channel) {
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

    fileprivate init(_ channel: Channel, finish: @escaping (ServiceResponse, HTTPExchange) -> Void) {
        self.channel = channel
        self.finish = finish
    }

    package var isOpen: Bool { finish != nil }

    /// Does nothing after the first call, or if the client has left.
    package func respond(_ response: ServiceResponse) {
        onClose = nil
        finish.take()?(response, self)
    }

    func end() {
        finish = nil
        onClose.take()?()
    }
}

extension HTTPFrontEnd {
    @inline(never) func pass(_ request: HTTPRequest, to service: any HTTPService, on connection: HTTPConnection) {
        let (isHead, wantsMore) = (request.method == .head, request.keepAlive)
        let exchange = HTTPExchange(connection.channel) { [self] response, exchange in
            let (keepAlive, offset) = (wantsMore && staysOpen(connection), connection.channel.output.count)
            if exchange.isBlocked { connection.request.call.startNanoseconds = nil }
            response.write(isHead: isHead, keepAlive: keepAlive, to: connection.channel)
            finish(connection.request.call, on: connection, at: offset, keepAlive: keepAlive)
            release(connection, keepAlive: keepAlive)
        }
        connection.activity = .service(exchange)
        do {
            try routes.hostRules.check(request, known: &connection.scratch.host)
        } catch {
            return exchange.respond(service.response(to: error))
        }
        service.serve(request, route: connection.request.call.route, exchange)
    }
}
