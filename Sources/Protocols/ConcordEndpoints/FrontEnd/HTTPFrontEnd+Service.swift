import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica

extension HTTPFrontEnd {
    @inline(never) func isPassedOn(_ request: HTTPRequest) -> Bool {
        request.headers.all("concord-machine").contains(where: MachineHeader.isOfCaller)
    }

    /// - Returns: whether an agent has passed the request on for a client of Consul, or the copy of a move sends it.
    @inline(never) func passForAgents(_ request: HTTPRequest, on connection: ServedConnection) -> Bool {
        let prefix = MachineHeader.consulPrefix.utf8
        guard let service = serviceOfAgents, request.path.starts(with: prefix),
            request.headers.count("concord-machine") + request.headers.count("concord-move") > 0
        else { return false }
        let inner = request.droppingPathPrefix(prefix.count)
        pass(inner, to: service, route: service.route(of: inner), on: connection)
        return true
    }

    @inline(never) func pass(
        _ request: HTTPRequest, to service: any HTTPService, route: Int, on connection: ServedConnection
    ) {
        let (isHead, wantsMore) = (request.method == .head, request.keepAlive)
        let exchange = HTTPExchange(connection.channel) { [self] response, exchange in
            let (keepAlive, offset) = (wantsMore && staysOpen(connection), connection.channel.output.count)
            if exchange.isBlocked { connection.request.call.startNanoseconds = nil }
            naming(response).write(isHead: isHead, keepAlive: keepAlive, to: connection.channel)
            finish(connection.request.call, on: connection, at: offset, keepAlive: keepAlive)
            release(connection, keepAlive: keepAlive)
        }
        connection.activity = .service(exchange)
        do {
            try routes.hostRules.check(request, known: &connection.scratch.host)
        } catch {
            return exchange.respond(service.response(to: error))
        }
        // An agent takes these words as the advice to ask its next member.
        guard !isShunned(by: request) else {
            return exchange.respond(service.response(to: Problem(.internal, "No cluster leader")))
        }
        service.serve(request, route: route, exchange)
    }

    private var lineage: ClusterLineage? { gateway.member.status.clusterNumber.map(ClusterLineage.init) }

    /// Whether an agent has seen a cluster that has taken over from this one.
    private func isShunned(by request: HTTPRequest) -> Bool {
        guard request.headers.mayContain("concord-successor"), let own = lineage else { return false }
        return request.headers.all("concord-successor").contains {
            HexadecimalText.number128($0).map { ClusterLineage($0).succeeds(own) } == true
        }
    }

    /// Lets an agent know that a successor has answered.
    private func naming(_ response: ServiceResponse) -> ServiceResponse {
        guard let own = lineage, own.takeoverMilliseconds != nil else { return response }
        var response = response
        response.headers += "Concord-Cluster: \(HexadecimalText.text(own.id))\r\n".utf8
        return response
    }
}
