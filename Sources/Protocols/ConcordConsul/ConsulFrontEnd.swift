package import ConcordAPI
package import ConcordGateway
package import ConcordHTTP
package import ConcordModel
package import ConcordReplica
package import ConcordState

/// Serves Consul's HTTP API for one member. It has no channels, which an `HTTPFrontEnd` keeps for it. See
/// docs/internals/decisions/0051.
package final class ConsulFrontEnd {
    let settings: ConsulSettings
    let gateway: Gateway
    let barriers: BarrierQueue
    let jobs: JobQueue
    let queries: QueryHub
    /// The calls that exist. Without any, the front end needs no turns.
    var callsCount = 0
    private var submissions = SlotTable<(ReplicaReply.Result?) -> Void>()

    package init(settings: ConsulSettings, _ gateway: Gateway) {
        self.settings = settings
        self.gateway = gateway
        barriers = BarrierQueue(gateway)
        jobs = JobQueue(gateway)
        queries = QueryHub(gateway, jobs: jobs, settings)
    }

    /// - Parameter finish: gets `nil` if admission control refuses the request.
    func submit(
        _ body: ReplicaRequest.Body, for call: ConsulCall, then finish: @escaping (ReplicaReply.Result?) -> Void
    ) {
        let ticket = gateway.submit(
            body, as: call.principal, timeoutMilliseconds: OverloadLimits.callMilliseconds,
            cost: RequestCost(bytes: call.request.bytesCount), for: self)
        submissions.insert(finish, at: ticket.slot)
    }
}

extension ConsulFrontEnd: HTTPService {
    package var name: String { "consul" }

    package var table: [(method: HTTPMethod, pathTemplate: String)] {
        Route.all.map { ($0.method, "\($0.path)" + ($0.takesName ? "{name}" : "")) }
    }

    package func route(of request: HTTPRequest) -> Int {
        Route.matching(request).first { Route.all[$0].method == request.method } ?? Route.all.count
    }

    package func kind(ofRoute route: Int) -> RouteKind {
        route < Route.all.count && Route.all[route].action == .renewSession ? .renewal : .ordinary
    }

    package func token(of request: HTTPRequest) -> Principal? {
        (try? ConsulTarget(path: request.path, query: request.query)).flatMap { ConsulCall.token(of: request, $0) }
    }

    package func serve(_ request: HTTPRequest, route: Int, _ exchange: HTTPExchange) {
        do throws(ConsulReply) {
            let target = try ConsulTarget(path: request.path, query: request.query)
            if let path = target.cleanedPath { throw Route.redirect(request, to: path) }
            guard route < Route.all.count else { throw Route.refusal(of: request) }
            gateway.wakeFrontEnds()
            try ConsulCall(request, Route.all[route], target, exchange, self).start()
        } catch {
            exchange.respond(error.response)
        }
    }

    /// OpenTofu splits its state when it reads "too large".
    package func response(to problem: Problem) -> ServiceResponse {
        (problem.status == 413 ? .bodyTooLarge(nil) : ConsulReply(problem.status, problem.detail)).response
    }
}

extension ConsulFrontEnd: FrontEnd {
    package var isIdle: Bool { callsCount == 0 && jobs.isIdle && nextDeadline == .max }
    package var isBusy: Bool { false }
    package var isWatching: Bool { queries.blockedCount > 0 }

    package var nextDeadline: UInt64 { jobs.canStart ? 0 : min(barriers.nextDeadline, queries.nextDeadline) }

    package func open(_ channel: Channel) {}
    package func wake(_ channel: Channel) -> Bool { false }
    package func didSend(on channel: Channel) {}
    package func close(_ channel: Channel) {}

    package func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {
        submissions.remove(at: ticket.slot)?(reply.result)
    }

    package func refuse(_ ticket: Ticket) {
        gateway.metrics.countRefusal(.queue)
        submissions.remove(at: ticket.slot)?(nil)
    }

    package func advance(_ state: StateMachine) {
        guard !isIdle else { return }
        let end = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds
        while barriers.serveNext(state), gateway.environment.nanoseconds() <= end {}
        queries.serve(state)
        jobs.serve(state)
    }

    package func stop(_ phase: StopPhase) {
        queries.stop()
        guard phase == .ended else { return }
        for slot in submissions.slots.indices { submissions.remove(at: slot)?(.failed(.outcomeUnknown)) }
    }

    package func writeMetrics(to page: inout MetricsText) {
        page.add(
            .gauge, "concord_consul_blocked_queries", queries.blockedCount, "Consul queries that wait for a change.")
    }
}
