// Writes of nodes: alone, in transactions, and in imports.

struct ShownToken {
    let lock: String
    let token: Int
}

/// One write of a node, from a request or from a step of a transaction.
struct NodeWrite {
    enum Kind {
        case put
        case sequential(prefix: String)
        case increment(by: Int)
        case delete(batch: Int?)
    }

    enum Condition {
        case none, exists, absent
        case revisions([Int])
    }

    var kind: Kind
    var path: String
    var value: [UInt8]?
    var condition = Condition.none
    var createsParents: Bool
    var isRecursive: Bool
    /// A lease's id, or `none`.
    var owner: String?
    var lifetime: ModelNode.Lifetime?
    var tokens: [ShownToken]

    init(_ request: APIRequest) {
        kind =
            switch request.method {
            case "PUT": .put
            case "POST": .sequential(prefix: request["sequential"] ?? "")
            case "PATCH": .increment(by: request.body["increment"]?.number ?? 0)
            default: .delete(batch: request.flag("batch") ? request.number("batch") ?? 10_000 : nil)
            }
        path = request.path
        value = request.flag("directory") ? nil : request.value
        if request.header("If-None-Match") != nil { condition = .absent }
        if let tags = request.header("If-Match") {
            let strong = tags.split(separator: ", ").filter { $0.first == "\"" }
            condition =
                tags == "*" ? .exists : .revisions(strong.compactMap { Int($0.dropFirst().prefix(while: \.isNumber)) })
        }
        createsParents = request.flag("parents")
        isRecursive = request.flag("recursive")
        owner = request["lease"]
        lifetime = ModelNode.Lifetime(isContainer: request.flag("container"), ttl: request["ttl"])
        tokens = request.fencingTokens
    }

    /// Returns `nil` if the step only reads.
    init?(step: JSON, of request: APIRequest) {
        switch step["op"]?.string {
        case "put": kind = .put
        case "create": kind = step["sequential"]?.string.map { .sequential(prefix: $0) } ?? .put
        case "increment": kind = .increment(by: step["by"]?.number ?? 1)
        case "delete": kind = .delete(batch: nil)
        default: return nil
        }
        path = step["path"]?.string ?? ""
        value = step.value
        if step["op"] == .string("create") { condition = .absent }
        if let exists = step["if_exists"] { condition = exists.isTrue ? .exists : .absent }
        if let named = step["if_revision"] { condition = .revisions((named.elements + [named]).compactMap(\.number)) }
        createsParents = step["parents"]?.isTrue ?? false
        isRecursive = step["recursive"]?.isTrue ?? false
        owner = step["lease"].map { $0.string ?? "none" }
        lifetime = ModelNode.Lifetime(isContainer: step["container"]?.isTrue ?? false, ttl: step["ttl"]?.string)
        let own = step["tokens"]?.elements ?? []
        tokens =
            request.fencingTokens
            + own.map { ShownToken(lock: $0["lock"]?.string ?? "", token: $0["token"]?.number ?? 0) }
    }
}

extension APIRequest {
    var fencingTokens: [ShownToken] {
        (header("Concord-Fencing-Token") ?? "").split(separator: ", ").map {
            let parts = $0.split(separator: "; lock=")
            return ShownToken(lock: String(parts[1].dropFirst().dropLast()), token: Int(parts[0]) ?? 0)
        }
    }
}

/// What a write has done.
struct ModelWriteResult {
    let path: String
    /// The node after the write or before its deletion; `nil` if a batch has not reached it.
    let node: ModelNode?
    var isCreated = false
    /// The new value of a counter, or the number of deleted nodes.
    var number = 0
}

extension ClusterModel {
    mutating func writeTree(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let write = NodeWrite(request)
        let result = try perform(write)
        commit()
        var document =
            result.node?.document(at: result.path, withValue: false) ?? [
                "path": result.path, "revision": revision, "more": true,
            ]
        var extra: JSON = [:]
        var headers: [String: JSON] = ["etag": .string("\"\(revision)\"")]
        switch write.kind {
        case .put: break
        case .sequential: headers["location"] = .string("/v1/kv" + result.path.percentEncoded)
        case .increment: extra = ["value": "\(result.number)"]
        case .delete: (extra, headers) = (["deleted_count": result.number], [:])
        }
        document = document + extra
        let omitted: JSON = ["path": result.path, "revision": revision, "values_omitted": true]
        return ModelReply(result.isCreated ? 201 : 200, document, headers: headers, omitted: omitted + extra)
    }

    /// - Parameter original: the tree that a failed condition shows, if it is not the current one.
    mutating func perform(_ write: NodeWrite, showing original: [String: ModelNode]? = nil) throws(ModelReply)
        -> ModelWriteResult
    {
        try withinBudgets(else: ModelReply.problem("no_space")) { model throws(ModelReply) in
            try model.change(write, showing: original)
        }
    }

    private mutating func change(_ write: NodeWrite, showing original: [String: ModelNode]?) throws(ModelReply)
        -> ModelWriteResult
    {
        let path = write.path
        func checkCondition() throws(ModelReply) {
            try check(write.condition, of: path, showing: (original ?? nodes)[path])
        }
        guard !isHeld(path, andBelow: write.isRecursive) else { throw .problem("guarded") }
        if case .sequential(let prefix) = write.kind {
            return try createSequential(write, prefix: prefix, original: original)
        }
        try check(write.tokens, needing: locks(guarding: path, andBelow: write.isRecursive))
        try checkACLs(of: write, original: original)
        switch write.kind {
        case .put, .sequential:
            try checkSize(of: path, write.value)
            try checkCondition()
            return nodes[path] == nil ? try create(path, write) : try replace(write)
        case .increment(let amount):
            try checkSize(of: path, nil)
            try checkCondition()
            return try increment(write, by: amount)
        case .delete(let batch):
            switch write.condition {
            case .none where nodes[path] == nil, .absent where nodes[path] == nil:
                throw .problem("not_found", ["path": path])
            default: try checkCondition()
            }
            return try delete(write, batch: batch)
        }
    }

    private func check(_ condition: NodeWrite.Condition, of path: String, showing shown: ModelNode?) throws(ModelReply)
    {
        let code: String
        switch (condition, nodes[path]) {
        case (.none, _), (.exists, .some), (.absent, nil): return
        case (.revisions(let revisions), let node?) where revisions.contains(node.revision): return
        case (.absent, _): code = "already_exists"
        default: code = "revision_mismatch"
        }
        var reply = ModelReply.problem(code, ["path": path])
        reply.omitted = reply.document + ["values_omitted": true]
        let missing = JSON.optional(.null)
        let members: JSON = [
            "node": shown?.document(at: path, withValue: true) ?? missing, "revision": shown?.revision.json ?? missing,
        ]
        reply.body = .document(reply.document + members)
        throw reply
    }

    func checkSize(of path: String, _ value: [UInt8]?) throws(ModelReply) {
        guard path.utf8.count <= setting("path_bytes_max") else { throw .problem("too_large") }
        guard path.utf8.count(where: { $0 == UInt8(ascii: "/") }) <= setting("path_levels_max") else {
            throw .problem("limit_exceeded")
        }
        guard value?.count ?? 0 <= setting("value_bytes_max") else { throw .problem("too_large") }
    }

    /// - Parameter paths: those of the new nodes that lie in the tree.
    func checkRoom(forNodes count: Int, at paths: [String] = []) throws(ModelReply) {
        guard count <= setting("nodes_changed_max") else { throw .problem("limit_exceeded") }
        guard defersLimits || nodesCount + count <= setting("state_nodes_max"), quotasAllow(creating: paths) else {
            throw .problem("no_space")
        }
    }

    private mutating func create(_ path: String, _ write: NodeWrite) throws(ModelReply) -> ModelWriteResult {
        let ancestors = Array(sequence(first: path, next: \.parent).dropFirst())
        let missing = ancestors.prefix { nodes[$0] == nil }
        guard missing.isEmpty || write.createsParents else {
            throw .problem("parent_not_found", ["path": ancestors[0]])
        }
        guard nodes[ancestors[missing.count]]?.lease == nil else { throw .problem("conflict") }
        let lease = write.owner?.lease
        if let lease { try checkAlive(lease) }
        try checkRoom(forNodes: missing.count + 1, at: missing + [path])
        for parent in missing.reversed() { store(parent, nil, lease: nil, lifetime: nil) }
        store(path, write.value, lease: lease, lifetime: write.lifetime)
        return ModelWriteResult(path: path, node: nodes[path], isCreated: true)
    }

    private mutating func replace(_ write: NodeWrite) throws(ModelReply) -> ModelWriteResult {
        let (path, lease, namesKind) = (write.path, write.owner?.lease, write.owner != nil || write.lifetime != nil)
        let old = nodes[path] ?? ModelNode(revision: 0)
        guard old.lease == nil || namesKind else { throw .problem("conflict") }
        if let lease {
            try checkAlive(lease)
            if lease < old.lease ?? 0 {
                guard case .revisions = write.condition else { throw .problem("conflict") }
            }
            guard old.childrenCount == 0 else { throw .problem("not_empty") }
        }
        store(path, write.value, lease: lease, lifetime: namesKind ? write.lifetime : old.lifetime)
        return ModelWriteResult(path: path, node: nodes[path])
    }

    private mutating func createSequential(_ write: NodeWrite, prefix: String, original: [String: ModelNode]?)
        throws(ModelReply) -> ModelWriteResult
    {
        func path(_ number: Int) -> String { write.path.child(prefix + "\(number)".padded(to: 20)) }
        var number = (nodes[write.path]?.sequence ?? 0) + 1
        while nodes[path(number)] != nil { number += 1 }
        try check(write.tokens, needing: locks(guarding: path(number), andBelow: false))
        try checkACLs(of: write, original: original)
        try checkSize(of: path(number), write.value)
        let result = try create(path(number), write)
        nodes[write.path]?.sequence = number
        return result
    }

    private mutating func increment(_ write: NodeWrite, by amount: Int) throws(ModelReply) -> ModelWriteResult {
        guard let old = nodes[write.path] else {
            var write = write
            write.value = "\(amount)".bytes
            var result = try create(write.path, write)
            result.number = amount
            return result
        }
        guard let text = old.value?.text, let number = Int(text), "\(number)" == text,
            case (let sum, false) = number.addingReportingOverflow(amount)
        else { throw .problem("conflict") }
        store(write.path, "\(sum)".bytes, lease: old.lease, lifetime: old.lifetime)
        return ModelWriteResult(path: write.path, node: nodes[write.path], number: sum)
    }

    private mutating func delete(_ write: NodeWrite, batch: Int?) throws(ModelReply) -> ModelWriteResult {
        let (node, limit) = (nodes[write.path], setting("nodes_changed_max"))
        let all = nodes.sorted(in: Scope(path: write.path, name: "subtree")).map(\.key).reversed()
        guard write.isRecursive || all.count == 1 else { throw .problem("not_empty", ["path": write.path]) }
        guard batch != nil || all.count <= limit else { throw .problem("limit_exceeded") }
        let doomed = all.prefix(min(batch ?? limit, limit))
        for path in doomed { remove(path) }
        return ModelWriteResult(path: write.path, node: doomed.count == all.count ? node : nil, number: doomed.count)
    }

    // MARK: Imports

    mutating func importByNetEffect(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        if !quotas.isEmpty, let reply = keepingIfNetEffectFits({ try? $0.importNodes(request) }) { return reply }
        return try importNodes(request)
    }

    private mutating func importNodes(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        // The revisions that are skipped show the tree as it was, and have no events.
        while revision < request.body["min_revision"]?.number ?? 0 { commit() }
        let all = request.body["nodes"]?.elements ?? []
        for (index, node) in all.enumerated() {
            do throws(ModelReply) {
                guard index < setting("nodes_changed_max") else { throw .problem("limit_exceeded") }
                try withinBudgets(else: ModelReply.problem("no_space")) { model throws(ModelReply) in
                    try model.importNode(node, of: request)
                }
            } catch {
                throw error.adding(["index": index])
            }
        }
        if !all.isEmpty { commit() }
        return ModelReply(200, ["revision": revision, "imported_count": all.count])
    }

    private mutating func importNode(_ node: JSON, of request: APIRequest) throws(ModelReply) {
        func number(_ name: String) -> Int { node[name]?.number ?? 0 }
        let path = node["path"]?.string ?? ""
        try check(request.fencingTokens, needing: locks(guarding: path, andBelow: false))
        if let old = nodes[path] {
            guard request.body["overwrite"]?.isTrue == true else { throw .problem("already_exists", ["path": path]) }
            guard old.lease == nil else { throw .problem("conflict") }
        } else {
            guard let parent = nodes[path.parent ?? ""] else { throw .problem("parent_not_found") }
            guard parent.lease == nil else { throw .problem("conflict") }
        }
        try checkSize(of: path, node.value)
        if nodes[path] == nil { try checkRoom(forNodes: 1, at: [path]) }
        let attributes = ModelNode.Attributes(
            createdAt: number("created_ms"), modifiedAt: number("modified_ms"), valueRevision: nextRevision,
            valueVersion: number("version"), aclVersion: number("acl_version"),
            sequenceBase: max(0, number("next_sequence") - (nodes[path]?.createdCount ?? 0)),
            acl: node.acl ?? ACLEntry.open)
        let lifetime = ModelNode.Lifetime(isContainer: node["container"]?.isTrue ?? false, ttl: node["ttl"]?.string)
        store(path, node.value, lease: nil, lifetime: lifetime, attributes: attributes)
    }
}
