import ConcordChecker

/// Creates, changes, lists and deletes the nodes of a small tree, and reads its past. The checker must explain every
/// revision, so no other workload may share the cluster.
final class TreeWorkload: Workload {
    private let finalReads = FinalReads()

    var problems: [String] { finalReads.problems }

    func prepare(_ client: WorkloadClient) {}

    func actor(_ index: Int) -> any WorkloadActor { TreeActor(finalReads) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("put", with: nil) else { return .unknown("no write was acknowledged") }
        return Checker.check(history.operations, model: .tree, limits: limits)
    }
}

private final class TreeActor: WorkloadActor {
    private let finalReads: FinalReads
    private var valuesCount = 0
    /// The newest revision that this client has read.
    private var revision: Int64 = 0

    init(_ finalReads: FinalReads) { self.finalReads = finalReads }

    func step(_ client: WorkloadClient) {
        let path = (0...client.random.below(3)).map { _ in client.random.oneIn(2) ? "/a" : "/b" }.joined()
        let past = revision > 20 && client.random.oneIn(3) ? revision - Int64(client.random.below(20)) : nil
        switch client.random.below(12) {
        case 0..<3: put(path, if: nil, client)
        case 3: put(path, if: .text("absent"), client)
        case 4: if let modified = get(path, at: nil, client)?["modified"] { put(path, if: .list([modified]), client) }
        case 5: createSequential(in: path, client)
        case 6: delete(path, client)
        case 7..<10: get(path, at: past, client)
        default: list(path, isRecursive: client.random.oneIn(2), at: past, client)
        }
    }

    func finish(_ client: WorkloadClient) {
        finalReads.read("the tree") { list("/", isRecursive: true, at: nil, client) != nil }
    }

    private func nextValue(_ client: WorkloadClient) -> String {
        valuesCount += 1
        return "\(client.index)-\(valuesCount)"
    }

    private func put(_ path: String, if condition: HistoryValue?, _ client: WorkloadClient) {
        let value = nextValue(client)
        let makesParents = client.random.oneIn(2)
        let header = condition.map { $0.list.map { ("If-Match", "\"\($0[0].json)\"") } ?? ("If-None-Match", "*") }
        let argument = HistoryValue.object(["value": .text(value), "parents": .bool(makesParents), "if": condition])
        client.perform("put", key: path, argument) {
            client.sendIdempotent("PUT", "/v1/kv\(path)\(makesParents ? "?parents" : "")", header: header, text: value)
                .completion { Self.node($0.document) }
        }
    }

    private func createSequential(in path: String, _ client: WorkloadClient) {
        let value = nextValue(client)
        client.perform("create-sequential", key: path, .object(["prefix": .text("s"), "value": .text(value)])) {
            client.sendIdempotent("POST", "/v1/kv\(path)?sequential=s", text: value)
                .completion { .object(["key": $0.document["path"]]) }
        }
    }

    private func delete(_ path: String, _ client: WorkloadClient) {
        let isRecursive = client.random.oneIn(2)
        client.perform("delete", key: path, .object(["recursive": .bool(isRecursive)])) {
            let effect = client.sendIdempotent("DELETE", "/v1/kv\(path)\(isRecursive ? "?recursive" : "")")
            if case .done(let answer) = effect, answer.document["deleted_count"] == nil {
                return .info("values_omitted")
            }
            return effect.completion { .object(["number": $0.document["deleted_count"]]) }
        }
    }

    @discardableResult
    private func get(_ path: String, at past: Int64?, _ client: WorkloadClient) -> HistoryValue? {
        read("get", path, [], scope: nil, at: past, client, Self.node)
    }

    @discardableResult
    private func list(_ path: String, isRecursive: Bool, at past: Int64?, _ client: WorkloadClient) -> HistoryValue? {
        let query = isRecursive ? ["children", "recursive"] : ["children"]
        return read("list", path, query, scope: .text(isRecursive ? "subtree" : "children"), at: past, client) { page in
            .object(["names": .list((page["nodes"]?.list ?? []).map { $0["path"] ?? .null })])
        }
    }

    private func read(
        _ function: String, _ path: String, _ query: [String], scope: HistoryValue?, at past: Int64?,
        _ client: WorkloadClient, _ result: (HistoryValue) -> HistoryValue
    ) -> HistoryValue? {
        let query = (query + (past.map { ["revision=\($0)"] } ?? [])).joined(separator: "&")
        let target = "/v1/kv\(path == "/" ? "" : path)\(query.isEmpty ? "" : "?")\(query)"
        let completion = client.perform(function, key: path, .object(["scope": scope, "at": past.map { .int($0) }])) {
            client.send("GET", target).reading(missing: .object(["refused": .text("not_found")]), result)
        }
        if case .ok(_, let seen?) = completion { revision = max(revision, seen) }
        return completion.value
    }

    private static func node(_ document: HistoryValue) -> HistoryValue {
        .object([
            "value": document["value"], "version": document["version"], "created": document["create_revision"],
            "modified": document["revision"], "children": document["children_count"],
            "child_revision": document["child_revision"],
        ])
    }
}
