import ConcordModel
import ConcordState

/// Upper bounds on the size of the state, summed over all requests. Used to check that a limit error is plausible.
struct RequestedTotals {
    /// An upper bound on the size of a simulated client's lease, lock claim or guard.
    private static let coordinationBytesMax: UInt64 = 1000

    private var writes: UInt64 = 0
    private var nodes: UInt64 = 0
    private var bytes: UInt64 = 0

    mutating func add(_ operation: Operation) {
        writes += 1
        switch operation {
        case .put(let put): add(put.key.bytes, value: put.value?.count ?? 0)
        case .createSequential(let create):
            add(create.parent.bytes + [Key.separator] + create.prefix, digits: 20, value: create.value?.count ?? 0)
        case .increment(let increment): add(increment.key.bytes, value: 20)
        case .lease, .lock, .pathGuard: bytes += RequestedTotals.coordinationBytesMax
        case .delete, .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access,
            .transaction, .topic, .service, .expireNodes, .zooKeeper, .etcd, .consul, .capacity:
            break
        }
    }

    /// Counts a node and all its ancestors, which the write may also create.
    private mutating func add(_ key: [UInt8], digits: Int = 0, value: Int) {
        let created = UInt64(key.count { $0 == Key.separator }) + 1
        nodes += created
        bytes += created * (StateLimits.nodeBytes + UInt64(key.count + digits)) + UInt64(value)
    }

    /// Whether the requests so far could have reached `limit`.
    func mayReach(_ setting: Setting, _ limit: UInt64) -> Bool {
        switch setting {
        case .stateNodesMax, .nodesChangedMax: nodes >= limit
        case .stateBytesMax: bytes >= limit
        case .clientsMax, .clientOpenMax, .idempotencyKeysMax: writes >= limit
        // A write adds at most two records (a client and its outcome) and the bytes of an idempotency key.
        case .idempotencyBytesMax:
            writes * (2 * StateLimits.idempotencyRecordBytes + UInt64(ModelLimits.idempotencyKeyBytesMax)) >= limit
        default: true
        }
    }
}
