// `/v1/undo`, for the nodes of the tree.

extension ClusterModel {
    mutating func serveUndo(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        guard request.method != "POST" else {
            if let reply = keepingIfNetEffectFits({ try? $0.undo(request) }) { return reply }
            return try undo(request)
        }
        // The generator asks only for the history of keys that nobody writes.
        guard !request.flag("history") else { throw .problem("not_found") }
        let path = request["prefix"] ?? "/"
        return request.template == "/v1/undo" ? try listForUndo(request, at: path) : room(around: path)
    }

    func allows(_ caller: ModelCaller, undo request: APIRequest) -> Bool {
        if request.flag("history") {
            let (scope, level) = request["prefix"]?.hasPrefix("etcd:") == true ? ("etcd", "read") : ("consul", "admin")
            return allows(caller, scope, level) || allows(caller, "auth", "admin")
        }
        guard request.method == "POST" else {
            let level = request.template == "/v1/undo/room" ? "write" : request.flag("acls") ? "admin" : "read"
            return allows(caller, "kv", level, request["prefix"] ?? "/")
        }
        return request.body["steps"]?.elements.allSatisfy {
            allows(caller, "kv", $0.setsACL ? "admin" : "write", $0.key)
        } ?? true
    }

    // MARK: Writes

    private mutating func undo(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let isCheck = request.body["check"]?.isTrue == true
        var counters: [String: Int] = [:]
        for (index, step) in (request.body["steps"]?.elements ?? []).enumerated() {
            let path = step.key
            do throws(ModelReply) {
                try check(request.fencingTokens, needing: locks(guarding: path, andBelow: false))
                guard !isHeld(path) else { throw .problem("guarded") }
                try checkACLs(ofUndo: step, at: path)
                guard !isCheck else { continue }
                guard index < setting("nodes_changed_max") else { throw .problem("limit_exceeded") }
                let last = nodes[path] == nil ? deletedSequences(of: path, after: floor - 1).last : nil
                counters[path] = max(step["next_sequence"]?.number ?? 0, last ?? 0)
                try withinBudgets(else: ModelReply.problem("no_space")) { model throws(ModelReply) in
                    try model.undo(step, at: path)
                }
            } catch {
                throw error.adding(["index": index, "path": path])
            }
        }
        for (path, next) in counters {
            guard var node = nodes[path] else { continue }
            node.createdCount += max(0, next - node.nextSequence)
            node.sequence = max(node.sequence, next)
            nodes[path] = node
        }
        if !isCheck { commit() }
        return ModelReply(200, ["revision": revision])
    }

    private mutating func undo(_ step: JSON, at path: String) throws(ModelReply) {
        let old = nodes[path]
        switch (step["op"]?.string, old) {
        case ("advance", nil): throw .problem("conflict")
        case ("advance", _), ("delete", nil): return
        default: break
        }
        guard old?.revision == step["if_revision"]?.number, old?.lease == nil else { throw .problem("conflict") }
        guard step["op"]?.string == "put" else {
            guard old?.childrenCount == 0 else { throw .problem("not_empty") }
            return remove(path)
        }
        try checkSize(of: path, step.value)
        if old == nil {
            guard let parent = nodes[path.parent ?? ""] else { throw .problem("parent_not_found") }
            guard parent.lease == nil else { throw .problem("conflict") }
            try checkRoom(forNodes: 1, at: [path])
        }
        let attributes = step.acl.map { acl in
            var attributes = old.map(writtenAttributes) ?? newAttributes
            if old != nil, acl != attributes.acl { attributes.aclVersion += 1 }
            attributes.acl = acl
            return attributes
        }
        let lifetime = ModelNode.Lifetime(isContainer: step["container"]?.isTrue ?? false, ttl: step["ttl"]?.string)
        store(path, step.value, lease: nil, lifetime: lifetime, attributes: attributes)
    }

    /// Each node at this path as it was when it was deleted, oldest first.
    private func deletedNodes(at path: String, after past: Int) -> [ModelNode] {
        archive.revisions(after: past, through: revision).flatMap(\.revision.events)
            .filter { $0.path == path && $0.after == nil }.compactMap(\.before)
    }

    private func deletedSequences(of path: String, after past: Int) -> [Int] {
        deletedNodes(at: path, after: past).map(\.nextSequence)
    }

    // MARK: Reads

    private func listForUndo(_ request: APIRequest, at path: String) throws(ModelReply) -> ModelReply {
        // The generator names only a time after all changes.
        let at = request.number("revision") ?? revision
        guard at <= revision else { throw .problem("invalid_request", ["revision": revision]) }
        guard at == revision || at >= floor else { throw .problem("compacted", ["revision": min(floor, revision)]) }
        let all = archive.revisions[at].nodes.sorted(in: Scope(path: path, name: "subtree"))
        let (page, hasMore) = all.filter { $0.key > request.cursor?.after ?? "/" }.page(limit: request.number("limit"))
        let keys = page.map { path, node -> JSON in
            let survivor = nodes[path].flatMap { $0.createRevision == node.createRevision ? $0 : nil }
            let next = deletedSequences(of: path, after: at) + [survivor?.nextSequence ?? 0, survivor?.sequence ?? 0]
            let finalACLs = deletedNodes(at: path, after: at).compactMap(\.ownAttributes?.acl)
            let acl = finalACLs.first { $0 != ACLEntry.open } ?? node.ownAttributes?.acl
            let isHidden = acl ?? ACLEntry.open != ACLEntry.open && !request.flag("acls")
            let members: JSON = [
                "key": path, "create_revision": node.createRevision, "revision": node.revision, "bytes": JSON.any,
                "ttl_ms": node.lifetime?.milliseconds, "container": node.lifetime?.isContainer == true ? true : nil,
                "leased": node.lease.map { _ in true }, "acl": isHidden ? nil : acl?.map(\.document),
                "acl_hidden": isHidden ? true : nil, "next_sequence": next.filter { $0 > 0 }.max(),
                "sequence": survivor?.sequence == 0 ? nil : survivor?.sequence,
            ]
            if request.flag("values"), !showsValue(at: path, writtenAt: node.revision, to: caller(of: request)) {
                return members.withHiddenValue
            }
            return request.flag("values") && node.value != nil ? members + JSON(value: node.value) : members
        }
        var reply = ModelReply(
            200, ["revision": at, "feature_level": featureLevel, "keys": keys, "next": hasMore ? JSON.any : nil])
        // An empty history cannot tell whether its compacted changes came after that time.
        if request["time_ms"] != nil, floor > 1 { reply.otherStatuses = [410] }
        return reply
    }

    private func room(around path: String) -> ModelReply {
        let own: JSON = ["keys": setting("state_nodes_max") - nodesCount, "bytes": JSON.any]
        let related = quotas.filter { $0.key.hasPrefix(path.child("")) || path.child("").hasPrefix($0.key) }
        let others = related.sorted { $0.key < $1.key }.map { prefix, limits -> JSON in
            [
                "prefix": prefix, "keys": limits["keys"]?.number.map { $0 - keysCount(in: prefix) },
                "bytes": limits["bytes"]?.number.map { $0 - bytesCount(in: prefix) },
            ]
        }
        return ModelReply(200, ["left": [own] + others, "steps_max": min(1000, setting("nodes_changed_max"))])
    }
}

extension ModelNode {
    fileprivate var nextSequence: Int { createdCount + attributes.sequenceBase }
}

extension ACLEntry {
    var document: JSON { ["scheme": scheme, "id": id, "permissions": permissions] }
}

extension JSON {
    /// The ACL of a step or of an imported node.
    var acl: [ACLEntry]? {
        self["acl"]?.elements.map {
            ACLEntry(
                permissions: $0["permissions"]?.number ?? 0, scheme: $0["scheme"]?.string ?? "",
                id: $0["id"]?.string ?? "")
        }
    }

    /// Whether a step of an undo does more than to create an open node.
    var setsACL: Bool { acl.map { $0 != ACLEntry.open || self["if_revision"] != nil } ?? false }
}
