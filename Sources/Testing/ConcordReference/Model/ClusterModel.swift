/// The cluster as its documentation describes it: one value that answers every request, in the plainest way.
///
/// It takes requests as clients wrote them, and shares no code with the product. Where the documentation leaves a
/// choice, such as the order of two checks, it makes the product's.
struct ClusterModel {
    private(set) var revision = 0
    var epoch = 0
    var featureLevel = 1
    /// The cluster clock.
    var clock = 0
    /// The oldest revision in the history. When the history is trimmed is up to the product, so the log supplies this.
    var floor = 0
    var settings = ClusterModel.defaultSettings
    var nodes = ["/": ModelNode(revision: 0, version: 0)]
    var leases: [Int: Lease] = [:]
    var locks = Locks()
    var schedules: [String: ScheduledJob] = [:]
    /// The lock of each guarded path.
    var guards: [String: String] = [:]
    var instances: [InstanceName: ModelInstance] = [:]
    /// By their names in lower case.
    var machines: [String: ModelMachine] = [:]
    var topics: [String: Topic] = [:]
    var access = Access()
    /// The limits of each prefix, as they were sent.
    var quotas: [String: JSON] = [:]
    /// By their ids.
    var moves: [Int: ModelMove] = [:]
    /// For the prefixes that limit their writes.
    var debts: [String: WriteDebt] = [:]
    /// Is set while a write runs whose net effect is judged afterwards.
    var defersLimits = false

    /// What the log says about the command that is being applied; `nil` for a request that is not in the log.
    var command: LoggedCommand?
    /// The caller of the request that is being served.
    private(set) var writer: ModelCaller?
    /// The run in its `Concord-Move`.
    private(set) var shownRun: Int?
    /// The second that the answering member's wall clock shows, in milliseconds, if the response is known.
    var responseDate: Int?
    /// What the next revision will contain.
    var draft = ModelRevision()
    /// The revisions since the archive last took them.
    var commits: [ModelRevision] = []
    let archive: Archive

    static let defaultSettings = [
        "value_bytes_max": 1 << 20, "path_bytes_max": 4096, "path_levels_max": 64, "nodes_changed_max": 10_000,
        "state_bytes_max": 4 << 30, "state_nodes_max": 10_000_000, "history_bytes_max": 256 << 20,
        "history_revisions_max": 10_000_000, "clients_max": 100_000, "idempotency_keys_max": 1_000_000,
        "idempotency_bytes_max": 512 << 20, "idempotency_kept_ms": 600_000, "client_kept_ms": 600_000,
        "client_open_max": 1024, "lease_ttl_min_ms": 1000, "service_panic_percent": 1,
        "etcd_request_bytes_max": 3 << 19,
        "etcd_txn_ops_max": 128,
    ]

    init(_ archive: Archive) {
        self.archive = archive
        archive.revisions = [ModelRevision(nodes: nodes)]
    }

    var nextRevision: Int { revision + 1 }
    var wallMilliseconds: Int { command?.wallMilliseconds ?? 0 }

    func setting(_ name: String) -> Int { settings[name, default: 0] }

    mutating func commit() {
        revision += 1
        draft.nodes = nodes
        commits.append(draft)
        draft = ModelRevision()
    }

    /// Answers a request whose caller has the rights for it. A refused request changes nothing.
    mutating func serve(_ request: APIRequest) -> ModelReply {
        var changed = self
        changed.writer = caller(of: request)
        changed.shownRun = request.shownRun
        var reply: ModelReply
        do {
            reply = try changed.route(request)
            changed.shownRun = nil
            self = changed
        } catch {
            reply = error
        }
        reply.revision = revision
        return reply
    }

    private mutating func route(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let family = request.template.split(separator: "/").prefix(2).last ?? ""
        try checkShownRun()
        if family == "import",
            request.body["nodes"]?.elements.contains(where: { isHeld($0["path"]?.string ?? "") }) == true
        {
            throw .problem("guarded")
        }
        if !["kv", "guards"].contains(family) { try check(request.fencingTokens, needing: []) }
        return switch family {
        case "kv": request.method == "GET" || request.isHead ? try readTree(request) : try writeTree(request)
        case "txn": try transactByNetEffect(request)
        case "import": try importByNetEffect(request)
        case "undo": try serveUndo(request)
        case "leases": try serveLeases(request)
        case "locks": try serveLocks(request)
        case "schedules": try serveSchedules(request)
        case "guards": try serveGuards(request)
        case "services": try serveServices(request)
        case "machines": try serveMachines(request)
        case "topics": try serveTopics(request)
        case "auth": try serveAccess(request)
        case "usage", "quotas": try serveCapacity(request)
        case "moves": try serveMoves(request)
        case "watch": ModelReply.stream
        default: try serveCluster(request)
        }
    }

    private mutating func serveCluster(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        func some(_ members: JSON) -> ModelReply { ModelReply(200, JSON.including(members.members)) }
        switch request.route {
        case "GET /v1/cluster/settings":
            return ModelReply(
                200, ["feature_level": featureLevel, "settings": JSON.object(settings.mapValues(\.json))])
        case "PUT /v1/cluster/settings":
            let panic = setting("service_panic_percent")
            for (name, value) in request.body["settings"]?.members ?? [:] { settings[name] = value.number }
            if setting("service_panic_percent") != panic { commit() }
            return ModelReply(200, request.body)
        case "PUT /v1/cluster/backup": return ModelReply(200, request.body)
        case "GET /v1/cluster":
            return some(["feature_level": featureLevel, "members": JSON.any, "cluster_id": JSON.any])
        case "POST /v1/cluster/leader":
            guard request.body["to"] != .string("nobody") else { throw .problem("not_found") }
            let name = request.body["to"] ?? .any
            var reply = some(["leader": JSON.including(["name": name]), "epoch": JSON.any])
            reply.otherStatuses = [404, 409]
            return reply
        // The generator sends only changes that must be refused, because the simulation controls who is a member.
        case "POST /v1/cluster/change" where request.body["add"] == nil: throw .problem("not_found")
        case "POST /v1/cluster/change":
            var reply = ModelReply.problem("conflict")
            if request.body["remove"] != nil { reply.otherStatuses = [404] }
            throw reply
        case "DELETE /v1/cluster/change": throw .problem("conflict")
        case "GET /v1/status":
            return some([
                "revision": revision, "epoch": epoch, "nodes_count": nodesCount,
                "state_nodes_max": setting("state_nodes_max"),
            ])
        case "GET /v1/version": return some(["api": ["v1"], "feature_level": 7])
        case "GET /v1/doctor": return ModelReply(200, ["member": JSON.any, "findings": JSON.any, "members": JSON.any])
        case "GET /v1/activity": return ModelReply(200, ["callers": JSON.any, "prefixes": JSON.any])
        case "GET /livez": return ModelReply(200, ["status": "alive"])
        case "GET /readyz": return ModelReply(200, ["status": "ready"])
        case "GET /", "GET /openapi.yaml":
            var reply = ModelReply(200, request.template == "/" ? .unchecked : .bytes(APIHistory.openAPI))
            reply.headers = [
                "content-type": .string(request.template == "/" ? "text/plain; charset=utf-8" : "application/yaml"),
                "x-frame-options": .string("DENY"), "x-content-type-options": .string("nosniff"), "vary": .any,
                "content-security-policy": .any, "referrer-policy": .string("same-origin"),
            ]
            return reply
        case "GET /v1/snapshot":
            var reply = ModelReply(200, .unchecked)
            reply.headers = [
                "content-type": .string("application/octet-stream"), "content-disposition": .any, "concord-index": .any,
            ]
            return reply
        default: return ModelReply(200, .unchecked)
        }
    }
}

/// One revision: the tree after it, and what it changed.
struct ModelRevision {
    var nodes: [String: ModelNode] = [:]
    var events: [NodeEvent] = []
    /// The changes of instances, as `?changes` shows them. Some changes show nothing.
    var instanceEvents: [(service: String, changes: [JSON])] = []
    var locks: Set<String> = []
    var hasFreedLock = false
    /// The topics that gained a message or were deleted.
    var topics: Set<String> = []
    /// The virtual time of the commit, in microseconds.
    var committedAt = 0
}

/// All revisions by their number. The versions of the model share it, and never read beyond their own revision.
final class Archive {
    var revisions: [ModelRevision] = []

    /// Returns the revisions in `(after, through]`.
    func revisions(after: Int, through: Int) -> [(number: Int, revision: ModelRevision)] {
        stride(from: max(after, 0) + 1, through: min(through, revisions.count - 1), by: 1).map { ($0, revisions[$0]) }
    }
}

extension ModelReply {
    static var stream: ModelReply {
        var reply = ModelReply(200, .unchecked)
        reply.headers = ["content-type": .string("application/x-ndjson"), "x-accel-buffering": .string("no")]
        return reply
    }
}

extension Sequence {
    /// Returns the first `limit` elements, and whether there are more.
    func page(limit: Int?) -> (elements: [Element], hasMore: Bool) {
        let all = Array(self)
        return (Array(all.prefix(limit ?? 1000)), all.count > limit ?? 1000)
    }
}
