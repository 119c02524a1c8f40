package import ConcordModel

// The messages of etcd's API that the simulated clients use, from its `rpc.proto`.

extension WireMessage {
    package init(_ transaction: EtcdTransaction, isSerializable: Bool = false) {
        func steps(_ list: [EtcdTransaction.Step]) -> [WireMessage] {
            list.map { step in
                let request = [WireMessage(step, isSerializable: isSerializable)]
                return switch step {
                case .read: WireMessage().with(1, "request_range", request)
                case .put: WireMessage().with(2, "request_put", request)
                case .delete: WireMessage().with(3, "request_delete_range", request)
                case .nested: WireMessage().with(4, "request_txn", request)
                }
            }
        }
        let comparisons = transaction.comparisons.map { comparison in
            let target = Int(comparison.target.rawValue)
            let start = WireMessage()
                .with(1, "result", comparison.relation.rawValue, of: ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"])
                .with(2, "target", target, of: ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"])
                .with(3, "key", comparison.range.key).with(64, "range_end", comparison.range.end)
            let name = ["version", "create_revision", "mod_revision", "value", "lease"][target]
            return comparison.target == .value
                ? start.with(7, name, comparison.value) : start.with(4 + target, name, comparison.number)
        }
        self = WireMessage().with(1, "compare[]", comparisons).with(2, "success[]", steps(transaction.success))
            .with(3, "failure[]", steps(transaction.failure))
    }

    package init(_ step: EtcdTransaction.Step, isSerializable: Bool = false) {
        switch step {
        case .read(let read):
            self = WireMessage(read.range).with(3, "limit", read.limit).with(4, "revision", read.revision)
                .with(5, "sort_order", read.order.rawValue, of: ["NONE", "ASCEND", "DESCEND"])
                .with(6, "sort_target", read.target.rawValue, of: ["KEY", "VERSION", "CREATE", "MOD", "VALUE"])
                .with(7, "serializable", isSerializable).with(8, "keys_only", read.isKeysOnly)
                .with(9, "count_only", read.isCountOnly).with(10, "min_mod_revision", read.modifiedMin)
                .with(11, "max_mod_revision", read.modifiedMax).with(12, "min_create_revision", read.createdMin)
                .with(13, "max_create_revision", read.createdMax)
        case .put(let put):
            self = WireMessage().with(1, "key", put.key).with(2, "value", put.value).with(3, "lease", put.lease)
                .with(4, "prev_kv", put.returnsPrevious).with(5, "ignore_value", put.keepsValue)
                .with(6, "ignore_lease", put.keepsLease)
        case .delete(let range, let returnsPrevious): self = WireMessage(range).with(3, "prev_kv", returnsPrevious)
        case .nested(let nested): self.init(nested, isSerializable: isSerializable)
        }
    }

    package init(_ range: EtcdRange) { self = WireMessage().with(1, "key", range.key).with(2, "range_end", range.end) }

    package init(_ entry: EtcdKeyValue) {
        self = WireMessage().with(1, "key", entry.key).with(2, "create_revision", unsigned: entry.created)
            .with(3, "mod_revision", unsigned: entry.modified).with(4, "version", unsigned: entry.version)
            .with(5, "value", Array(entry.value)).with(6, "lease", entry.lease)
    }

    package init(_ event: EtcdEvent) {
        self = WireMessage().with(1, "type", event.isDeletion ? 1 : 0, of: ["PUT", "DELETE"])
            .with(2, "kv", [WireMessage(event.current)])
            .with(3, "prev_kv", event.previous.map { [WireMessage($0)] } ?? [])
    }

    /// Adds the fields that follow the header of a response.
    package func with(_ result: EtcdResponse) -> WireMessage {
        func step(_ number: Int, _ name: String, at revision: UInt64, _ result: EtcdResponse) -> WireMessage {
            let start = WireMessage().with(1, "header", [WireMessage().with(3, "revision", unsigned: revision)])
            return WireMessage().with(number, name, [start.with(result)])
        }
        switch result {
        case .read(_, let entries, let count, let hasMore):
            return with(2, "kvs[]", entries.map { WireMessage($0) }).with(3, "more", hasMore)
                .with(4, "count", unsigned: count)
        case .put(_, let previous): return with(2, "prev_kv", previous.map { WireMessage($0) })
        case .delete(_, let count, let previous):
            return with(2, "deleted", unsigned: count).with(3, "prev_kvs[]", previous.map { WireMessage($0) })
        case .transaction(let succeeded, let results):
            let steps = results.map { result in
                switch result {
                case .read(let revision, _, _, _): step(1, "response_range", at: revision, result)
                case .put(let revision, _): step(2, "response_put", at: revision, result)
                case .delete(let revision, _, _): step(3, "response_delete_range", at: revision, result)
                case .transaction, .tooLarge: step(4, "response_txn", at: 0, result)
                }
            }
            return with(2, "succeeded", succeeded).with(3, "responses[]", steps)
        case .tooLarge: return self
        }
    }

    package var revision: UInt64 { UInt64(clamping: messages(1, "header").first?.number(3, "revision") ?? 0) }

    package func entries(_ number: Int, _ name: String) -> [EtcdKeyValue] {
        messages(number, name).map { entry in
            let numbers = [(2, "create_revision"), (3, "mod_revision"), (4, "version")].map {
                UInt64(clamping: entry.number($0, $1))
            }
            return EtcdKeyValue(
                key: entry.bytes(1, "key"), value: entry.bytes(5, "value"), created: numbers[0], modified: numbers[1],
                version: numbers[2], lease: entry.number(6, "lease"))
        }
    }

    package var events: [EtcdEvent] {
        messages(11, "events").flatMap { event in
            event.entries(2, "kv").map { EtcdEvent($0, previous: event.entries(3, "prev_kv").first) }
        }
    }

    /// - Parameter kind: the number of the response in a `ResponseOp`.
    package func result(ofKind kind: Int) -> EtcdResponse {
        switch kind {
        case 1:
            .read(
                revision: revision, entries(2, "kvs"), count: UInt64(clamping: number(4, "count")),
                hasMore: number(3, "more") == 1)
        case 2: .put(revision: revision, previous: entries(2, "prev_kv"))
        case 3:
            .delete(revision: revision, count: UInt64(clamping: number(2, "deleted")), previous: entries(3, "prev_kvs"))
        default:
            .transaction(
                succeeded: number(2, "succeeded") == 1,
                messages(3, "responses").flatMap { step in
                    zip(1..., ["response_range", "response_put", "response_delete_range", "response_txn"]).flatMap {
                        kind, name in
                        step.messages(kind, name).map { $0.result(ofKind: kind) }
                    }
                })
        }
    }
}
