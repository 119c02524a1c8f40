import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica

// The way of a request from the parser to the gateway.

/// What the metrics and the logs keep about a request until it is answered.
struct RequestRecord {
    var call: Call
    var method = HTTPMethod.other
    /// A part of the head, which the parser can reuse once this is reset.
    var path: SharedBytes?
    var principal = Principal.anonymous
    var acceptsGzip = false
    /// `nil` without an audit log.
    var audited: AuditRecord?

    init(route: Int) { call = Call(route: route) }
}

extension HTTPFrontEnd {
    /// Starts a complete request, or refuses it before any work is spent on it.
    func begin(_ request: HTTPRequest, on connection: ServedConnection) {
        let route = service?.route(of: request) ?? routes.route(of: request)
        connection.channel.speaksForOther = request.headers.mayContain("concord-machine") && isPassedOn(request)
        connection.request.call = Call(route: route)
        connection.request.method = request.method
        connection.request.path = SharedBytes(request.headers.head, in: request.pathRange)
        connection.request.audited = nil
        connection.requestBytes = request.bytesCount
        let kind = service?.kind(ofRoute: route) ?? routes.kind(ofRoute: route)
        if connection.requestBytes > OverloadLimits.smallBytes || connection.channel.share.isProvisional {
            attributeEarly(request, on: connection)
        }
        if let reason = refusal(on: connection, isUrgent: kind.isUrgent) {
            return refuseRequest(reason, on: connection, keepAlive: request.keepAlive)
        }
        connection.request.call.startNanoseconds = gateway.environment.nanoseconds()
        guard !connection.channel.lacksTLS || kind == .healthCheck else {
            let problem = Problem(.invalidRequest, "this port requires TLS: use https:// instead of http://")
            return fail(connection.request.call, problem, on: connection, isHead: request.method == .head)
        }
        if let service { return pass(request, to: service, route: route, on: connection) }
        if route == otherRoute, passForAgents(request, on: connection) || pass(request, on: connection) { return }
        if route == otherRoute, passUpgrade(request, on: connection) { return }
        connection.request.acceptsGzip = request.headers.mayContain("accept-encoding") && request.headers.acceptsGzip
        connection.request.principal = principal(of: request, on: connection)
        if connection.request.principal.bytes.count == 1, kind != .healthCheck, logIn(for: request, on: connection) {
            return
        }
        gateway.attribute(connection.channel, to: connection.request.principal)
        decide(request, on: connection, isAfterBarrier: false)
    }

    /// Finds out whose request it is before a limit can refuse it, whichever API will serve it.
    @inline(never) func attributeEarly(_ request: HTTPRequest, on connection: ServedConnection) {
        guard gateway.member.access.isEnabled else { return }
        if let guest, guest.claims(request) {
            return gateway.attribute(connection.channel, to: guest.caller(request, connection.channel), asEtcd: true)
        }
        let caller = (service ?? serviceOfAgents)?.token(of: request) ?? principal(of: request, on: connection)
        if !caller.bytes.isEmpty { gateway.attribute(connection.channel, to: caller) }
    }

    private func refusal(on connection: ServedConnection, isUrgent: Bool) -> OverloadReason? {
        if connection.requestBytes > OverloadLimits.smallBytes {
            connection.updateHeldBytes()
            gateway.account(connection.channel)
            if gateway.exceedsRequestBytes(for: connection.channel, share: isUrgent ? .urgent : .ordinary) {
                return .requestBytes
            }
        }
        if isUrgent { return nil }
        if let reason = connection.channel.origin.excess { return reason }
        // A client that pipelines does not slow down when responses do. Only its newest requests are kept.
        guard gateway.isShedding else { return nil }
        let laterBytesMax = (ConnectionLimits.keptRequestsMax - 1) * connection.requestBytes
        return connection.channel.input.count > min(laterBytesMax, OverloadLimits.smallBytes) ? .queue : nil
    }

    private func principal(of request: HTTPRequest, on connection: ServedConnection) -> Principal {
        if connection.channel.origin.isAdmin { return .local }
        guard let shown = connection.bearer.principal(of: request) else { return connection.channel.certificate }
        // Only an invalid claim is so short.
        return shown.bytes.count == 1 ? knownLogin(of: request, on: connection) ?? shown : shown
    }

    /// Applies the caller's rate limit and routes the request.
    func decide(_ request: HTTPRequest, on connection: ServedConnection, isAfterBarrier: Bool) {
        let kind = routes.kind(ofRoute: connection.request.call.route)
        let token =
            connection.request.principal.bytes.isEmpty
            ? nil : gateway.trackedToken(of: connection.request.principal, on: connection.channel)
        if let token, !isAfterBarrier, let delay = gateway.delay(for: token, isRenewal: kind == .renewal) {
            let problem = Problem(
                .overloaded, "nothing happened: this token is limited to \(token.requestsPerSecond) requests a second",
                retryAfterMilliseconds: delay)
            return carryOut(
                .respond(ImmediateReply(problem, to: request)), for: request, tokenID: token.id, on: connection)
        }
        if !beginNodeRead(request, tokenID: token?.id, on: connection) {
            var caller = Caller(connection.request.principal)
            caller.isAfterBarrier = isAfterBarrier
            if kind == .secret { caller.randomBytes = gateway.environment.randomBytes(TokenText.secretBytes) }
            if request.body.count > kind.inlineBodyBytesMax {
                return decideOnWorker(request, caller, tokenID: token?.id, on: connection)
            }
            decideHere(request, caller, tokenID: token?.id, on: connection)
        }
        if connection.scratch.key.capacity > HTTPLimits.keptBytesMax { connection.scratch.key = [] }
    }

    private func decideHere(
        _ request: HTTPRequest, _ caller: Caller, tokenID: [UInt8]?, on connection: ServedConnection
    ) {
        let route = connection.request.call.route
        carryOut(
            routes.decide(
                request, route: route, localMember: localMember, caller: caller, scratch: &connection.scratch),
            for: request, tokenID: tokenID, on: connection)
    }

    private func decideOnWorker(
        _ request: HTTPRequest, _ caller: Caller, tokenID: [UInt8]?, on connection: ServedConnection
    ) {
        connection.activity = .job
        gateway.offload { [routes, localMember, route = connection.request.call.route] in
            var scratch = RouteScratch()
            return routes.decide(request, route: route, localMember: localMember, caller: caller, scratch: &scratch)
        } then: { [self] decision in
            guard case .job = connection.activity else { return }
            connection.activity = .none
            carryOut(decision, for: request, tokenID: tokenID, on: connection)
            if !connection.hasRequestInFlight { release(connection, keepAlive: true) }
        }
    }

    private func carryOut(
        _ decision: __owned EndpointDecision, for request: HTTPRequest, tokenID: [UInt8]?,
        on connection: ServedConnection
    ) {
        if gateway.isAuditing { connection.request.audited = AuditRecord(request, decision, tokenID: tokenID) }
        // Without `consume`, the request's body would be copied.
        switch consume decision {
        case .respond(let reply): if !passProbe(request, on: connection) { respond(with: reply, on: connection) }
        case .submit(var body, let timeoutMilliseconds, let pending):
            if pending.showsMachine {
                return submit(ofAgent: body, timeoutMilliseconds: timeoutMilliseconds, pending, on: connection)
            }
            if pending.isRunStart { body = completingRunStart(body) }
            submit(body, timeoutMilliseconds: timeoutMilliseconds, pending, on: connection)
        }
    }

    @inline(__always) func submit(
        _ body: __owned ReplicaRequest.Body, timeoutMilliseconds: UInt64, _ pending: __owned PendingReply,
        on connection: ServedConnection
    ) {
        let isCounted = !connection.channel.origin.isAdmin && gateway.needsAdmission(body)
        guard isCounted || takePlace(for: body, on: connection) else {
            refuseRequest(.waits, on: connection, keepAlive: pending.keepAlive)
            return
        }
        if case .backup = body { reserveBackup(on: connection) }
        let ticket = gateway.submit(
            body, as: connection.request.principal, timeoutMilliseconds: timeoutMilliseconds,
            cost: isCounted ? RequestCost(bytes: connection.requestBytes) : nil, for: self)
        connection.activity = .replica(ticket)
        connection.channel.isOccupied = isCounted
        exchanges.insert(Exchange(connection: connection, pending: pending), at: ticket.slot)
    }

    func respond(with reply: ImmediateReply, on connection: ServedConnection) {
        var reply = reply
        audit(AuditResult(reply), on: connection)
        complete(&reply, for: connection.request.principal)
        reply.keepAlive = reply.keepAlive && staysOpen(connection)
        let offset = connection.channel.output.count
        routes.write(reply, localMember: localMember, into: &connection.channel.output)
        finish(connection.request.call, on: connection, at: offset, keepAlive: reply.keepAlive)
    }

    /// Completes the audit record of the connection's request, if it has one.
    func audit(_ result: @autoclosure () -> AuditResult, on connection: ServedConnection) {
        guard let record = connection.request.audited, case let result = result(),
            record.isChange || result.isDenial
        else { return }
        var entry = AuditEntry(
            principal: connection.request.principal, on: connection.channel, method: "\(record.method.name)",
            path: record.path)
        entry.tokenID = record.tokenID
        entry.result = result.word
        entry.isDenial = result.isDenial
        entry.revision = result.revision
        entry.details = record.details(of: result)
        gateway.audit(entry)
    }
}

extension RouteKind {
    /// A larger body is parsed on the worker.
    fileprivate var inlineBodyBytesMax: Int {
        switch self {
        case .bulk: EndpointLimits.inlineBulkBytesMax
        case .document: EndpointLimits.inlineDocumentBytesMax
        default: .max
        }
    }
}
