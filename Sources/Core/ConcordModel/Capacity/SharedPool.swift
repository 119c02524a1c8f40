/// A bounded part of the state that all tokens draw on. Raw values are stored on disk. See
/// docs/internals/decisions/0060.
package enum SharedPool: UInt8, CaseIterable, Sendable {
    case clients = 1
    case idempotencyKeys = 2
    case idempotencyBytes = 3
    case leases = 4
    case etcdLeases = 5
    case instances = 6
    case probedChecks = 7
    case ttlChecks = 8
    case machines = 9
    case consulNodes = 10
    case schedules = 11
    case guards = 12
    case topics = 13
    /// What the state holds beyond `stateBytesMax` and `stateNodesMax`.
    case reserveBytes = 14
    case reserveNodes = 15

    /// The name in errors, findings and metrics.
    package var name: String {
        switch self {
        case .clients: "clients"
        case .idempotencyKeys: "idempotency_keys"
        case .idempotencyBytes: "idempotency_bytes"
        case .leases: "leases"
        case .etcdLeases: "etcd_leases"
        case .instances: "instances"
        case .probedChecks: "probed_checks"
        case .ttlChecks: "ttl_checks"
        case .machines: "machines"
        case .consulNodes: "consul_nodes"
        case .schedules: "schedules"
        case .guards: "guards"
        case .topics: "topics"
        case .reserveBytes: "reserve_bytes"
        case .reserveNodes: "reserve_nodes"
        }
    }

    /// The setting that raises the limit, if there is one.
    package var setting: Setting? {
        switch self {
        case .clients: .clientsMax
        case .idempotencyKeys: .idempotencyKeysMax
        case .idempotencyBytes: .idempotencyBytesMax
        case .reserveBytes: .stateBytesMax
        case .reserveNodes: .stateNodesMax
        case .leases, .etcdLeases, .instances, .probedChecks, .ttlChecks, .machines, .consulNodes, .schedules, .guards,
            .topics:
            nil
        }
    }
}

/// How much of a pool one caller holds.
package struct PoolShare: Equatable, Sendable {
    package var pool: SharedPool
    /// The id of the token; empty if the caller has none, or if it no longer exists.
    package var token: [UInt8]
    package var held: UInt64

    package init(_ pool: SharedPool, token: [UInt8] = [], held: UInt64) {
        self.pool = pool
        self.token = token
        self.held = held
    }

    /// Says who was refused, in every protocol.
    package var refusalText: String {
        let holder = token.isEmpty ? "this caller" : "the token \(String(decoding: token, as: UTF8.self))"
        return "\(holder) has used up its share of \(pool.name), of which it holds \(held)"
    }
}

extension Operation {
    /// Whether the operation manages the cluster or its tokens. Its retry record then has room of its own.
    package var isAdministration: Bool {
        switch self {
        case .changeSettings, .changeMembers, .cancelMemberChange, .access, .capacity, .sighting, .move: true
        case .put, .createSequential, .increment, .delete, .raiseFeatureLevel, .memberInfo, .lease, .lock, .pathGuard,
            .service, .transaction, .topic, .expireNodes, .zooKeeper, .etcd, .consul, .undo:
            false
        }
    }
}
