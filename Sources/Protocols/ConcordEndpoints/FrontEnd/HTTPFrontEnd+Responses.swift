import ConcordAPI
import ConcordBytes
package import ConcordGateway
import ConcordHTTP
import ConcordModel
package import ConcordReplica

// The way of a reply from the gateway to the channel.

extension HTTPFrontEnd {
    @specialized(where Routes == Endpoints)
    package func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {
        guard var exchange = takeExchange(ticket) else { return }
        let connection = exchange.connection
        exchange.request.call.queuedMilliseconds += queuedMilliseconds
        if var request = exchange.pending.postponedRequest, case .answer = reply.result {
            request.keepAlive = exchange.pending.keepAlive
            decide(request, exchange.request, on: connection, isAfterBarrier: true)
            if !connection.hasRequestInFlight { release(connection, keepAlive: true) }
            return
        }
        if let audited = exchange.request.audited {
            if reply.withholdsGrant { audit(audited, AuditResult(appliedBy: reply.revision), on: connection) }
            audit(audited, exchange.pending.auditResult(of: reply), on: connection)
        }
        gateway.dropSlowReaders()
        guard connection.channel.stage != .closed else { return }
        let bytes = reply.result.estimatedBytes
        if case .answer = reply.result, bytes > OverloadLimits.smallBytes, gateway.exceedsResponseBytes {
            refuseRead(exchange)
        } else if bytes > OverloadLimits.inlineBytesMax {
            respondFromWorker(with: reply, to: exchange)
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
            audit(exchange.request.audited, exchange.pending.auditResult(of: reply), on: exchange.connection)
            return respond(with: reply, to: exchange)
        }
        refuse(exchange.request, .queue, on: exchange.connection, keepAlive: exchange.pending.keepAlive)
        release(exchange.connection, keepAlive: true)
    }

    private func refuseRead(_ exchange: Exchange) {
        refuse(exchange.request, .responseBytes, on: exchange.connection, keepAlive: exchange.pending.keepAlive)
        release(exchange.connection, keepAlive: true)
    }

    private func takeExchange(_ ticket: Ticket) -> Exchange? {
        guard var exchange = exchanges.remove(at: ticket.slot) else { return nil }
        exchange.connection.activity = .none
        exchange.connection.channel.isOccupied = false
        if !staysOpen(exchange.connection) { exchange.pending.keepAlive = false }
        return exchange
    }

    private func respond(with reply: ReplicaReply, to exchange: Exchange) {
        let (connection, channel) = (exchange.connection, exchange.connection.channel)
        let offset = channel.output.count
        routes.write(reply, for: exchange.pending, localMember: localMember, into: &channel.output)
        finish(exchange.request, on: connection, at: offset, keepAlive: true)
        switch reply.result {
        case .watch(let starts) where !exchange.pending.isHead:
            connection.activity = .watches
            connection.watchRecord = exchange.request.audited
            gateway.markDirty(channel)
            watches.begin(exchange.pending.watched ?? [], starts, as: exchange.request.principal, on: channel)
            if isStopping { watches.endAll(.stopping) }
        case .backup(let source) where !exchange.pending.isHead:
            beginBackup(source, on: connection, keepAlive: exchange.pending.keepAlive)
        default:
            releaseBackup(of: connection)
            release(connection, keepAlive: exchange.pending.keepAlive)
        }
    }

    private func respondFromWorker(with reply: ReplicaReply, to exchange: Exchange) {
        let (connection, channel) = (exchange.connection, exchange.connection.channel)
        connection.activity = .job
        // This bounds the number of waiting jobs. The response counts with its real size once it exists.
        channel.held.responses = OverloadLimits.outputBytesMax
        let isRead = if case .answer = reply.result { true } else { false }
        gateway.account(channel)
        gateway.offload { [routes, localMember, pending = exchange.pending] in
            var output = ByteQueue()
            routes.write(reply, for: pending, localMember: localMember, into: &output)
            return output.storage
        } then: { [self] bytes in
            guard case .job = connection.activity else { return }
            channel.held.responses = 0
            gateway.account(channel)
            if isRead, bytes.count > OverloadLimits.outputBytesMax, gateway.exceedsResponseBytes {
                return refuseRead(exchange)
            }
            let offset = channel.output.count
            channel.append(bytes)
            finish(exchange.request, on: connection, at: offset, keepAlive: true)
            release(connection, keepAlive: exchange.pending.keepAlive && staysOpen(connection))
        }
    }

    // MARK: The front end's own responses

    /// Responds with 429.
    func refuse(_ record: RequestRecord, _ reason: OverloadReason, on connection: HTTPConnection, keepAlive: Bool) {
        let (keepAlive, offset) = (keepAlive && staysOpen(connection), connection.channel.output.count)
        routes.write(
            reason, isHead: record.method == .head, keepAlive: keepAlive, localMember: localMember,
            into: &connection.channel.output)
        gateway.metrics.countRefusal(reason)
        var record = record
        record.call.startNanoseconds = nil
        finish(record, on: connection, at: offset, keepAlive: keepAlive)
    }

    /// Responds with an error after which the connection cannot continue.
    func fail(_ record: RequestRecord, _ problem: Problem, on connection: HTTPConnection) {
        let offset = connection.channel.output.count
        routes.write(problem, keepAlive: false, localMember: localMember, into: &connection.channel.output)
        finish(record, on: connection, at: offset, keepAlive: false)
    }

    // MARK: The end of a request

    func staysOpen(_ connection: HTTPConnection) -> Bool {
        !isStopping && !connection.closesAfterResponse && connection.channel.origin.excess == nil
    }

    /// Records the response that begins at `offset` in the connection's output.
    func finish(_ record: RequestRecord, on connection: HTTPConnection, at offset: Int, keepAlive: Bool) {
        let channel = connection.channel
        connection.requestBytes = 0
        connection.updateHeldBytes()
        if !keepAlive { channel.stage = .closing }
        // Taking the status from "HTTP/1.1 200" covers every writer of responses.
        var status = 0
        for position in offset + 9..<offset + 12 { status = status * 10 + Int(channel.output[position] & 0x0F) }
        gateway.finish(record.call, result: status, in: metrics, on: channel) {
            SlowRequest(
                method: "\(record.method.name)", path: String(decoding: record.path ?? [], as: UTF8.self),
                status: status)
        }
    }

    /// Lets the connection's next request start, once a response that was not immediate is fully buffered.
    func release(_ connection: HTTPConnection, keepAlive: Bool) {
        connection.activity = .none
        connection.updatePhase(now: gateway.now, isNewRequest: true)
        if !keepAlive { connection.channel.stage = .closing }
        gateway.markRunnable(connection.channel)
        gateway.markDirty(connection.channel)
    }
}
