import ConcordModel

extension EtcdClient {
    enum Request {
        /// A transaction of one step without comparisons is sent as Range, Put or DeleteRange.
        case operation(EtcdOperation, isSerializable: Bool)
        case keepAlive(Int64)
        case timeToLive(Int64)
        case lock(lease: Int64)
        case unlock([UInt8])
        /// The election has the lock's name, so the two share their claims.
        case campaign(lease: Int64, value: [UInt8])
        case proclaim(EtcdLeaderKey, value: [UInt8])
        case resign(EtcdLeaderKey)
        case leader
    }

    /// One call, and what the client knew when it made it.
    struct Call {
        let request: Request
        let stream: Int32
        let invokedAt: UInt64
        let revisionMin: UInt64
        let compactedMin: Int64
        /// Whether a Range is sent as RangeStream.
        let isStreamed: Bool
        var response: WireMessage?
        var partsCount = 0
        var code = 14
        var message = ""
        var returnedAt = UInt64.max
        /// The highest revision that a client had seen by then.
        var revisionAtEnd: UInt64 = 0
        /// The highest revision that a member had applied by then. No later one can explain the answer.
        var revisionMax = UInt64.max

        /// The parts of a stream add up to the response of a Range.
        mutating func take(_ message: WireMessage) {
            guard isStreamed else { return response = message }
            let part = message.messages(1, "range_response").first ?? WireMessage()
            response = WireMessage().with(1, "header", part.messages(1, "header"))
                .with(2, "kvs", (response?.messages(2, "kvs") ?? []) + part.messages(2, "kvs"))
                .adding(3, "more", .number(part.number(3, "more"))).adding(4, "count", .number(part.number(4, "count")))
            partsCount += 1
        }
    }

    /// A watch through all its resumptions, until it is compacted.
    final class Watch {
        let range: EtcdRange
        /// etcd's number of the filter: 0 drops puts, and 1 deletions.
        let filter: Int64?
        let wantsPrevious: Bool
        /// The first revision; 0 until a watch from now has been created.
        var start: UInt64
        /// The client has been told that it has all events up to this revision.
        var covered: UInt64
        var events: [EtcdEvent] = []
        var compactedAt: Int64?
        var isCreated = false

        init(_ range: EtcdRange, filter: Int64?, wantsPrevious: Bool, start: UInt64) {
            self.range = range
            self.filter = filter
            self.wantsPrevious = wantsPrevious
            self.start = start
            covered = max(start, 1) - 1
        }

        var creation: WireMessage {
            let request = WireMessage(range).with(3, "start_revision", start == 0 ? 0 : Int64(covered) + 1)
                .with(4, "progress_notify", true).with(5, "filters", filter.map { [UInt8($0)] } ?? [])
                .with(6, "prev_kv", wantsPrevious)
            return WireMessage().with(1, "create_request", [request])
        }
    }

    /// - Returns: what is wrong with a response of the watch stream.
    func take(watchResponse response: WireMessage) -> String? {
        let id = Int(response.number(2, "watch_id"))
        guard id != -1 else {
            for watch in watches where watch.isCreated && watch.compactedAt == nil {
                guard response.revision >= watch.covered else { return "progress goes back before \(watch.covered)" }
                watch.covered = response.revision
            }
            return response.number(4, "canceled") == 0 ? nil : "a watch was refused"
        }
        guard watches.indices.contains(id), case let watch = watches[id], watch.compactedAt == nil,
            watch.isCreated != (response.number(3, "created") == 1)
        else { return "watch \(id) is not in a state to get a response" }
        if !watch.isCreated {
            watch.isCreated = true
            if watch.start == 0 { (watch.start, watch.covered) = (response.revision + 1, response.revision) }
        } else if response.number(4, "canceled") == 1 {
            watch.compactedAt = response.number(5, "compact_revision")
        } else {
            let events = response.events
            let reached = events.last?.current.modified ?? response.revision
            guard events.first.map({ $0.current.modified > watch.covered }) ?? (reached >= watch.covered),
                reached <= response.revision
            else {
                return "watch \(id) gets revision \(reached) after it was told that it had all up to \(watch.covered)"
            }
            watch.events += events
            watch.covered = reached
        }
        return nil
    }
}

extension EtcdClient.Request {
    static let lockName: [UInt8] = [0x6C]

    /// The number of the response's kind in a `ResponseOp`.
    var resultKind: Int {
        guard case .operation(.transaction(let transaction), _) = self, transaction.comparisons.isEmpty,
            transaction.failure.isEmpty, transaction.success.count == 1
        else { return 4 }
        return switch transaction.success[0] {
        case .read: 1
        case .put: 2
        case .delete: 3
        case .nested: 4
        }
    }

    var wire: (method: (grpc: String, json: String), message: WireMessage) {
        func named(_ service: String, _ method: String, _ route: String) -> (String, String) {
            ("etcdserverpb.\(service)/\(method)", route)
        }
        func election(_ method: String) -> (String, String) {
            ("v3electionpb.Election/\(method)", "election/" + method.lowercased())
        }
        let empty = WireMessage()
        switch self {
        case .operation(.transaction(let transaction), let isSerializable):
            let name = ["Range", "Put", "DeleteRange", "Txn"][resultKind - 1]
            let step = resultKind == 4 ? .nested(transaction) : transaction.success[0]
            return (named("KV", name, "kv/" + name.lowercased()), WireMessage(step, isSerializable: isSerializable))
        case .operation(.compact(let revision), _):
            return (named("KV", "Compact", "kv/compaction"), empty.with(1, "revision", revision))
        case .operation(.grant(let id, let seconds), _):
            return (named("Lease", "LeaseGrant", "lease/grant"), empty.with(1, "TTL", seconds).with(2, "ID", id))
        case .operation(.revoke(let id), _):
            return (named("Lease", "LeaseRevoke", "kv/lease/revoke"), empty.with(1, "ID", id))
        case .operation(.access, _), .operation(.importing, _), .operation(.alarm, _):
            preconditionFailure("no simulated client sends this")
        case .keepAlive(let id): return (named("Lease", "LeaseKeepAlive", "lease/keepalive"), empty.with(1, "ID", id))
        case .timeToLive(let id):
            return (named("Lease", "LeaseTimeToLive", "lease/timetolive"), empty.with(1, "ID", id))
        case .lock(let lease):
            return (("v3lockpb.Lock/Lock", "lock/lock"), empty.with(1, "name", Self.lockName).with(2, "lease", lease))
        case .unlock(let key): return (("v3lockpb.Lock/Unlock", "lock/unlock"), empty.with(1, "key", key))
        case .campaign(let lease, let value):
            let message = empty.with(1, "name", Self.lockName).with(2, "lease", lease).with(3, "value", value)
            return (election("Campaign"), message)
        case .proclaim(let leader, let value):
            return (election("Proclaim"), empty.with(1, "leader", [leader.message]).with(2, "value", value))
        case .resign(let leader): return (election("Resign"), empty.with(1, "leader", [leader.message]))
        case .leader: return (election("Leader"), empty.with(1, "name", Self.lockName))
        }
    }
}
