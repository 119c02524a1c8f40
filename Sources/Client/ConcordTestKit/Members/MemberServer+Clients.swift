import ConcordAPI
import ConcordBytes
import ConcordClient
import ConcordEndpoints
import ConcordHTTP
import ConcordReplica

extension MemberServer {
    /// Parses and handles a complete HTTP request.
    func accept(_ exchange: Exchange, _ bytes: [UInt8]) {
        var (parser, input) = (HTTPRequestParser(), ByteQueue())
        input.append(bytes)
        switch parser.parse(&input) {
        case .request(let request): handle(request, on: exchange)
        case .failed(let failure): exchange.respond { endpoints.write(failure, localMember: localMember, into: &$0) }
        case .needMore, .sendContinue: exchange.breakOff(.interrupted("the request is incomplete"))
        }
    }

    private func handle(_ request: HTTPRequest, on exchange: Exchange) {
        switch endpoints.decide(request, localMember: localMember) {
        case .respond(let reply):
            exchange.respond { endpoints.write(reply, localMember: localMember, into: &$0) }
        case .submit(.backup, _, _):
            let problem = Problem(.invalidRequest, "a virtual cluster serves no backups")
            exchange.respond { endpoints.write(problem, keepAlive: false, localMember: localMember, into: &$0) }
        case .submit(let body, let timeoutMilliseconds, let reply):
            let id = RequestID(exchange.number)
            pending[id] = (exchange, reply)
            turn(.request(ReplicaRequest(id: id, timeoutMilliseconds: timeoutMilliseconds, body: body)))
        }
    }

    func deliver(_ reply: ReplicaReply) {
        guard let (exchange, request) = pending.removeValue(forKey: reply.id) else { return }
        exchange.respond { endpoints.write(reply, for: request, localMember: localMember, into: &$0) }
        guard case .watch(let starts) = reply.result, let watched = request.watched else { return }
        watches += zip(watched, starts).map { ServedWatch($0, $1, on: exchange, now: timeline.milliseconds) }
    }

    /// Handles a connection that the client has closed.
    func abandon(_ exchange: Exchange) {
        watches.removeAll { $0.exchange === exchange }
        let id = RequestID(exchange.number)
        if pending.removeValue(forKey: id) != nil { turn(.abandon(id)) }
    }

    func disconnectClients() {
        let open = pending.values.map(\.exchange) + watches.map(\.exchange)
        for exchange in open.sorted(by: { $0.number < $1.number }) {
            exchange.breakOff(.interrupted("the connection was reset"))
        }
    }

    private var localMember: LocalMember {
        LocalMember(status: replica.status, readiness: replica.hasLeader ? .ready : .notReady("no leader is known"))
    }
}
