import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP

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
