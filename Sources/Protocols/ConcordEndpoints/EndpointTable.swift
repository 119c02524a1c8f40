import ConcordBytes
package import ConcordHTTP
import ConcordModel

enum Action: UInt8, Sendable {
    case readNode
    case putNode
    case createSequential
    case increment
    case deleteNode
    case readCluster
    case moveLeadership
    case changeMembers
    case cancelMemberChange
    case readSettings
    case changeSettings
    case readSnapshot, reportBackup
    case listMoves, changeMove
    case readStatus
    case readVersion
    case checkLive
    case checkReady
    case readMetrics
    case transact
    case importNodes
    case undo, readForUndo
    case publish
    case readTopic
    case setRetention
    case deleteTopic
    case listTopics
    case grantLease
    case keepAlive
    case keepAliveMany
    case readLease
    case listLeases
    case endLease
    case evictLease
    case acquireLock
    case releaseLock
    case readLock
    case listLocks
    case setGuard
    case readGuard
    case listGuards
    case removeGuard
    case register
    case drain
    case deregister
    case report
    case readService
    case listServices
    case listMachines, readMachine, attach, reportOfMachine, depart, leave
    case watch
    case watchMany
    case readAccess, changeAccess, removeAccess
    case readCapacity, setQuota, removeQuota, readActivity, diagnose
    case startRun, finishRun, forgetSchedule, readSchedule, listSchedules

    /// Whether the request may have a body.
    var takesBody: Bool {
        switch self {
        case .changeAccess, .setQuota, .reportBackup, .changeMove: true
        case .readAccess, .removeAccess, .readCapacity, .removeQuota, .readActivity, .diagnose, .listMoves: false
        case .listMachines, .readMachine, .depart, .leave: false
        case .undo, .attach, .reportOfMachine: true
        case .readForUndo: false
        case .startRun, .finishRun: true
        case .forgetSchedule, .readSchedule, .listSchedules: false
        case .putNode, .createSequential, .increment, .changeSettings, .moveLeadership, .changeMembers, .grantLease,
            .keepAliveMany, .acquireLock, .setGuard, .register, .drain, .watchMany, .transact, .publish, .setRetention,
            .importNodes, .report:
            true
        case .readNode, .deleteNode, .readCluster, .cancelMemberChange, .readSettings, .readSnapshot, .readStatus,
            .readVersion, .checkLive, .checkReady, .keepAlive, .readLease, .listLeases, .endLease, .evictLease,
            .releaseLock,
            .readLock, .listLocks, .readGuard, .removeGuard, .readTopic, .deleteTopic, .listTopics, .deregister,
            .readService, .listServices, .readMetrics, .listGuards,
            .watch:
            false
        }
    }
}

/// A route: its method, resource, action, required right and accepted query parameters.
struct Endpoint: Sendable {
    let method: HTTPMethod
    let resource: Resource
    let action: Action
    let right: RouteRight
    let parameters: ParameterSet

    init(
        _ method: HTTPMethod, _ resource: Resource, _ action: Action, _ right: RouteRight,
        _ parameters: ParameterSet = []
    ) {
        self.method = method
        self.resource = resource
        self.action = action
        self.right = right
        self.parameters = parameters
    }

    /// All routes. HEAD works wherever GET does, but is listed only for nodes, whose responses are designed for it.
    static let all: [Endpoint] = [
        Endpoint(.get, .node, .readNode, .inState(.kv, .read), .reading),
        Endpoint(.put, .node, .putNode, .inState(.kv, .write), [.parents, .directory, .owning, .timeout]),
        Endpoint(.delete, .node, .deleteNode, .inState(.kv, .write), [.recursive, .batch, .timeout]),
        Endpoint(
            .post, .node, .createSequential, .inState(.kv, .write),
            [.sequential, .parents, .directory, .owning, .timeout]),
        Endpoint(.patch, .node, .increment, .inState(.kv, .write), [.timeout]),
        Endpoint(.head, .node, .readNode, .inState(.kv, .read), .reading),
        Endpoint(.get, .root, .readNode, .inState(.kv, .read), .reading),
        Endpoint(.post, .root, .createSequential, .inState(.kv, .write), [.sequential, .directory, .owning, .timeout]),
        Endpoint(.post, .transaction, .transact, .inState(.kv, .read), [.timeout]),
        Endpoint(.post, .nodeImport, .importNodes, .inState(.kv, .admin), [.timeout]),
        Endpoint(
            .get, .undo, .readForUndo, .inState(.kv, .read),
            [.prefix, .revision, .time, .values, .acls, .history, .limit, .next, .timeout]),
        Endpoint(.get, .undoRoom, .readForUndo, .inState(.kv, .write), [.prefix, .timeout]),
        Endpoint(.post, .undo, .undo, .inState(.kv, .write), [.timeout]),
        Endpoint(.post, .topic, .publish, .inState(.topics, .write), [.timeout]),
        Endpoint(
            .get, .topic, .readTopic, .inState(.topics, .read),
            [.from, .follow, .wait, .limit, .progress, .consistency, .minRevision, .timeout]),
        Endpoint(.put, .topic, .setRetention, .inState(.topics, .admin), [.timeout]),
        Endpoint(.delete, .topic, .deleteTopic, .inState(.topics, .admin), [.timeout]),
        Endpoint(.get, .topics, .listTopics, .inState(.topics, .read), [.prefix, .limit, .next, .timeout]),
        Endpoint(.get, .cluster, .readCluster, .inState(.cluster, .read), [.timeout]),
        Endpoint(.post, .leader, .moveLeadership, .inState(.cluster, .write), [.timeout]),
        Endpoint(.post, .change, .changeMembers, .inState(.cluster, .admin), [.timeout]),
        Endpoint(.delete, .change, .cancelMemberChange, .inState(.cluster, .admin), [.timeout]),
        Endpoint(.get, .settings, .readSettings, .inState(.cluster, .read), [.consistency, .timeout]),
        Endpoint(.put, .settings, .changeSettings, .inState(.cluster, .admin), [.timeout]),
        Endpoint(.get, .snapshot, .readSnapshot, .inState(.backups, .read), [.consistency, .minRevision, .timeout]),
        Endpoint(.get, .status, .readStatus, .onMember(.cluster, .read)),
        Endpoint(.get, .version, .readVersion, .open),
        Endpoint(.get, .metrics, .readMetrics, .onMember(.cluster, .read)),
        Endpoint(.get, .live, .checkLive, .open),
        Endpoint(.get, .ready, .checkReady, .open),
        Endpoint(.post, .leases, .grantLease, .inState(.leases, .write), [.timeout]),
        Endpoint(.get, .leases, .listLeases, .inState(.leases, .read), [.limit, .next, .timeout]),
        Endpoint(.post, .keepAlives, .keepAliveMany, .inState(.leases, .write), [.timeout]),
        Endpoint(.post, .keepAlive, .keepAlive, .inState(.leases, .write), [.timeout]),
        Endpoint(.get, .lease, .readLease, .inState(.leases, .read), [.timeout]),
        Endpoint(.delete, .lease, .endLease, .inState(.leases, .write), [.timeout]),
        Endpoint(.post, .eviction, .evictLease, .inState(.leases, .write), [ParameterSet(.ttl), .timeout]),
        Endpoint(.post, .lock, .acquireLock, .inState(.locks, .write), [.timeout]),
        Endpoint(
            .get, .lock, .readLock, .inState(.locks, .read),
            [.wait, .after, .watch, .progress, .consistency, .minRevision, .timeout]),
        Endpoint(.delete, .lock, .releaseLock, .inState(.locks, .write), [.lease, .token, .timeout]),
        Endpoint(.get, .locks, .listLocks, .inState(.locks, .read), [.prefix, .limit, .next, .timeout]),
        Endpoint(.get, .guards, .listGuards, .inState(.kv, .read), [.prefix, .limit, .next, .timeout]),
        Endpoint(.put, .pathGuard, .setGuard, .inState(.kv, .admin), [.timeout]),
        Endpoint(.get, .pathGuard, .readGuard, .inState(.kv, .read), [.timeout]),
        Endpoint(.delete, .pathGuard, .removeGuard, .inState(.kv, .admin), [.timeout]),
        Endpoint(.put, .instance, .register, .inState(.services, .write), [.timeout]),
        Endpoint(.delete, .instance, .deregister, .inState(.services, .write), [.lease, .timeout]),
        Endpoint(.put, .draining, .drain, .inState(.services, .write), [.lease, .timeout]),
        Endpoint(.put, .check, .report, .inState(.services, .write), [.lease, .timeout]),
        Endpoint(
            .get, .service, .readService, .inState(.services, .read),
            [
                .tag, .zone, .draining, .all, .changes, .limit, .wait, .after, .watch, .progress, .consistency,
                .minRevision, .timeout,
            ]),
        Endpoint(.get, .services, .listServices, .inState(.services, .read), [.format, .consistency, .timeout]),
        Endpoint(
            .get, .watch, .watch, .inState(.kv, .read),
            [.path, .scope, .from, .after, .initial, .progress, .values, .timeout]),
        Endpoint(.post, .watch, .watchMany, .inState(.kv, .read), [.timeout]),
        Endpoint(.get, .usage, .readCapacity, .inState(.cluster, .read), [.prefix, .limit, .consistency, .timeout]),
        Endpoint(.get, .quotas, .readCapacity, .inState(.cluster, .read), [.consistency, .timeout]),
        Endpoint(.put, .quotas, .setQuota, .inState(.cluster, .admin), [.prefix, .timeout]),
        Endpoint(.delete, .quotas, .removeQuota, .inState(.cluster, .admin), [.prefix, .timeout]),
        Endpoint(.get, .activity, .readActivity, .onMember(.cluster, .read)),
        Endpoint(.get, .doctor, .diagnose, .onMember(.cluster, .read)),
        Endpoint(.get, .identity, .readAccess, .open, [.consistency, .timeout]),
        Endpoint(.post, .accessInit, .changeAccess, .adminSocket, [.timeout]),
        Endpoint(.get, .roles, .readAccess, .inState(.auth, .read), [.next, .timeout]),
        Endpoint(.get, .role, .readAccess, .inState(.auth, .read), [.timeout]),
        Endpoint(.put, .role, .changeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.delete, .role, .removeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.get, .tokens, .readAccess, .inState(.auth, .read), [.next, .timeout]),
        Endpoint(.get, .token, .readAccess, .inState(.auth, .read), [.timeout]),
        Endpoint(.put, .token, .changeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.patch, .token, .changeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.delete, .token, .removeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.post, .rotation, .changeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.get, .loginRules, .readAccess, .inState(.auth, .read), [.timeout]),
        Endpoint(.put, .loginRule, .changeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.delete, .loginRule, .removeAccess, .inState(.auth, .admin), [.timeout]),
        Endpoint(.post, .schedule, .startRun, .inState(.locks, .write), [.timeout]),
        Endpoint(.patch, .schedule, .finishRun, .inState(.locks, .write), [.timeout]),
        Endpoint(.delete, .schedule, .forgetSchedule, .inState(.locks, .admin), [.timeout]),
        Endpoint(.get, .schedule, .readSchedule, .inState(.locks, .read), [.timeout]),
        Endpoint(.get, .schedules, .listSchedules, .inState(.locks, .read), [.prefix, .timeout]),
        Endpoint(.get, .machines, .listMachines, .inState(.services, .read), [.consistency, .timeout]),
        Endpoint(.post, .departure, .leave, .inState(.services, .admin), [.timeout]),
        Endpoint(.get, .machine, .readMachine, .inState(.services, .admin), [.neighbours, .timeout]),
        Endpoint(.put, .machine, .attach, .inState(.services, .admin), [.attaching, .timeout]),
        Endpoint(.post, .machine, .reportOfMachine, .inState(.services, .admin), [.lease, .timeout]),
        Endpoint(.delete, .machine, .depart, .inState(.services, .admin), [.departure, .lease, .timeout]),
        Endpoint(.put, .backupJob, .reportBackup, .inState(.backups, .read), [.timeout]),
        Endpoint(.get, .moves, .listMoves, .inState(.cluster, .read), [.consistency, .timeout]),
        Endpoint(.put, .moves, .changeMove, .inState(.cluster, .admin), [.timeout]),
    ]

    /// The position of `GET /v1/kv/{path}` in `all`.
    static var readNodeRoute: Int { 0 }

    /// Looks up a route. HEAD is treated as GET without a body (RFC 9110 §9.3.2).
    static func find(_ method: HTTPMethod, _ resource: Resource) -> Endpoint? {
        let wanted = method == .head ? .get : method
        for endpoint in all where endpoint.resource == resource && endpoint.method == wanted {
            return endpoint
        }
        return nil
    }

    /// Returns the value of the `Allow` header for a resource.
    static func allowed(_ resource: Resource) -> [UInt8] {
        var allowed = ByteWriter()
        for method in HTTPMethod.allCases where method != .other && find(method, resource) != nil {
            if allowed.count > 0 { allowed.writeRaw(", ") }
            allowed.writeRaw(method.name)
        }
        return allowed.bytes
    }
}

extension Endpoints {
    /// The method and path template of every route.
    package static let table: [(method: HTTPMethod, pathTemplate: String)] = Endpoint.all.map {
        ($0.method, $0.resource.template.description)
    }

    /// The names of every route's query parameters, in the order of `table`.
    package static var parameters: [[String]] { Endpoint.all.map { $0.parameters.members.map(\.name.description) } }

    /// The right of every route, in the order of `table`.
    package static let rights = Endpoint.all.map(\.right)
}
