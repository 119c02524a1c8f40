// How ZooKeeper's ACLs bind the HTTP API, as docs/reference/zookeeper.md states it.

extension ClusterModel {
    private enum Permission: Int {
        case read = 1
        case write = 2
        case create = 4
        case delete = 8
    }

    private func passes(_ node: ModelNode?, _ permission: Permission, at path: String, as caller: ModelCaller?) -> Bool
    {
        guard let acl = node?.attributes.acl, !allows(caller, "kv", "admin", path) else { return true }
        return acl.contains {
            $0.permissions & permission.rawValue != 0
                && ($0.scheme == "world" || $0.id == caller?.id.map(ACLEntry.identity(ofToken:)))
        }
    }

    // MARK: Reads

    /// Whether a value passes its own ACL alone.
    func passesOwnACL(at path: String, writtenAt revision: Int, as caller: ModelCaller?) -> Bool {
        path == "/" || passes(archive.revisions[revision].nodes[path], .read, at: path, as: caller)
    }

    /// A value needs both its own ACL and the last one of its node.
    func showsValue(at path: String, writtenAt written: Int, to caller: ModelCaller?) -> Bool {
        !access.isEnabled
            || versionsWithACLs(of: path, writtenAt: written).allSatisfy { passes($0, .read, at: path, as: caller) }
    }

    /// Whether those ACLs keep anybody from the value.
    func restrictsValue(at path: String, writtenAt written: Int) -> Bool {
        !versionsWithACLs(of: path, writtenAt: written).allSatisfy {
            $0.attributes.acl.contains { $0.permissions & Permission.read.rawValue != 0 && $0.scheme == "world" }
        }
    }

    private func versionsWithACLs(of path: String, writtenAt written: Int) -> [ModelNode] {
        guard path != "/" else { return [] }
        let deletions = revisions[(written + 1)...].lazy.flatMap(\.events).filter { $0.path == path && $0.after == nil }
        return [revisions[written].nodes[path], deletions.first?.before ?? nodes[path]].compactMap(\.self)
    }

    /// The archive takes a revision only after its command.
    private var revisions: ArraySlice<ModelRevision> {
        archive.revisions.prefix(revision + 1 - commits.count) + commits
    }

    /// Whether a ZooKeeper multi has changed the path several times in one revision. The model keeps only the last ACL.
    func hasSeveralVersions(at path: String, writtenAt written: Int) -> Bool {
        revisions[written].events.count { $0.path == path } > 1
    }

    /// A replay shows a counter only to a caller who may read it. Once its value has left the history, a member goes by
    /// the present ACL.
    private func guardingCounters(in reply: ModelReply, to request: APIRequest) -> ModelReply {
        guard reply.isReplayed, reply.status < 300, let written = reply.revision else { return reply }
        let steps = reply.document["results"]?.elements.filter { $0["op"] == .string("increment") } ?? []
        let paths = request.method == "PATCH" ? [request.path] : steps.compactMap { $0["path"]?.string }
        var (reply, refusal) = (reply, ModelReply.problem("forbidden"))
        refusal.revision = written
        refusal.isReplayed = true
        if paths.contains(where: { written <= floor || revisions[written].nodes[$0] == nil }) {
            reply.otherStatuses.append(403)
            return reply
        }
        return paths.allSatisfy { showsValue(at: $0, writtenAt: written, to: caller(of: request)) } ? reply : refusal
    }

    /// Takes from the nodes and events in a reply the values that the caller may not read.
    func hidingValues(in reply: ModelReply, to request: APIRequest) -> ModelReply {
        guard access.isEnabled, request.template.hasPrefix("/v1/kv") || request.template == "/v1/txn" else {
            return reply
        }
        var reply = guardingCounters(in: reply, to: request)
        guard case .document(let document) = reply.body else { return reply }
        let caller = caller(of: request)
        func hiding(_ json: JSON) -> JSON {
            if case .array(let elements) = json { return .array(elements.map(hiding)) }
            return ["node", "nodes", "events", "results"].reduce(json) { whole, name in
                whole[name].map { whole + [name: shown(hiding($0))] } ?? whole
            }
        }
        func shown(_ json: JSON) -> JSON {
            if case .array(let elements) = json { return .array(elements.map(shown)) }
            guard json.hasValue, let path = json["path"]?.string, let written = json["revision"]?.number else {
                return json
            }
            if json["type"] != nil, hasSeveralVersions(at: path, writtenAt: written) {
                let values = json.members.filter { $0.key.hasPrefix("value") }.mapValues(JSON.optional)
                return json + .object(values) + ["value_hidden": JSON.optional(.bool(true))]
            }
            return showsValue(at: path, writtenAt: written, to: caller) ? json : json.withHiddenValue
        }
        reply.body = .document(hiding(document))
        return reply
    }

    /// Refuses the read of one node whose value is hidden.
    func checkReading(_ node: ModelNode, for request: APIRequest) throws(ModelReply) {
        let caller = caller(of: request)
        guard showsValue(at: request.path, writtenAt: node.revision, to: caller) else {
            throw .problem(caller?.id == nil ? "unauthenticated" : "forbidden")
        }
    }

    // MARK: Writes

    private func require(_ permission: Permission, at path: String?) throws(ModelReply) {
        guard featureLevel >= 7, let path, !passes(nodes[path], permission, at: path, as: writer) else { return }
        throw .problem("forbidden")
    }

    func aclsAllow(_ caller: ModelCaller, toDelete path: String) -> Bool {
        featureLevel < 7 || path.parent.map { passes(nodes[$0], .delete, at: $0, as: caller) } ?? true
    }

    /// - Parameter original: the tree before the transaction, whose nodes keep their ACLs if they come back.
    func checkACLs(of write: NodeWrite, original: [String: ModelNode]?) throws(ModelReply) {
        try checkACLs(of: write)
        guard let original else { return }
        var before = self
        before.nodes = original
        switch write.kind {
        case .delete: return
        case .sequential: try before.require(.create, at: write.path)
        case .put, .increment: break
        }
        for path in sequence(first: write.path, next: \.parent).prefix(while: { nodes[$0] == nil }) {
            if original[path] == nil {
                try before.require(.create, at: path.parent)
            } else {
                try before.require(.write, at: path)
            }
        }
    }

    private func checkACLs(of write: NodeWrite) throws(ModelReply) {
        switch write.kind {
        case .put: try checkACLs(writing: write.path, mayEnd: write.owner != nil || write.lifetime != nil)
        case .sequential: try checkACLs(creatingBelow: write.path)
        case .increment:
            try require(.read, at: write.path)
            try checkACLs(writing: write.path, mayEnd: false)
        case .delete(let batch):
            let below = write.isRecursive ? nodes.listing(of: write.path, isRecursive: true).map(\.key) : []
            for path in [write.path] + below.suffix(min(batch ?? .max, setting("nodes_changed_max"))) {
                try require(.delete, at: path.parent)
            }
        }
    }

    func checkACLs(ofUndo step: JSON, at path: String) throws(ModelReply) {
        switch step["op"]?.string {
        case "put":
            try checkACLs(writing: path, mayEnd: step["container"]?.isTrue == true || step["ttl"] != nil)
            if step["next_sequence"]?.number ?? 0 > 0 { try require(.create, at: path) }
        case "delete": try require(.delete, at: path.parent)
        default: try require(.create, at: path)
        }
    }

    func checkACLs(ofComparison comparison: JSON) throws(ModelReply) {
        if comparison.hasValue, comparison["path"] != .string("/") {
            try require(.read, at: comparison["path"]?.string)
        }
    }

    private func checkACLs(writing path: String, mayEnd: Bool) throws(ModelReply) {
        guard let parent = path.parent else { return }
        guard nodes[path] != nil else { return try checkACLs(creatingBelow: parent) }
        try require(.write, at: path)
        if mayEnd { try require(.delete, at: parent) }
    }

    private func checkACLs(creatingBelow parent: String) throws(ModelReply) {
        try require(.create, at: sequence(first: parent, next: \.parent).first { nodes[$0] != nil })
    }
}

extension JSON {
    var hasValue: Bool { self["value"] != nil || self["value_base64"] != nil }
    var withHiddenValue: JSON { without("value", "value_base64") + ["value_hidden": true] }
}
