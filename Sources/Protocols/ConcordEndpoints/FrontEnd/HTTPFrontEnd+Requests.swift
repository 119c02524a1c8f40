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
    var path: ArraySlice<UInt8>?
    var principal = Principal.anonymous
    /// `nil` without an audit log.
    var audited: AuditedRequest?

    init(route: Int) { call = Call(route: route) }
}

typealias AuditedRequest = (record: AuditRecord, principal: Principal)

extension HTTPFrontEnd {
    /// Starts a complete request, or refuses it before any work is spent on it.
    func begin(_ request: HTTPRequest, on connection: HTTPConnection) {
        var record = RequestRecord(route: routes.route(of: request))
        record.method = request.method
        record.path = request.path
        connection.requestBytes = request.bytesCount
        let kind = routes.kind(ofRoute: record.call.route)
        if let reason = refusal(on: connection, isUrgent: kind.isUrgent) {
            return refuse(record, reason, on: connection, keepAlive: request.keepAlive)
        }
        record.call.startNanoseconds = gateway.environment.nanoseconds()
        guard !connection.channel.lacksTLS || kind == .healthCheck else {
            let problem = Problem(.invalidRequest, "this port requires TLS: use https:// instead of http://")
            return fail(record, problem, on: connection)
        }
        record.principal = principal(of: request, on: connection)
        decide(request, record, on: connection, isAfterBarrier: false)
    }

    private func refusal(on connection: HTTPConnection, isUrgent: Bool) -> OverloadReason? {
        if connection.requestBytes > OverloadLimits.smallBytes {
            connection.updateHeldBytes()
            gateway.account(connection.channel)
            if gateway.exceedsRequestBytes(share: isUrgent ? .urgent : .ordinary) { return .requestBytes }
        }
        if isUrgent { return nil }
        if let reason = connection.channel.origin.excess { return reason }
        // A client that pipelines does not slow down when responses do. Only its newest request is kept.
        return gateway.isShedding && !connection.channel.input.isEmpty ? .queue : nil
    }

    private func principal(of request: HTTPRequest, on connection: HTTPConnection) -> Principal {
        if connection.channel.origin.isAdmin { return .local }
        return connection.bearer.principal(of: request) ?? connection.channel.certificate
    }

    /// Applies the caller's rate limit and routes the request.
    func decide(_ request: HTTPRequest, _ record: RequestRecord, on connection: HTTPConnection, isAfterBarrier: Bool) {
        let kind = routes.kind(ofRoute: record.call.route)
        var caller = Caller(record.principal)
        caller.isAfterBarrier = isAfterBarrier
        if kind == .secret { caller.randomBytes = gateway.environment.randomBytes(TokenText.secretBytes) }
        let token = gateway.trackedToken(of: caller.principal, on: connection.channel)
        let decision: HTTPDecision<Routes.Pending>
        if let token, !isAfterBarrier, let delay = gateway.delay(for: token, isRenewal: kind == .renewal) {
            let problem = Problem(
                .overloaded, "nothing happened: this token is limited to \(token.requestsPerSecond) requests a second",
                retryAfterMilliseconds: delay)
            decision = .respond(ImmediateReply(problem, to: request))
        } else if kind == .bulk, request.body.count > OverloadLimits.inlineBytesMax / 2 {
            return decideOnWorker(request, record, caller, tokenID: token?.id, on: connection)
        } else {
            decision = routes.decide(request, localMember: localMember, caller: caller)
        }
        carryOut(decision, for: request, record, tokenID: token?.id, on: connection)
    }

    private func decideOnWorker(
        _ request: HTTPRequest, _ record: RequestRecord, _ caller: Caller, tokenID: [UInt8]?,
        on connection: HTTPConnection
    ) {
        connection.activity = .job
        gateway.offload { [routes, localMember] in
            routes.decide(request, localMember: localMember, caller: caller)
        } then: { [self] decision in
            guard case .job = connection.activity else { return }
            connection.activity = .none
            carryOut(decision, for: request, record, tokenID: tokenID, on: connection)
            if !connection.hasRequestInFlight { release(connection, keepAlive: true) }
        }
    }

    private func carryOut(
        _ decision: HTTPDecision<Routes.Pending>, for request: HTTPRequest, _ record: RequestRecord, tokenID: [UInt8]?,
        on connection: HTTPConnection
    ) {
        var record = record
        if gateway.isAuditing { record.audited = (AuditRecord(request, decision, tokenID: tokenID), record.principal) }
        switch decision {
        case .respond(var reply):
            audit(record.audited, AuditResult(reply), on: connection)
            reply.fillMetrics(renderMetrics)
            reply.keepAlive = reply.keepAlive && staysOpen(connection)
            let offset = connection.channel.output.count
            routes.write(reply, localMember: localMember, into: &connection.channel.output)
            finish(record, on: connection, at: offset, keepAlive: reply.keepAlive)
        case .submit(let body, _, let pending) where body.waitsForChange && isAtWaitingLimit:
            refuse(record, .waits, on: connection, keepAlive: pending.keepAlive)
        case .submit(let body, let timeoutMilliseconds, let pending):
            if body.waitsForChange { record.call.startNanoseconds = nil }
            if case .backup = body { reserveBackup(on: connection) }
            let isCounted = !connection.channel.origin.isAdmin && gateway.needsAdmission(body)
            let ticket = gateway.submit(
                body, as: record.principal, timeoutMilliseconds: timeoutMilliseconds,
                cost: isCounted ? RequestCost(bytes: connection.requestBytes) : nil, for: self)
            connection.activity = .replica(ticket)
            connection.channel.isOccupied = isCounted
            exchanges.insert(Exchange(connection: connection, request: record, pending: pending), at: ticket.slot)
        }
    }

    private var isAtWaitingLimit: Bool {
        watches.count + gateway.member.status.waitingRequests >= ConnectionLimits.waitingConnectionsMax
    }

    /// Completes the audit record of a request, if it has one.
    func audit(_ request: AuditedRequest?, _ result: @autoclosure () -> AuditResult, on connection: HTTPConnection) {
        guard case (let record, let principal)? = request, case let result = result(),
            record.isChange || result.isDenial
        else { return }
        var entry = AuditEntry(
            principal: principal, on: connection.channel, method: "\(record.method.name)", path: record.path)
        entry.tokenID = record.tokenID
        entry.result = result.word
        entry.isDenial = result.isDenial
        entry.revision = result.revision
        entry.details = record.details(of: result)
        gateway.audit(entry)
    }
}
