import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Dispatches coordination requests, and handles those under /v1/leases.

extension Endpoints {
    func coordinate(
        _ action: Action, _ request: HTTPRequest, _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        switch action {
        case .keepAlive: return try keepAliveOne(request, parameters)
        case .keepAliveMany: return try keepAliveMany(request, parameters)
        case .readLease: return try readLease(request, parameters)
        case .listLeases: return try listLeases(request, parameters)
        case .endLease: return try endLease(request, parameters)
        case .evictLease: return try evictLease(request, parameters)
        case .acquireLock: return try acquireLock(request, parameters)
        case .releaseLock: return try releaseLock(request, parameters)
        case .readLock: return try readLock(request, parameters)
        case .listLocks: return try listLocks(request, parameters)
        case .finishRun: return try finishRun(request, parameters)
        case .forgetSchedule: return try forgetSchedule(request, parameters)
        case .readSchedule: return try readSchedule(request, parameters)
        case .listSchedules: return try listSchedules(request, parameters)
        case .setGuard: return try setGuard(request, parameters)
        case .readGuard: return try readGuard(request, parameters)
        case .listGuards: return try listGuards(request, parameters)
        case .removeGuard: return try removeGuard(request, parameters)
        case .register: return try register(request, parameters)
        case .drain: return try drain(request, parameters)
        case .deregister: return try deregister(request, parameters)
        case .report: return try report(request, parameters)
        case .readService: return try readService(request, parameters)
        case .listServices: return try listServices(request, parameters)
        case .watch: return try watch(request, parameters)
        case .watchMany: return try watchMany(request, parameters)
        case .readNode, .putNode, .createSequential, .increment, .deleteNode, .transact, .importNodes, .publish,
            .grantLease, .startRun, .readTopic, .setRetention, .deleteTopic, .listTopics, .readCluster, .moveLeadership,
            .changeMembers, .cancelMemberChange, .readSettings, .changeSettings, .readSnapshot, .readStatus,
            .listMachines, .readMachine, .attach, .reportOfMachine, .depart, .leave, .readVersion, .checkLive,
            .checkReady, .readAccess, .changeAccess, .removeAccess,
            .readMetrics, .readCapacity, .setQuota, .removeQuota, .readActivity, .diagnose, .undo, .readForUndo,
            .reportBackup, .listMoves, .changeMove:
            preconditionFailure("a tree or cluster request was routed to the coordination handlers")
        }
    }

    func grantLease(_ request: HTTPRequest, _ parameters: QueryParameters, _ localMember: LocalMember) throws(Problem)
        -> EndpointDecision
    {
        try EndpointLimits.check(documentOf: request)
        let document = try LeaseRequest(body: request.body)
        let lock = try firstLock(of: request)
        let grant = LeaseOperation.grant(
            ttlMilliseconds: document.ttlMilliseconds, process: try process(of: request),
            lock: localMember.status.featureLevel >= FirstLock.featureLevel ? lock : nil)
        return try write(.lease(grant), .coordination(.grantedLease), .root, request, parameters)
    }

    private func firstLock(of request: HTTPRequest) throws(Problem) -> FirstLock? {
        guard let text = request.headers.first("concord-lock") else { return nil }
        guard request.headers.count("concord-lock") == 1, text.count <= FirstLock.bytesMax,
            let fields = URLComponent.fields(ofForm: text),
            [["path"], ["path", "value"]].contains(fields.map(\.name).sorted()),
            let path = fields.first(where: { $0.name == "path" })?.value
        else {
            throw Problem(
                .invalidRequest,
                "Concord-Lock must be sent once, with at most \(FirstLock.bytesMax) bytes, like path=/billing or "
                    + "path=/billing&value=10.0.0.7")
        }
        guard String(validating: path, as: UTF8.self) != nil else {
            throw Problem(.invalidPath, "the path in Concord-Lock must be UTF-8")
        }
        let lock = try Endpoints.key(decoded: path)
        guard !lock.isRoot else {
            throw Problem(.invalidPath, "the root cannot be a lock; use a path, such as /billing")
        }
        return FirstLock(lock, value: fields.first { $0.name == "value" }?.value)
    }

    private func process(of request: HTTPRequest) throws(Problem) -> [UInt8] {
        guard let text = request.headers.first("concord-process") else { return [] }
        guard request.headers.count("concord-process") == 1, text.count <= ModelLimits.leaseProcessBytesMax,
            ProcessDocument(header: text) != nil
        else {
            throw Problem(
                .invalidRequest,
                "Concord-Process must be sent once, with at most \(ModelLimits.leaseProcessBytesMax) bytes, like "
                    + "host=db1&pid=42&user=root&program=backup.sh")
        }
        return [UInt8](text)
    }

    private func keepAliveOne(
        _ request: HTTPRequest, _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        keepAlive([try lease(of: request)], renews: true, .keepAlive(isOne: true), request, parameters)
    }

    private func keepAliveMany(
        _ request: HTTPRequest, _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.keepAliveBytesMax)
        if let ids = KeepAliveScan.leases(in: request.body) {
            return keepAlive(ids.map { LeaseID($0) }, renews: true, .keepAlive(isOne: false), request, parameters)
        }
        let document = try JSONDocument.decodeRequest(KeepAliveRequest.self, from: request.body)
        guard (1...KeepAliveRequest.leasesMax).contains(document.leases.count) else {
            throw Problem(.invalidRequest, "the body must name 1 to \(KeepAliveRequest.leasesMax) leases")
        }
        var leases: [LeaseID] = []
        leases.reserveCapacity(document.leases.count)
        for text in document.leases { leases.append(try LeaseID(text)) }
        return keepAlive(leases, renews: true, .keepAlive(isOne: false), request, parameters)
    }

    private func readLease(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        keepAlive([try lease(of: request)], renews: false, .lease, request, parameters)
    }

    private func keepAlive(
        _ leases: [LeaseID], renews: Bool, _ reply: CoordinationReply, _ request: HTTPRequest,
        _ parameters: QueryParameters
    ) -> EndpointDecision {
        .submit(
            .keepAlive(KeepAlive(leases: leases, renews: renews)),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.coordination(reply), .root, request))
    }

    private func listLeases(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        var after: LeaseID?
        if let next = parameters.next { after = try LeaseID(next[...]) }
        return .submit(
            .read(
                .coordination(.leases(after: after, limit: try pageLimit(parameters))), .linearizable, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.coordination(.leases), .root, request))
    }

    private func endLease(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lease = try lease(of: request)
        return try write(
            .lease(.revoke(lease)), .coordination(.endedLease(lease)), .root, request, parameters)
    }

    private func evictLease(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lease = try lease(of: request)
        let ttl = parameters.milliseconds ?? ModelLimits.leaseTTLMillisecondsMax
        return try write(
            .lease(.evict(lease, ttlMilliseconds: ttl)), .coordination(.endedLease(lease)), .root, request, parameters)
    }

    /// Parses the lease id that follows `/v1/leases/` in the path.
    private func lease(of request: HTTPRequest) throws(Problem) -> LeaseID {
        let names = request.path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        return try LeaseID(names[3])
    }

    func pageLimit(_ parameters: QueryParameters) throws(Problem) -> Int {
        let limit = parameters.limit ?? settings.pageNodesMax
        guard (1...settings.pageNodesMax).contains(limit) else {
            throw Problem(.invalidRequest, "the parameter limit must be from 1 to \(settings.pageNodesMax)")
        }
        return limit
    }
}
