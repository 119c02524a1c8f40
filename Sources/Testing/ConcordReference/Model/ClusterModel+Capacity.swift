// Usage and quotas of the tree.

extension ClusterModel {
    mutating func serveCapacity(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let prefix = request["prefix"]?.asPrefix
        switch (request.route, prefix) {
        case ("GET /v1/usage", nil): return ModelReply(200, ClusterModel.usage(keys: nodesCount) + ["rows": JSON.any])
        case ("GET /v1/usage", let prefix?):
            return ModelReply(200, usage(of: prefix, limit: request.number("limit") ?? 100))
        case ("PUT /v1/quotas", let prefix?):
            quotas[prefix] = request.body
            debts[prefix] = request.body["written_bytes_per_minute"]?.number.map(WriteDebt.init)
            return ModelReply(200, ["prefix": prefix, "limits": request.body])
        case ("DELETE /v1/quotas", let prefix?):
            guard quotas.removeValue(forKey: prefix) != nil else { throw .problem("not_found") }
            debts[prefix] = nil
            return ModelReply(200, ["prefix": prefix, "limits": JSON.object([:])])
        default:
            let listed = quotas.sorted { $0.key < $1.key }.map { prefix, limits -> JSON in
                let used: JSON = [
                    "keys": keysCount(in: prefix), "bytes": bytesCount(in: prefix),
                    "written_bytes_per_minute": debts[prefix]?.bytes(at: clock),
                ]
                return ["prefix": prefix, "limits": limits, "used": used]
            }
            return ModelReply(200, ["quotas": listed])
        }
    }

    /// Whether each quota around these new nodes has room for its share of them.
    func quotasAllow(creating paths: [String]) -> Bool {
        defersLimits
            || quotas.allSatisfy { prefix, limits in
                let added = paths.count { $0.asPrefix.hasPrefix(prefix) }
                return added == 0 || keysCount(in: prefix) + added <= limits["keys"]?.number ?? .max
            }
    }

    /// Runs a write without the limits of the state and the quotas, and keeps it if it has taken no count beyond its
    /// limit.
    mutating func keepingIfNetEffectFits<Reply>(_ write: (inout ClusterModel) -> Reply?) -> Reply? {
        var changed = self
        changed.defersLimits = true
        guard let reply = write(&changed),
            changed.nodesCount <= max(nodesCount, setting("state_nodes_max")),
            quotas.allSatisfy({ changed.keysCount(in: $0) <= max(keysCount(in: $0), $1["keys"]?.number ?? .max) })
        else { return nil }
        changed.defersLimits = false
        guard changed.keepsBudgets(since: self) else { return nil }
        self = changed
        return reply
    }

    /// A prefix holds its own node too.
    func keysCount(in prefix: String) -> Int { nodes.keys.count { $0.asPrefix.hasPrefix(prefix) } }

    /// The rows are ordered by their bytes, so only a single one can be predicted.
    private func usage(of prefix: String, limit: Int) -> JSON {
        let count = keysCount(in: prefix)
        let rows: JSON =
            limit == 1 && count > 0 ? .array([.including(["name": .any, "keys": .within(0...count)])]) : .any
        return ClusterModel.usage(keys: count) + ["name": prefix, "bytes": bytesCount(in: prefix), "rows": rows]
    }

    private static func usage(keys: Int) -> JSON {
        ["keys": keys, "bytes": JSON.within(64 * keys...1 << 40), "history_bytes": JSON.any]
    }
}

extension String {
    var asPrefix: String { hasSuffix("/") ? self : self + "/" }
}
