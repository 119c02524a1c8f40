import ConcordAPI
import ConcordBytes
package import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

/// The HTTP API, without I/O. It translates HTTP requests into replica requests, and replies into response bytes.
package struct Endpoints: Sendable {
    package let settings: EndpointSettings
    let hostRules: HostRules

    package init(settings: EndpointSettings) {
        self.settings = settings
        self.hostRules = HostRules(settings)
    }

    /// Validates and routes a request.
    package func decide(_ request: HTTPRequest, localMember: LocalMember, caller: Caller = .anonymous)
        -> EndpointDecision
    {
        var scratch = RouteScratch()
        return decide(request, route: route(of: request), localMember: localMember, caller: caller, scratch: &scratch)
    }

    package func decide(
        _ request: HTTPRequest, route: Int, localMember: LocalMember, caller: Caller, scratch: inout RouteScratch
    ) -> EndpointDecision {
        do throws(Problem) {
            try hostRules.check(request, known: &scratch.host)
            guard route < Endpoint.all.count else { return .respond(try unrouted(request)) }
            let endpoint = Endpoint.all[route]
            guard request.hasQuery else {
                return try decide(endpoint, request, .none, localMember, caller, &scratch.key)
            }
            let parameters = try QueryParameters(request.query, endpoint: endpoint)
            return try decide(endpoint, request, parameters, localMember, caller, &scratch.key)
        } catch {
            return .respond(ImmediateReply(error, to: request))
        }
    }

    package func allowsSender(of request: HTTPRequest) -> Bool {
        var known: [UInt8] = []
        return (try? hostRules.check(request, known: &known)) != nil
    }

    package func isNodeRead(route: Int) -> Bool { route == Endpoint.readNodeRoute }

    @inline(__always) package func nodeRead(
        _ request: HTTPRequest, localMember: LocalMember, scratch: inout RouteScratch
    ) -> NodeRead? {
        guard request.body.isEmpty else { return nil }
        do throws(Problem) {
            try hostRules.check(request, known: &scratch.host)
            try checkCluster(request, localMember)
            guard request.hasQuery else { return try nodeRead(request, .none, localMember, &scratch.key) }
            let parameters = try QueryParameters(request.query, endpoint: Endpoint.all[Endpoint.readNodeRoute])
            return try nodeRead(request, parameters, localMember, &scratch.key)
        } catch {
            return nil
        }
    }

    private func unrouted(_ request: HTTPRequest) throws(Problem) -> ImmediateReply {
        if let resource = Resource(request.path) { return notAllowed(request, resource) }
        if let reply = console(request) { return reply }
        // A client would take 404 for the answer that its node does not exist.
        if let api = request.path.dropFirst(2).firstRange(of: "/v1/".utf8), !request.path.starts(with: "/v1/") {
            let prefix = UTF8Text.quoted(request.path[..<api.lowerBound])
            throw Problem(
                .invalidRequest, "a member serves no path prefix; the proxy in front of it must remove \(prefix)")
        }
        if request.headers.first("content-type")?.starts(with: "application/grpc") == true {
            throw Problem(.notFound, "gRPC needs HTTP/2; a proxy must offer the member only h2, and not http/1.1 too")
        }
        if request.path.starts(with: "/v3/") {
            throw Problem(.notFound, "this member does not speak etcd's protocol; start concordd with --etcd")
        }
        throw Problem(.notFound, "there is no such endpoint; the tree is under /v1/kv, the member at /v1/status")
    }

    /// Returns whether the request is for `/livez` or `/readyz`, which are always answered without the replica.
    static func isHealthCheck(_ request: HTTPRequest) -> Bool {
        request.path.equals(Resource.live.template) || request.path.equals(Resource.ready.template)
    }

    private func decide(
        _ endpoint: Endpoint, _ request: HTTPRequest, _ parameters: QueryParameters, _ localMember: LocalMember,
        _ caller: Caller, _ scratch: inout [UInt8]
    ) throws(Problem) -> EndpointDecision {
        try checkCluster(request, localMember)
        if let decision = try admit(request, parameters, to: endpoint.right, caller, localMember) { return decision }
        guard endpoint.action.takesBody || request.body.isEmpty else {
            throw Problem(.invalidRequest, "\(endpoint.method.name) takes no body here; send none")
        }
        if endpoint.method != .get {
            try request.checkContentHeaders()
            if endpoint.resource != .node { try refuseEntityTags(request) }
        }
        switch endpoint.action {
        case .readNode:
            if parameters.flags.contains(.history) || parameters.present.contains(.time) {
                return try readHistory(request, parameters)
            }
            return parameters.flags.contains(.children)
                ? try list(request, parameters) : try readNode(request, parameters, &scratch)
        case .putNode: return try put(request, parameters, &scratch)
        case .createSequential: return try createSequential(request, parameters)
        case .increment: return try increment(request, parameters)
        case .deleteNode: return try delete(request, parameters)
        case .transact: return try transact(request, parameters)
        case .importNodes: return try importNodes(request, parameters)
        case .undo: return try undo(request, parameters)
        case .readForUndo: return try readForUndo(endpoint.resource, request, parameters)
        case .publish: return try publish(request, parameters)
        case .readTopic: return try readTopic(request, parameters)
        case .setRetention: return try setRetention(request, parameters)
        case .deleteTopic: return try deleteTopic(request, parameters)
        case .listTopics: return try listTopics(request, parameters)
        case .readCluster: return readCluster(request, parameters)
        case .moveLeadership: return try moveLeadership(request, parameters)
        case .changeMembers: return try changeMembers(request, parameters)
        case .cancelMemberChange: return try cancelMemberChange(request, parameters)
        case .readSettings: return readSettings(request, parameters)
        case .changeSettings: return try changeSettings(request, parameters)
        case .readSnapshot: return try readSnapshot(request, parameters, localMember)
        case .reportBackup: return try reportBackup(request, parameters)
        case .listMoves, .changeMove: return try manageMoves(request, parameters)
        case .readStatus: return .respond(status(request, localMember))
        case .readVersion: return .respond(version(request, localMember))
        case .readMetrics: return .respond(ImmediateReply(awaiting: .metrics([]), request))
        case .readActivity: return .respond(ImmediateReply(awaiting: .activity, request))
        case .diagnose: return .respond(ImmediateReply(awaiting: .findings, request))
        case .readCapacity, .setQuota, .removeQuota: return try manageCapacity(endpoint, request, parameters)
        case .readAccess: return try readAccess(endpoint.resource, request, parameters, caller)
        case .changeAccess, .removeAccess: return try changeAccess(endpoint.resource, request, parameters, caller)
        case .checkLive: return .respond(live(request))
        case .checkReady: return .respond(ready(request, localMember))
        case .listMachines: return try listMachines(request, parameters)
        case .readMachine: return try readMachine(request, parameters)
        case .attach: return try attach(request, parameters, caller, localMember)
        case .reportOfMachine: return try reportOfMachine(request, parameters)
        case .depart: return try depart(request, parameters)
        case .leave: return try leave(request, parameters)
        case .startRun: return try startRun(request, parameters, localMember)
        case .grantLease: return try grantLease(request, parameters, localMember)
        case .keepAlive, .keepAliveMany, .readLease, .listLeases, .endLease, .evictLease, .acquireLock, .releaseLock,
            .readLock, .listLocks, .setGuard, .readGuard, .removeGuard, .register, .drain, .deregister, .readService,
            .report, .listGuards, .listServices, .watch, .watchMany, .finishRun, .forgetSchedule,
            .readSchedule,
            .listSchedules:
            return try coordinate(endpoint.action, request, parameters)
        }
    }

    /// Only nodes have entity tags, and a condition must not be ignored (RFC 9110 §13.1).
    private func refuseEntityTags(_ request: HTTPRequest) throws(Problem) {
        guard request.headers.first("if-match") == nil, request.headers.first("if-none-match") == nil else {
            throw Problem(.invalidRequest, "If-Match and If-None-Match apply only to single nodes; leave them out")
        }
    }

    /// Refuses a request that names another cluster. Lease ids, fencing tokens and revisions mean something else there.
    @inline(__always) private func checkCluster(_ request: HTTPRequest, _ localMember: LocalMember) throws(Problem) {
        if request.headers.mayContain("concord-cluster") { try checkClusterHeader(request, localMember) }
        if request.headers.mayContain("concord-successor") { try checkSuccessorHeader(request, localMember) }
    }

    /// An agent adds its own header to that of its caller. The header proves nothing, so it stops only this request.
    private func checkSuccessorHeader(_ request: HTTPRequest, _ localMember: LocalMember) throws(Problem) {
        for text in request.headers.all("concord-successor") {
            guard let named = HexadecimalText.number128(text) else {
                throw Problem(.invalidRequest, "Concord-Successor must have the 32 hexadecimal digits of a cluster")
            }
            if let own = localMember.status.clusterNumber { try giveWay(own, to: named) }
        }
    }

    /// Sends the caller on to its next member if it knows a cluster that has taken over from this one.
    private func giveWay(_ own: UInt128, to named: UInt128) throws(Problem) {
        guard ClusterLineage(named).succeeds(ClusterLineage(own)) else { return }
        throw Problem(
            .recovering,
            "nothing happened: this is cluster \(HexadecimalText.text(own)), from which "
                + "\(HexadecimalText.text(named)) has taken over; try a member of that one",
            retryAfterMilliseconds: 100)
    }

    private func checkClusterHeader(_ request: HTTPRequest, _ localMember: LocalMember) throws(Problem) {
        guard let text = request.headers.first("concord-cluster") else { return }
        guard request.headers.count("concord-cluster") == 1, let named = HexadecimalText.number128(text) else {
            throw Problem(
                .invalidRequest, "Concord-Cluster must be sent once, with the 32 hexadecimal digits of a reply")
        }
        guard let own = localMember.status.clusterNumber else { throw Problem.notFormed }
        guard named == own else {
            try giveWay(own, to: named)
            throw Problem(
                .otherCluster,
                "this is cluster \(HexadecimalText.text(own)), not \(HexadecimalText.text(named)): it was rebuilt or "
                    + "restored, or the address is wrong; the other's leases, tokens and revisions are void here")
        }
    }

    private func notAllowed(_ request: HTTPRequest, _ resource: Resource) -> ImmediateReply {
        let allow = Endpoint.allowed(resource)
        let problem = Problem(
            .methodNotAllowed,
            "\(resource.template) has the methods \(String(decoding: allow, as: UTF8.self)) only")
        var reply = ImmediateReply(problem, to: request)
        reply.allow = allow
        return reply
    }
}

extension ImmediateReply {
    init(_ problem: Problem, to request: HTTPRequest) {
        self.init(
            status: problem.status, content: .problem(problem), allow: nil, isHead: request.method == .head,
            keepAlive: request.keepAlive)
    }

    init(_ document: some Encodable, to request: HTTPRequest) {
        self.init(
            status: 200, content: .json(JSONDocument.encode(document)), allow: nil, isHead: request.method == .head,
            keepAlive: request.keepAlive)
    }
}
