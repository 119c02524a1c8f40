import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// Commands for the log. Consecutive writes of a connection share one, so a client that pipelines is not held to one
// write per round trip.

extension ZooKeeperFrontEnd {
    /// Submits the writes at the front of the queue.
    func submitWrites(of connection: ZooKeeperConnection, _ state: StateMachine) {
        guard let attachment = connection.attachment else { return }
        var write = SessionWrite(attachment: attachment, identities: connection.identities, requests: [])
        var records: [AuditedStep] = []
        var (stepsCount, bytesCount, work) = (0, 0, 0)
        let share = min(ModelLimits.stepsPerCommandMax, ZooKeeperLimits.stepsPerRound / (gateway.queuedCount + 1))
        let context = WriteStep.Context(
            identities: connection.identities, containerDelayMilliseconds: settings.containerDelayMilliseconds)
        let caller = state.isAccessEnabled ? caller(connection, state) : nil
        for index in connection.queue.indices {
            guard case .write(let sent, _) = connection.queue[index].request, connection.queue[index].result == nil,
                write.requests.isEmpty || stepsCount + sent.count <= share, work < ModelLimits.extraWorkPerEntry,
                admitRequest(at: index, of: connection)
            else { break }
            if connection.queue[index].resolved == nil, connection.queue[index].isLargeWrite {
                guard write.requests.isEmpty else { break }
                return resolveOnWorker(sent, in: context, for: connection)
            }
            let steps = connection.queue[index].resolved ?? context.resolve(sent)
            let size = steps.reduce(0) { $0 + $1.bytesCount }
            if let caller, let result = refusal(of: steps, by: caller, state) {
                guard write.requests.isEmpty else { break }
                return refuseFirstWrite(of: connection, sent, result)
            }
            guard write.requests.isEmpty || bytesCount + size <= ZooKeeperLimits.queuedBytesMax else { break }
            if gateway.isAuditing {
                records += sent.enumerated().map { position, step in
                    AuditedStep(
                        entry: auditEntry("\(step.code)", step.path, connection), request: write.requests.count,
                        position: position, isCheck: step.code == .check)
                }
            }
            connection.queue[index].resolved = nil
            write.requests.append(steps)
            work += steps.reduce(0) { $0 + $1.work }
            (stepsCount, bytesCount) = (stepsCount + sent.count, bytesCount + size)
        }
        workLeft -= stepsCount
        let cost = RequestCost(count: max(1, stepsCount), bytes: bytesCount)
        submit(.write(write), of: connection, count: write.requests.count, cost: cost, records)
    }

    private func resolveOnWorker(
        _ sent: [WriteStep], in context: WriteStep.Context, for connection: ZooKeeperConnection
    ) {
        connection.isWaiting = true
        gateway.offload {
            context.resolve(sent)
        } then: { [self] steps in
            connection.isWaiting = false
            guard connection.isOpen else { return }
            connection.queue[connection.queue.startIndex].resolved = steps
            schedule(connection)
        }
    }

    /// Starts, resumes or closes the connection's session.
    func submit(_ operation: ZooKeeperOperation, of connection: ZooKeeperConnection) {
        var name: String?
        var cost: RequestCost? = RequestCost(bytes: 0)
        switch operation {
        case .openSession: name = "openSession"
        case .closeSession: name = "closeSession"
        // A session that cannot be resumed in time ends, so this goes first like a renewal.
        case .resumeSession, .write, .importNodes, .raiseRevision: cost = nil
        }
        let records = gateway.isAuditing ? name.map { [AuditedStep(entry: auditEntry($0, [], connection))] } : nil
        submit(operation, of: connection, count: 1, cost: cost, records ?? [])
    }

    private func submit(
        _ operation: ZooKeeperOperation, of connection: ZooKeeperConnection, count: Int, cost: RequestCost?,
        _ records: [AuditedStep]
    ) {
        let principal = if case .write = operation { connection.principal } else { connection.owner }
        if cost != nil, gateway.isShedding { gateway.metrics.countRefusal(.queue) }
        let ticket = gateway.submit(
            .write(.zooKeeper(operation), .none), as: principal, timeoutMilliseconds: connection.timeoutMilliseconds,
            cost: cost, for: self)
        connection.isWaiting = true
        submissions.insert(.command(connection, count: count, requestedAt: now, records), at: ticket.slot)
    }

    /// Gives the first `count` requests their results. If these are unknown, the connection ends, and the next
    /// attachment of the session keeps the command from taking effect later.
    func finishCommand(
        of connection: ZooKeeperConnection, count: Int, requestedAt: UInt64, _ result: ReplicaReply.Result
    ) {
        guard let first = connection.queue.first else { return }
        let indices = connection.queue.indices.prefix(count)
        switch (result, first.request) {
        case (.failed(.overloaded), _): connection.notBefore = now + ZooKeeperLimits.sweepMilliseconds
        case (.failed(.noSpace), .write): refuseForSpace(count, of: connection)
        case (.failed(.denied), .connect): refuse(connection, "a session needs the right leases:write")
        case (.failed(.denied), _): refuse(connection, "the client's token is no longer valid")
        case (.outcome(let outcome), .connect(let request)):
            attach(connection, after: request, requestedAt: requestedAt, outcome)
        case (.outcome(let outcome), .closeSession) where outcome.first?.status == .leaseEnded:
            connection.queue[indices.lowerBound].result = .applied([])
            connection.deservesRenewal = false
        case (.outcome(let outcome), .write) where outcome.znodeResults.count == count:
            var revision = outcome.revision.rawValue
            for (index, result) in zip(indices, outcome.znodeResults).reversed() {
                (connection.queue[index].result, connection.queue[index].revision) = (result, Revision(revision))
                guard case .applied = result, case .write(let steps, _) = connection.queue[index].request else {
                    continue
                }
                if steps.contains(where: { $0.code != .check }) { revision -= 1 }
            }
        // Only a leader of an earlier release refuses a session for this.
        case (.failed(.noSpace), _): refuse(connection, "the disks are full")
        default: refuse(connection, "a write has timed out, or its session has ended or moved")
        }
    }

    private func attach(
        _ connection: ZooKeeperConnection, after request: ConnectRequest, requestedAt: UInt64, _ outcome: Outcome
    ) {
        if outcome.first?.status == .leaseGranted {
            connection.attachment = SessionAttachment(session: LeaseID(outcome.revision.rawValue), number: 1)
            connection.renewedAt = requestedAt
            connection.deservesRenewal = false
        } else if let number = outcome.first?.number {
            connection.attachment = SessionAttachment(session: LeaseID(request.session), number: UInt64(number))
        } else if case .refused(let refusal) = outcome.verdict, refusal.code != .leaseExpired {
            refuse(connection, "the cluster refused the session: " + (refusal.share?.refusalText ?? "\(refusal.code)"))
        }
        // A session that has ended meanwhile is reported when the request is served again.
    }

    func answer(
        _ steps: [WriteStep], isMulti: Bool, _ result: ZNodeResult, into writer: inout ByteWriter
    ) throws(ZooKeeperError) {
        switch result {
        case .applied(let results):
            for (step, result) in zip(steps, results) { step.write(result, isInMulti: isMulti, into: &writer) }
        case .failed(let position, let error):
            guard isMulti else { throw error }
            for index in steps.indices {
                writer.writeMultiError(index < position ? nil : index == position ? error : .runtimeInconsistency)
            }
        }
        if isMulti { writer.writeMultiEnd() }
    }
}

extension Outcome {
    /// The command's own result, unless it was refused.
    var first: OperationResult? { if case .applied(let results) = verdict { results.first } else { nil } }
}
