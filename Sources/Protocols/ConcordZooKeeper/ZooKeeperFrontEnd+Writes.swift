import ConcordBytes
import ConcordModel
import ConcordReplica

// Commands for the log. Consecutive writes of a connection share one, so a client that pipelines is not held to one
// write per round trip.

extension ZooKeeperFrontEnd {
    /// Submits the writes at the front of the queue.
    func submitWrites(of connection: ZooKeeperConnection) {
        guard let attachment = connection.attachment else { return }
        var write = SessionWrite(attachment: attachment, identities: connection.identities, requests: [])
        var records: [ZooKeeperAuditRecord] = []
        var (stepsCount, bytesCount, work) = (0, 0, 0)
        for index in connection.queue.indices {
            guard case .write(let sent, _) = connection.queue[index].request, connection.queue[index].result == nil,
                stepsCount + sent.count <= ModelLimits.stepsPerCommandMax, work < ModelLimits.extraWorkPerEntry,
                admitRequest(at: index, of: connection)
            else { break }
            let delay = settings.containerDelayMilliseconds
            var steps = sent.map { $0.resolved(for: connection.identities, containerDelayMilliseconds: delay) }
            var size = steps.reduce(0) { $0 + $1.bytesCount }
            if size > ZooKeeperLimits.stepsBytesMax { (steps, size) = ([.fail(.badArguments)], 0) }
            guard write.requests.isEmpty || bytesCount + size <= ZooKeeperLimits.queuedBytesMax else { break }
            if audit != nil {
                records += sent.map { auditRecord($0.code, $0.path, connection, request: write.requests.count) }
            }
            write.requests.append(steps)
            work += steps.reduce(0) { $0 + $1.work }
            (stepsCount, bytesCount) = (stepsCount + sent.count, bytesCount + size)
        }
        workLeft -= stepsCount
        submit(.write(write), of: connection, count: write.requests.count, records)
    }

    func submit(
        _ operation: ZooKeeperOperation, of connection: ZooKeeperConnection, count: Int = 1,
        _ records: [ZooKeeperAuditRecord] = []
    ) {
        var (records, principal) = (records, connection.certificate)
        switch operation {
        case .write: principal = connection.principal
        case .openSession where audit != nil: records = [auditRecord(named: "openSession", [], connection)]
        case .closeSession where audit != nil: records = [auditRecord(.closeSession, [], connection)]
        case .openSession, .resumeSession, .closeSession, .importNodes: break
        }
        connection.isWriting = true
        submit(
            .write(.zooKeeper(operation), .none), .command(connection, count: count, requestedAt: now, records),
            as: principal, timeoutMilliseconds: connection.timeoutMilliseconds)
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
        case (.failed(.noSpace), .write):
            for index in indices { connection.queue[index].result = .failed(step: 0, .quotaExceeded) }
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
        case (.failed(.noSpace), _): refuse(connection, "the disks are full")
        default: refuse(connection, "a write has timed out, or its session has ended or moved")
        }
    }

    private func attach(
        _ connection: ZooKeeperConnection, after request: ConnectRequest, requestedAt: UInt64, _ outcome: Outcome
    ) {
        if outcome.first?.status == .leaseGranted {
            connection.attachment = SessionAttachment(session: LeaseID(outcome.revision.rawValue), number: 1)
            (connection.renewedAt, connection.deservesRenewal) = (requestedAt, false)
        } else if let number = outcome.first?.number {
            connection.attachment = SessionAttachment(session: LeaseID(request.session), number: UInt64(number))
        } else if case .refused(let refusal) = outcome.verdict, refusal.code != .leaseExpired {
            refuse(connection, "the cluster refused the session: \(refusal.code)")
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

    // MARK: The audit log

    func auditRecord(_ code: OpCode, _ path: [UInt8], _ connection: ZooKeeperConnection, request: Int = 0)
        -> ZooKeeperAuditRecord
    {
        auditRecord(named: "\(code)", path, connection, request: request)
    }

    private func auditRecord(named name: String, _ path: [UInt8], _ connection: ZooKeeperConnection, request: Int = 0)
        -> ZooKeeperAuditRecord
    {
        ZooKeeperAuditRecord(
            principal: connection.principal, address: connection.address, operation: name,
            path: String(decoding: path.prefix(ZooKeeperLimits.auditedPathBytesMax), as: UTF8.self), request: request)
    }

    func record(_ records: [ZooKeeperAuditRecord], _ result: ReplicaReply.Result) {
        for var record in records {
            switch result {
            case .failed(.denied): record.fail(.noAuth)
            case .failed(.outcomeUnknown): record.result = "unknown"
            case .outcome(let outcome) where outcome.znodeResults.indices.contains(record.request):
                if case .failed(_, let error) = outcome.znodeResults[record.request] { record.fail(error) }
            case .outcome(let outcome) where outcome.first != nil:
                // A snapshot has overtaken the command, and it holds no results.
                if outcome.first?.status == .sessionWritten { record.result = "unknown" }
            default: record.result = "refused"
            }
            audit?(record)
        }
    }
}

extension Outcome {
    /// The command's own result, unless it was refused.
    fileprivate var first: OperationResult? { if case .applied(let results) = verdict { results.first } else { nil } }
}
