import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Encodes responses to lease, lock, guard and service requests.

extension ReplyWriter {
    func write(_ status: Int, _ document: some Encodable, into writer: inout ByteWriter) {
        begin(status, into: &writer)
        write(json: JSONDocument.encode(document), into: &writer)
    }

    // MARK: Writes

    func write(
        _ result: OperationResult, _ outcome: Outcome, for reply: CoordinationReply, key: Key,
        into writer: inout ByteWriter
    ) {
        let revision = outcome.revision.rawValue
        switch reply {
        case .grantedLease:
            var document = ByteWriter(capacity: 128)
            var isLockGranted: Bool?
            if case .firstLock(let isGranted) = outcome.details { isLockGranted = isGranted }
            document.writeLeaseGrant(
                LeaseID(revision), ttlMilliseconds: UInt64(clamping: result.number ?? 0), isLockGranted: isLockGranted)
            begin(201, into: &writer)
            write(json: document.bytes, into: &writer)
        case .endedLease(let lease):
            var document = ByteWriter(capacity: 64)
            document.writeLeaseEnd(lease, revision: revision)
            begin(200, into: &writer)
            write(json: document.bytes, into: &writer)
        case .lockClaim(let lease):
            let token = UInt64(clamping: result.number ?? 0)
            var document = ByteWriter(capacity: 128 + key.count)
            document.writeLockGrant(
                key, to: lease, token: token, revision: max(revision, token),
                isRepeated: result.status == .lockHeldAlready)
            begin(200, into: &writer)
            write(json: document.bytes, into: &writer)
        case .pathGuard(let lock):
            write(200, GuardDocument(path: key.text, lock: lock?.text ?? "", revision: revision), into: &writer)
        case .releasedLock, .removedGuard, .changedSchedule:
            var document = ByteWriter(capacity: 48 + key.count)
            document.writeLockRelease(key, revision: revision)
            begin(200, into: &writer)
            write(json: document.bytes, into: &writer)
        case .instance(let instance, let content, let lease):
            write(result, of: instance, content, lease, into: &writer)
        case .changedMachine(let name), .attachment(let name, _):
            write(
                200, MachineChangeDocument(name: String(decoding: name, as: UTF8.self), revision: revision),
                into: &writer)
        case .machines, .keepAlive, .lease, .secondLease, .leases, .lock, .locks, .guards, .service, .services,
            .serviceChanges,
            .machine, .runStart, .unknownZone, .schedule, .schedules:
            writeMismatch(into: &writer)
        }
    }

    /// Writes a `lock_held` error that includes the holder and the caller's position in the queue.
    func write(lockHeld refusal: Refusal, for pending: PendingReply, into writer: inout ByteWriter) {
        let problem = Problem(refusal, for: pending)
        let document = LockProblemDocument(
            problem: problem, holder: refusal.holder.map { LockHolderDocument($0) }, place: refusal.number)
        begin(problem.status, into: &writer)
        writer.writeHeader("Content-Type", "application/problem+json")
        finishLine(JSONDocument.encode(document), into: &writer)
    }

    // MARK: Keep-alives

    func write(_ renewals: [LeaseRenewal], for pending: PendingReply, into writer: inout ByteWriter) {
        guard case .coordination(.keepAlive(isOne: false)) = pending.kind else {
            guard let renewal = renewals.first else { return writeMismatch(into: &writer) }
            switch renewal.status {
            case .renewed:
                var json = ByteWriter(capacity: ReplyWriter.renewalBytes)
                ReplyWriter.write(renewal, to: &json)
                begin(200, into: &writer)
                return write(json: json.bytes, into: &writer)
            case .unauthenticated, .forbidden: return writeMismatch(into: &writer)
            case .expired: return write(Problem(Refusal(.leaseExpired), for: pending), into: &writer)
            case .notFound: return write(Problem(Refusal(.leaseNotFound), for: pending), into: &writer)
            }
        }
        var json = ByteWriter(capacity: ReplyWriter.renewalBytes * (renewals.count + 1))
        json.writeRaw("{\"leases\":[")
        for (position, renewal) in renewals.enumerated() {
            if position > 0 { json.writeRaw(",") }
            ReplyWriter.write(renewal, to: &json)
        }
        json.writeRaw("]}")
        begin(200, into: &writer)
        write(json: json.bytes, into: &writer)
    }

    private static let renewalBytes = 80

    /// Encodes a `LeaseDocument` or an entry of a `KeepAliveDocument`. Foundation's encoder costs more than the renewal.
    private static func write(_ renewal: LeaseRenewal, to json: inout ByteWriter) {
        switch renewal.status {
        case .renewed: json.writeRaw("{\"lease\":\"")
        case .unauthenticated, .forbidden: json.writeRaw("{\"code\":\"forbidden\",\"lease\":\"")
        case .expired: json.writeRaw("{\"code\":\"lease_expired\",\"lease\":\"")
        case .notFound: json.writeRaw("{\"code\":\"lease_not_found\",\"lease\":\"")
        }
        json.writeHexadecimal(renewal.lease.rawValue)
        json.writeRaw("\"")
        if case .renewed(let ttlMilliseconds, let revision) = renewal.status {
            json.writeRaw(",\"revision\":")
            json.writeJSONNumber(revision.rawValue)
            json.writeRaw(",\"ttl_ms\":")
            json.writeJSONNumber(ttlMilliseconds)
        }
        json.writeRaw("}")
    }

    // MARK: Reads

    func write(
        _ answer: CoordinationAnswer, for reply: CoordinationReply, key: Key, into writer: inout ByteWriter
    ) {
        switch (answer, reply) {
        case (.lease(let view), .lease), (.lease(let view), .secondLease):
            var document = LeaseStatusDocument(
                lease: view.id.text, ttlMilliseconds: view.ttlMilliseconds,
                remainingMilliseconds: min(view.remainingMilliseconds ?? 0, view.ttlMilliseconds),
                revision: view.changeRevision.rawValue, nodes: view.nodes.map(\.text), locks: view.locks.map(\.text))
            let instances = view.instances.map {
                LeaseStatusDocument.Instance(
                    service: String(decoding: $0.service, as: UTF8.self), id: String(decoding: $0.id, as: UTF8.self))
            }
            document.instances = instances.isEmpty ? nil : instances
            document.process = ProcessDocument(header: view.process[...])
            document.ending = view.isRenewable ? nil : true
            document.second = reply == .secondLease ? true : nil
            write(200, document, into: &writer)
        case (.leaseExpired, _): write(Problem(.leaseExpired, Problem.leaseExpiredDetail), into: &writer)
        case (.leaseNotFound, _): write(Problem(.leaseNotFound, Problem.leaseNotFoundDetail), into: &writer)
        case (.leases(let views, let hasMore), .leases):
            let entries = views.map {
                LeaseListDocument.Entry(
                    lease: $0.id.text, ttlMilliseconds: $0.ttlMilliseconds,
                    process: ProcessDocument(header: $0.process[...]), ending: $0.isRenewable ? nil : true)
            }
            let next = hasMore ? views.last?.id.text : nil
            write(200, LeaseListDocument(revision: revision.rawValue, leases: entries, next: next), into: &writer)
        case (.locks(let views, let hasMore), .locks):
            let next = views.last.flatMap { last in
                hasMore ? String(decoding: Base64URL.encode(last.lock.bytes), as: UTF8.self) : nil
            }
            let document = LockListDocument(
                revision: revision.rawValue, locks: views.map { LockDocument($0) }, next: next)
            write(200, document, into: &writer)
        case (.pathGuard(let lock), .pathGuard):
            guard let lock else {
                return write(Problem(.notFound, "the path itself has no guard", path: key.text), into: &writer)
            }
            write(200, GuardDocument(path: key.text, lock: lock.text, revision: revision.rawValue), into: &writer)
        case (.guards(let views, let hasMore), .guards):
            let guards = views.map { GuardListDocument.Entry(path: $0.path.text, lock: $0.lock.text) }
            let next = (hasMore ? views.last : nil).map {
                String(decoding: Base64URL.encode($0.path.bytes), as: UTF8.self)
            }
            write(200, GuardListDocument(revision: revision.rawValue, guards: guards, next: next), into: &writer)
        case (.services(let views), .services): write(views, into: &writer)
        case (.registry(let instances), .services(let format)):
            begin(200, into: &writer)
            write(json: ServiceRegistry(instances).document(for: format), into: &writer)
        case (.instances(let views), .service(let name, let filter, let known)):
            let list = InstanceList(views.compactMap { StoredInstance($0) }, filter)
            write(list, of: name, ifNoneMatch: known, into: &writer)
        case (.serviceChanges(let changes), .serviceChanges(let name)): write(changes, of: name, into: &writer)
        case (.lock(let view), .lock): write(200, LockDocument(view), into: &writer)
        case (.schedule(let record), .schedule): write(record, key: key, into: &writer)
        case (.schedule(let record), .unknownZone(let zone, let message)):
            write(problem(withUnknownZone: zone, of: record, message: message), into: &writer)
        case (.schedules(let records), .schedules): write(records, into: &writer)
        case (.machines(let machines), .machines):
            write(200, MachineListDocument(machines, revision: revision.rawValue), into: &writer)
        case (.machine(let view), .machine(let datacenter, let attachedAt)):
            write(view, in: datacenter, at: attachedAt ?? revision, into: &writer)
        case (.neighbours(let neighbours), .machine): write(binary: neighbours.encoded, into: &writer)
        default: writeMismatch(into: &writer)
        }
    }

    private func write(
        _ view: MachineView?, in datacenter: String, at revision: Revision, into writer: inout ByteWriter
    ) {
        guard var view else { return write(Problem.unknownMachine, into: &writer) }
        view.cluster = localMember.status.clusterNumber ?? 0
        view.datacenter = datacenter
        var response = self
        response.revision = revision
        response.write(binary: view.encoded, into: &writer)
    }

    private func write(binary body: [UInt8], into writer: inout ByteWriter) {
        begin(200, into: &writer)
        writer.writeHeader("Content-Type", "application/octet-stream")
        finish(body, into: &writer)
    }
}

extension LockHolderDocument {
    fileprivate init(_ holder: LockTenure) {
        self.init(lease: holder.lease.text, token: holder.token.rawValue, value: holder.value)
        sinceMilliseconds = holder.grantedAt == 0 ? nil : holder.grantedAt
        process = ProcessDocument(header: holder.process[...])
        ending = holder.isRenewable ? nil : true
    }
}

extension LockDocument {
    init(_ view: LockView) {
        self.init(
            path: view.lock.text, revision: view.changeRevision.rawValue,
            holder: view.holder.map { LockHolderDocument($0) }, queue: view.queue.map(\.text),
            waiting: view.waitersCount)
    }
}
