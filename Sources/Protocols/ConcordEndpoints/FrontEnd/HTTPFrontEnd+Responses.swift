import ConcordAPI
import ConcordBytes
package import ConcordGateway
import ConcordHTTP
import ConcordModel
package import ConcordReplica

// The way of a reply from the gateway to the channel.

extension HTTPFrontEnd {
    package func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {
        guard let exchange = takeExchange(ticket) else { return }
        let connection = exchange.connection
        connection.request.call.queuedMilliseconds += queuedMilliseconds
        if var request = exchange.pending.postponedRequest, case .answer = reply.result {
            request.keepAlive = exchange.pending.keepAlive
            decide(request, on: connection, isAfterBarrier: true)
            if !connection.hasRequestInFlight { release(connection, keepAlive: true) }
            return
        }
        if exchange.pending.showsMachine, completeAttachment(with: reply, exchange) { return }
        if gateway.isAuditing {
            if reply.withholdsGrant { audit(AuditResult(appliedBy: reply.revision), on: connection) }
            audit(exchange.pending.auditResult(of: reply), on: connection)
        }
        gateway.dropSlowReaders()
        guard connection.channel.stage != .closed else { return }
        if exchange.pending.showsLease, respondIfSecond(with: reply, to: exchange) { return }
        let bytes = reply.result.estimatedBytes
        if bytes > OverloadLimits.smallBytes, case .answer = reply.result,
            gateway.exceedsResponseBytes(for: connection.channel)
        {
            refuseRead(exchange)
        } else if bytes > OverloadLimits.smallBytes, case .outcome(let outcome) = reply.result,
            bytes > OverloadLimits.inlineBytesMax
                || !gateway.responses.hasRoom(forResultOf: 2 * bytes, on: connection.channel)
        {
            respondInTurn(with: reply, size: outcome.resultSize, to: exchange)
        } else if bytes > OverloadLimits.inlineBytesMax {
            // Few of the waiting responses exist at once, but the worker can build them faster than they are freed.
            let heldBytes = max(OverloadLimits.outputBytesMax, bytes / OverloadLimits.waitingResponseShare)
            respondFromWorker(with: reply, to: exchange, holding: heldBytes)
        } else if bytes > HTTPCompression.bodyBytesMin, compression(of: reply, on: connection) != nil {
            respondFromWorker(with: reply, to: exchange, holding: bytes)
        } else if exchange.pending.repeatsManyLabels {
            respondFromWorker(with: reply, to: exchange, holding: connection.requestBytes)
        } else {
            respond(with: reply, to: exchange)
        }
    }

    package func refuse(_ ticket: Ticket) {
        guard let exchange = takeExchange(ticket) else { return }
        guard gateway.member.isReady else {
            // Unlike 429, this sends the client to another member.
            let failure = RequestFailure.noLeader(retryAfterMilliseconds: ReplicaLimits.noLeaderRetryMilliseconds)
            let status = gateway.member.status
            let reply = ReplicaReply(
                id: RequestID(0), result: .failed(failure), revision: status.revision, epoch: status.epoch)
            audit(exchange.pending.auditResult(of: reply), on: exchange.connection)
            return respond(with: reply, to: exchange)
        }
        refuseRequest(.queue, on: exchange.connection, keepAlive: exchange.pending.keepAlive)
        release(exchange.connection, keepAlive: true)
    }

    private func refuseRead(_ exchange: Exchange) {
        refuseRequest(.responseBytes, on: exchange.connection, keepAlive: exchange.pending.keepAlive)
        release(exchange.connection, keepAlive: true)
    }

    @inline(__always) private func takeExchange(_ ticket: Ticket) -> Exchange? {
        guard var exchange = exchanges.remove(at: ticket.slot) else { return nil }
        if !vacate(exchange.connection) { exchange.pending.keepAlive = false }
        return exchange
    }

    /// Inlined, this would make its caller copy the whole exchange.
    /// - Returns: whether the connection stays open.
    @inline(never) private func vacate(_ connection: ServedConnection) -> Bool {
        connection.activity = .none
        connection.channel.isOccupied = false
        if connection.holdsPlace { endWait(on: connection) }
        return staysOpen(connection)
    }

    func respond(with reply: ReplicaReply, to exchange: Exchange) {
        let (connection, channel) = (exchange.connection, exchange.connection.channel)
        let (offset, requestBytes) = (channel.output.count, connection.requestBytes)
        routes.write(reply, for: exchange.pending, localMember: localMember, into: &channel.output)
        finish(connection.request.call, on: connection, at: offset, keepAlive: true)
        switch reply.result {
        case .watch(let starts) where !exchange.pending.isHead:
            connection.activity = .watches
            holdPlace(on: connection)
            // The connection ends with its watches, which gives this back.
            channel.share.take(starts.count * OverloadLimits.watchBytes + 2 * requestBytes, of: gateway.pools.memory)
            connection.isChunked = exchange.pending.isChunked
            gateway.wakeFrontEnds()
            gateway.markDirty(channel)
            watches.begin(exchange.pending.watched ?? [], starts, as: connection.request.principal, on: channel)
            if isStopping { watches.endAll(.stopping) }
        case .backup(let source) where !exchange.pending.isHead:
            connection.isChunked = exchange.pending.isChunked
            beginBackup(source, on: connection, keepAlive: exchange.pending.keepAlive)
        default:
            releaseBackup(of: connection)
            release(connection, keepAlive: exchange.pending.keepAlive)
        }
    }

    /// A single node is sent as it is, because its entity tag stands for its bytes.
    private func compression(of reply: ReplicaReply, on connection: ServedConnection) -> HTTPCompression? {
        guard connection.request.acceptsGzip, case .answer(let answer) = reply.result else { return nil }
        return if case .node = answer { nil } else { gateway.environment.compression }
    }

    private func respondFromWorker(with reply: ReplicaReply, to exchange: Exchange, holding heldBytes: Int) {
        let (connection, channel) = (exchange.connection, exchange.connection.channel)
        connection.activity = .job
        // This bounds the number of waiting jobs. The response counts with its real size once it exists.
        channel.held.responses = heldBytes
        let isRead = if case .answer = reply.result { true } else { false }
        gateway.account(channel)
        gateway.offload { [encode = encoder(of: reply, for: exchange)] in
            encode(reply)
        } then: { [self] bytes in
            guard case .job = connection.activity else { return }
            channel.held.responses = 0
            gateway.account(channel)
            if isRead, bytes.count > OverloadLimits.outputBytesMax, gateway.exceedsResponseBytes(for: channel) {
                return refuseRead(exchange)
            }
            send(bytes, for: exchange)
        }
    }

    /// The client of a write whose result finds no memory learns no more than after a timeout, and may ask again.
    @inline(never) private func respondInTurn(
        with reply: ReplicaReply, size: (items: Int, bytes: Int), to exchange: Exchange
    ) {
        let connection = exchange.connection
        connection.activity = .job
        let isWanted = { if case .job = connection.activity { true } else { false } }
        let (id, revision, epoch) = (reply.id, reply.revision, reply.epoch)
        gateway.responses.encode(
            reply, size: (size.items, size.bytes, 2 * size.bytes), on: connection.channel, while: isWanted,
            encoder(of: reply, for: exchange)
        ) { [self] bytes in
            if let bytes { return send(bytes, for: exchange) }
            gateway.metrics.countRefusal(.responseBytes)
            respond(
                with: ReplicaReply(id: id, result: .failed(.outcomeUnknown), revision: revision, epoch: epoch),
                to: exchange)
        }
    }

    private func encoder(of reply: ReplicaReply, for exchange: Exchange) -> @Sendable (ReplicaReply) -> [UInt8] {
        let compression = compression(of: reply, on: exchange.connection)
        return { [routes, localMember, pending = exchange.pending] reply in
            var output = ByteQueue()
            routes.write(reply, for: pending, localMember: localMember, into: &output)
            return compression?.compressed(message: output.storage) ?? output.storage
        }
    }

    private func send(_ response: [UInt8], for exchange: Exchange) {
        let (connection, offset) = (exchange.connection, exchange.connection.channel.output.count)
        connection.channel.append(response)
        finish(connection.request.call, on: connection, at: offset, keepAlive: true)
        release(connection, keepAlive: exchange.pending.keepAlive && staysOpen(connection))
    }

    // MARK: The front end's own responses

    /// Responds to the connection's request with 429.
    func refuseRequest(_ reason: OverloadReason, on connection: ServedConnection, keepAlive: Bool) {
        refuse(
            connection.request.call, reason, on: connection, isHead: connection.request.method == .head,
            keepAlive: keepAlive)
    }

    /// Responds with 429.
    func refuse(
        _ call: Call, _ reason: OverloadReason, on connection: ServedConnection, isHead: Bool, keepAlive: Bool
    ) {
        let (keepAlive, offset) = (keepAlive && staysOpen(connection), connection.channel.output.count)
        let user = reason == .queue || reason == .address ? nil : connection.channel.share.tokenText
        if let service {
            let response = service.response(to: Problem(.overloaded, reason.detail(for: user)))
            response.write(isHead: isHead, keepAlive: keepAlive, to: connection.channel)
        } else {
            routes.write(
                reason, for: user, isHead: isHead, keepAlive: keepAlive, localMember: localMember,
                into: &connection.channel.output
            )
        }
        gateway.metrics.countRefusal(reason)
        finish(Call(route: call.route), on: connection, at: offset, keepAlive: keepAlive)
    }

    /// Responds with an error after which the connection cannot continue.
    func fail(_ call: Call, _ problem: Problem, on connection: ServedConnection, isHead: Bool) {
        let offset = connection.channel.output.count
        if let service {
            service.response(to: problem).write(isHead: isHead, keepAlive: false, to: connection.channel)
        } else {
            routes.write(problem, isHead: isHead, localMember: localMember, into: &connection.channel.output)
        }
        finish(call, on: connection, at: offset, keepAlive: false)
    }

    // MARK: The end of a request

    func staysOpen(_ connection: ServedConnection) -> Bool {
        !isStopping && !connection.closesAfterResponse && connection.channel.origin.excess == nil
    }

    /// Records the response that begins at `offset` in the connection's output.
    func finish(_ call: Call, on connection: ServedConnection, at offset: Int, keepAlive: Bool) {
        let channel = connection.channel
        connection.requestBytes = 0
        connection.updateHeldBytes()
        if !keepAlive { channel.stage = .closing }
        // Taking the status from "HTTP/1.1 200" covers every writer of responses.
        var status = 0
        for position in offset + 9..<offset + 12 { status = status * 10 + Int(channel.output[position] & 0x0F) }
        if status >= 400 { noteError(status, of: call, on: connection, at: offset) }
        gateway.finish(call, result: status, in: metrics, on: channel) {
            SlowRequest(
                method: "\(connection.request.method.name)",
                path: String(decoding: connection.request.path?.bytes ?? [], as: UTF8.self), status: status)
        }
        if service == nil, call.route < otherRoute, gateway.isSampleDue() { sample(call, on: connection) }
        connection.request.path = nil
    }

    @inline(never) private func noteError(_ status: Int, of call: Call, on connection: ServedConnection, at offset: Int)
    {
        if status == 401 { nameInvalidToken(on: connection, at: offset) }
        guard service == nil, call.route < otherRoute, Endpoint.all[call.route].action == .register else { return }
        let output = connection.channel.output
        let body = output.storage[(output.head + offset)...].drop { $0 != UInt8(ascii: "{") }
        let path = String(decoding: connection.request.path?.bytes ?? [], as: UTF8.self)
        let detail = JSONDocument.decodeReply(Problem.self, from: Array(body))?.detail ?? "status \(status)"
        gateway.notices.append(
            .registrationRefused(
                address: connection.channel.origin.address ?? "", reason: TokenText.redacted("\(path): \(detail)")))
    }

    /// A challenge names an error only if the request had a token (RFC 6750 §3.1), which the writers do not know.
    private func nameInvalidToken(on connection: ServedConnection, at offset: Int) {
        guard [.token, .invalid].contains(connection.request.principal.kind) else { return }
        let length = connection.channel.output.count - offset
        connection.channel.output.write { writer in
            guard let realm = writer.bytes.suffix(length).firstRange(of: Array("\(ReplyWriter.challenge)".utf8)) else {
                return
            }
            writer.bytes.insert(contentsOf: #", error="invalid_token""#.utf8, at: realm.upperBound)
        }
    }

    /// Lets the connection's next request start, once a response that was not immediate is fully buffered.
    func release(_ connection: ServedConnection, keepAlive: Bool) {
        connection.activity = .none
        connection.updatePhase(now: gateway.now, isNewRequest: true)
        if !keepAlive { connection.channel.stage = .closing }
        gateway.markRunnable(connection.channel)
        gateway.markDirty(connection.channel)
    }
}
