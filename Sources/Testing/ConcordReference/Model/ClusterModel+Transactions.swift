// Transactions: comparisons see the state before, a write sees the writes before it, and reads see the state after.

extension ClusterModel {
    /// The nodes that the reads of one transaction may return together.
    static let readNodesMax = 5000

    mutating func transactByNetEffect(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        if let reply = keepingIfNetEffectFits({ try? $0.transact(request) }) { return reply }
        return try transact(request)
    }

    private mutating func transact(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        for comparison in request.body["if"]?.elements ?? [] { try checkACLs(ofComparison: comparison) }
        let succeeded = request.body["if"]?.elements.allSatisfy(holds) ?? true
        let steps = request.body[succeeded ? "then" : "else"]?.elements ?? []
        let original = self
        var results: [JSON?] = []
        for (index, step) in steps.enumerated() {
            do throws(ModelReply) {
                results.append(try write(step, of: request, showing: original.nodes))
                guard draft.events.count <= setting("nodes_changed_max") else { throw .problem("limit_exceeded") }
            } catch {
                throw error.adding(["index": index])
            }
        }
        if let last = results.lastIndex(where: { $0 != nil }) {
            keepNetEffect(since: original)
            // A node that was deleted and created again has kept its attributes.
            guard keepsBudgets(since: original) else { throw .problem("no_space", ["index": last]) }
            commit()
        }
        try checkSize(ofReadsIn: steps)
        let whole = zip(steps, results).map { ["op": $0["op"], "path": $0["path"]] + ($1 ?? read($0)) }
        // A read that found nothing needs no history.
        let bare = whole.map { $0["node"] == .null || $0["nodes"] == .null ? $0 : $0.without("node", "nodes", "next") }
        let document: JSON = ["succeeded": succeeded, "revision": revision, "results": whole]
        return ModelReply(200, document, omitted: document + ["results": bare, "values_omitted": true])
    }

    private func holds(_ comparison: JSON) -> Bool {
        let relation = comparison["op"]?.string ?? "="
        let node = comparison["path"]?.string.flatMap { nodes[$0] }
        let lock = comparison["lock"]?.string.flatMap { locks.held[$0] }
        guard let (field, operand) = comparison.without("op", "path", "lock").members.first else { return false }
        if field.hasPrefix("value") {
            let (actual, wanted) = (node?.value, comparison.value)
            if relation.hasSuffix("=") { return (actual == wanted) == (relation == "=") }
            guard let actual, let wanted else { return false }
            return relation == "<" ? actual.lexicographicallyPrecedes(wanted) : wanted.lexicographicallyPrecedes(actual)
        }
        let fields = [
            "exists": node.map { _ in 1 }, "version": node?.version, "revision": node?.revision, "lease": node?.lease,
            "create_revision": node?.createRevision, "children_count": node?.childrenCount, "held": lock.map { _ in 1 },
            "token": lock?.token,
        ]
        let actual = fields[field].flatMap(\.self) ?? 0
        let wanted = operand.number ?? operand.string?.lease ?? (operand.isTrue ? 1 : 0)
        return ["=": actual == wanted, "!=": actual != wanted, "<": actual < wanted, ">": actual > wanted][relation]
            == true
    }

    /// - Returns: `nil` if the step only reads.
    private mutating func write(_ step: JSON, of request: APIRequest, showing original: [String: ModelNode])
        throws(ModelReply)
        -> JSON?
    {
        guard let write = NodeWrite(step: step, of: request) else { return nil }
        let result = try perform(write, showing: original)
        return switch write.kind {
        case .put, .sequential: ["path": result.path, "created": result.isCreated]
        case .increment: ["created": result.isCreated, "value": "\(result.number)"]
        case .delete: ["deleted_count": result.number]
        }
    }

    /// No run has values enough to reach the limit in bytes.
    private func checkSize(ofReadsIn steps: [JSON]) throws(ModelReply) {
        var (total, previous) = (0, (step: JSON.null, count: 0))
        for (index, step) in steps.enumerated() where ["get", "list"].contains(step["op"]?.string) {
            if step != previous.step {
                let result = read(step)
                previous = (step, result["nodes"]?.elements.count ?? (result["node"] == .null ? 0 : 1))
            }
            total += previous.count
            guard total <= ClusterModel.readNodesMax else { throw .problem("limit_exceeded", ["index": index]) }
        }
    }

    private func read(_ step: JSON) -> JSON {
        let path = step["path"]?.string ?? ""
        guard step["op"] == .string("list") else {
            return ["node": (nodes[path]?.document(at: path, withValue: true)).orNull]
        }
        guard nodes[path] != nil else { return ["nodes": JSON.null] }
        let all = nodes.listing(of: path, isRecursive: step["recursive"]?.isTrue ?? false)
        let (page, hasMore) = all.page(limit: step["limit"]?.number)
        let documents = page.map { $1.document(at: $0, withValue: step["values"]?.isTrue ?? false) }
        return ["nodes": documents, "next": hasMore ? JSON.any : nil]
    }

    /// Each changed path gets one event, which leads directly to its final state.
    private mutating func keepNetEffect(since original: ClusterModel) {
        let paths = Set(draft.events.map(\.path)).sorted()
        guard paths.count < draft.events.count else { return }
        let target = nodes
        self = original
        for path in paths.reversed() where target[path] == nil && nodes[path] != nil { remove(path) }
        for path in paths {
            if let node = target[path] { store(path, node.value, lease: node.lease, lifetime: node.lifetime) }
        }
        for (path, node) in target { nodes[path]?.sequence = node.sequence }
    }
}
