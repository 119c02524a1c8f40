internal import ConcordAPI
internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import ConcordReplica

/// What a member keeps about its callers.
struct MemberAccess {
    var audit: AuditLog?
    var rates = TokenRates()
    /// The version of the tokens and roles against which all watches were last checked.
    var watchedVersion: UInt128 = 0
}

/// Who uses a connection.
struct ConnectionAccess {
    var isAdminSocket = false
    var bearer = BearerReader()
    /// The sender of the latest request, and therefore of the connection's watches.
    var principal = Principal.anonymous
    /// A caller that had no rate limit in this version of the tokens.
    var unlimited: (principal: Principal, version: UInt128)?
    /// The request in flight, if there is an audit log.
    var auditRecord: AuditRecord?
    /// The request that began the connection's watches, if there is an audit log.
    var watchRecord: AuditRecord?
}

extension ClientConnections {
    /// Identifies the caller, applies its rate limit, and routes the request.
    func decide(
        _ request: HTTPRequest, on connection: ClientConnection, isAfterBarrier: Bool, now: UInt64
    ) -> EndpointDecision {
        var caller = Caller(principal(of: request, on: connection))
        caller.isAfterBarrier = isAfterBarrier
        if Endpoints.needsRandomBytes(request) { caller.randomBytes = SystemRandom.bytes(count: TokenText.secretBytes) }
        connection.access.principal = caller.principal
        let token = caller.principal.bytes.isEmpty ? nil : trackedToken(of: caller.principal, on: connection)
        let decision: EndpointDecision
        if let token, token.requestsPerSecond > 0, !isAfterBarrier,
            let delay = access.rates.delay(for: token, isRenewal: Endpoints.isRenewal(request), now: now)
        {
            decision = Endpoints.refuse(request, overRateOf: token, retryAfterMilliseconds: delay)
        } else {
            decision = endpoints.decide(request, localMember: localMember, caller: caller)
        }
        guard access.audit != nil else { return decision }
        connection.access.auditRecord = AuditRecord(request, decision, tokenID: token?.id)
        if case .respond(let reply) = decision { audit(AuditResult(reply), on: connection) }
        return decision
    }

    /// Returns the caller's token if the audit log or a rate limit needs it. Rights do not depend on this.
    private func trackedToken(of principal: Principal, on connection: ClientConnection) -> AccessToken? {
        let version = localMember.access.version
        if access.audit == nil, let known = connection.access.unlimited, known == (principal, version) { return nil }
        let token = localMember.access.token(of: principal)
        if token?.requestsPerSecond == 0 { connection.access.unlimited = (principal, version) }
        return token
    }

    /// Decides a request again that has waited for this member to catch up.
    func resume(_ request: HTTPRequest, on connection: ClientConnection, now: UInt64) {
        let offset = connection.output.count
        take(request, on: connection, isAfterBarrier: true, now: now)
        if connection.pending == nil {
            recordResponse(on: connection, at: offset)
            finishAnswer(on: connection, keepAlive: connection.stage == .open, now: now)
        }
        markDirty(connection)
    }

    private func principal(of request: HTTPRequest, on connection: ClientConnection) -> Principal {
        if connection.access.isAdminSocket { return .local }
        if let bearer = connection.access.bearer.principal(of: request) { return bearer }
        guard let name = connection.certificateName else { return .anonymous }
        return Principal(certificate: [UInt8](name.utf8))
    }

    /// Turns the reply to a DNS query into a refusal while this member waits for the cluster's first token.
    func unlessLocked(_ reply: ReplicaReply) -> ReplicaReply {
        guard endpoints.settings.requiresTokens, !localMember.access.isEnabled, case .answer = reply.result else {
            return reply
        }
        var refusal = reply
        refusal.result = .failed(.denied(.unauthenticated))
        return refusal
    }

    package func startAuditing(to log: AuditLog) { access.audit = log }

    /// Records the requests that are still in flight when the member exits.
    func closeAuditLog() {
        for connection in connections.elements { audit(AuditResult(), on: connection) }
        access.audit?.flush(milliseconds: 400)
    }

    /// Completes the audit record of the connection's request, if it has one.
    func audit(_ result: @autoclosure () -> AuditResult, on connection: ClientConnection) {
        guard let record = connection.access.auditRecord.take() else { return }
        write(record, result(), on: connection)
    }

    func audit(_ reply: ReplicaReply, for pending: PendingReply, on connection: ClientConnection) {
        guard let record = connection.access.auditRecord.take() else { return }
        if case .watch = reply.result { connection.access.watchRecord = record }
        if reply.withholdsGrant { write(record, AuditResult(appliedBy: reply.revision), on: connection) }
        write(record, AuditResult(reply, for: pending), on: connection)
    }

    func audit(endOfWatch denial: AccessDenial, on connection: ClientConnection) {
        if let record = connection.access.watchRecord { write(record, AuditResult(denial), on: connection) }
    }

    /// Returns the fields that name a caller in the audit log.
    func auditFields(of principal: Principal, tokenID: [UInt8]? = nil) -> [(StaticString, LogValue)] {
        var fields: [(StaticString, LogValue)] = [("caller", "\(principal.kind)")]
        // This member may have learned of the token only while the request waited.
        if let id = tokenID ?? localMember.access.token(of: principal)?.id {
            fields.append(("id", .text(String(decoding: id, as: UTF8.self))))
        } else if !principal.name.isEmpty {
            fields.append(("claimed", .text(String(decoding: principal.name, as: UTF8.self))))
        }
        return fields
    }

    private func write(_ record: AuditRecord, _ result: AuditResult, on connection: ClientConnection) {
        guard record.isChange || result.isDenial else { return }
        var fields = auditFields(of: connection.access.principal, tokenID: record.tokenID)
        if let host = connection.host { fields.append(("address", "\(host)")) }
        fields += [("method", "\(record.method.name)"), ("path", .text(record.path)), ("result", .text(result.word))]
        if let revision = result.revision { fields.append(("revision", .number(revision.rawValue))) }
        let (time, details) = (SystemClock.wallMilliseconds(), record.details(of: result))
        for detail in details.isEmpty ? [nil] : details.map(Optional.init) {
            access.audit?.append(
                LogLine.encode(
                    wallMilliseconds: time, level: result.isDenial ? .warning : .info, event: "audit",
                    fields: fields + (detail.map { [("detail", .text($0))] } ?? [])))
        }
    }
}
