import ConcordModel

// Refuses growth beyond the limits of the state and beyond the quotas.

/// How far a change may go beyond the limits of the state, in quarters of the reserve.
enum Reserve: UInt64 {
    case none = 0
    /// A new znode without data. Some of ZooKeeper's lock recipes make their path of these. They stay, so they must leave
    /// room for the locks themselves.
    case quarter = 1
    /// A small node that a lease owns, or a container. The locks of etcd, ZooKeeper and Consul are made of these, but so
    /// is other data, which must not use up the reserve.
    case half = 2
    /// A lease, a claim on a lock, a schedule, a machine or a service instance.
    case whole = 4

    init(bodyBytes: Int, isTransient: Bool) {
        self = isTransient && bodyBytes <= CapacityLimits.reservedNodeBytesMax ? .half : .none
    }

    init(bodyBytes: Int, lease: LeaseID?, _ attributes: NodeAttributes?) {
        self.init(bodyBytes: bodyBytes, isTransient: lease != nil || attributes?.lifetime?.nodeKind == .container)
    }

    init(_ body: Body) {
        self = body.mayBeInstance ? .whole : Reserve(bodyBytes: body.bytes.count, lease: body.lease, body.attributes)
    }

    /// The reserve is a sixteenth of the limit, rounded down.
    static func bytes(beyond limit: UInt64) -> UInt64 { limit / 16 / 4096 * 4096 }
    static func nodes(beyond limit: UInt64) -> UInt64 { limit / 16 / 64 * 64 }

    /// Refuses a size beyond the limit, unless the reserve or the sender's share of its margin covers it.
    @inline(never) fileprivate func check(
        _ size: UInt64, beyond limit: UInt64, in pool: SharedPool, _ change: ChangeContext
    )
        throws(RefusalError)
    {
        guard !change.sender.defersLimits else { return }
        let refusal = RefusalError(.noSpace, number: limit, setting: pool.setting)
        guard self != .none, change.featureLevel >= CapacityLimits.featureLevel else { throw refusal }
        let whole = pool == .reserveBytes ? Reserve.bytes(beyond: limit) : Reserve.nodes(beyond: limit)
        let shared = pool == .reserveBytes ? change.sender.stateBytesMax : change.sender.stateNodesMax
        guard size <= max(limit + whole * rawValue / 4, shared) else { throw refusal.naming(pool) }
    }
}

extension ChangeContext {
    /// Refuses a change that would exceed `stateBytesMax`. A change that does not grow the state is always allowed.
    @inline(__always) func checkStateSize(
        added: UInt64, removed: UInt64 = 0, reserve: Reserve = .none, _ settings: ReplicatedSettings
    ) throws(RefusalError) {
        let (after, limit) = (stateBytes + added - removed, settings[.stateBytesMax])
        if after > stateBytes, after > limit { try reserve.check(after, beyond: limit, in: .reserveBytes, self) }
    }
}

extension Tree {
    /// Refuses a change that would exceed the state's limits. A change that does not grow the state is always allowed.
    @inline(__always) func checkCapacity(
        nodes created: UInt64, bytesAdded: Int, bytesRemoved: Int, reserve: Reserve = .none,
        _ settings: ReplicatedSettings, _ change: ChangeContext
    ) throws(RefusalError) {
        if created > 0, case let after = nodes.count - 1 + created, after > settings[.stateNodesMax] {
            try reserve.check(after, beyond: settings[.stateNodesMax], in: .reserveNodes, change)
        }
        let added = UInt64(bytesAdded) + created * StateLimits.nodeBytes
        var reserve = reserve
        if reserve == .none, created == 0, bytesRemoved > 0, change.stateBytes + added > settings[.stateBytesMax] {
            reserve = self.reserve(forOverwriteOf: bytesRemoved, by: bytesAdded, settings, change)
        }
        try change.checkStateSize(added: added, removed: UInt64(bytesRemoved), reserve: reserve, settings)
    }

    /// A counter or a status must not stop at its next digit because another token has filled the state. So a token's small
    /// keys may grow while it holds at most an eighth of the reserve, which leaves the rest to locks.
    @inline(never) private func reserve(
        forOverwriteOf old: Int, by new: Int, _ settings: ReplicatedSettings, _ change: ChangeContext
    ) -> Reserve {
        guard new > old, change.sender.account != .common else { return .none }
        let level = PoolLevel(pool: .reserveBytes, used: 0, limit: Reserve.bytes(beyond: settings[.stateBytesMax]))
        let held = charges.holdings.amount(of: change.sender.account, in: level)
        return Reserve(bodyBytes: new, isTransient: held + UInt64(new - old) <= level.limit / 8)
    }

    @inline(__always) func checkQuotas(_ writes: @autoclosure () -> [NodeGrowth], _ change: ChangeContext)
        throws(RefusalError)
    {
        if hasQuotas, !change.sender.defersLimits { try quotas.check(writes(), clock: change.clock) }
    }

    /// Makes both checks for a write of one node, and of the parents that it creates.
    /// - Parameter old: the size of the body that is replaced.
    @inline(__always) func checkWrite(
        of key: Key, from old: Int?, to new: Int, parents: [Key] = [], reserve: Reserve = .none,
        _ settings: ReplicatedSettings, _ change: ChangeContext
    ) throws(RefusalError) {
        try checkQuotas(
            parents.map { NodeGrowth($0, from: nil, to: $0.count) } + [NodeGrowth(key, from: old, to: new)], change)
        try checkCapacity(
            nodes: old == nil ? UInt64(parents.count) + 1 : 0, bytesAdded: parents.reduce(new) { $0 + $1.count },
            bytesRemoved: old ?? 0, reserve: reserve, settings, change)
    }

    // MARK: Quotas

    mutating func set(_ record: QuotaRecord) throws(RefusalError) {
        let position = quotas.position(of: record.quota.prefix)
        guard position != nil || !record.quota.isEmpty else { throw RefusalError(.notFound) }
        guard position != nil || quotas.records.count < CapacityLimits.quotasMax else {
            throw RefusalError(.limitExceeded, number: UInt64(CapacityLimits.quotasMax))
        }
        let usage = position.map { quotas.remove(at: $0) } ?? liveUsage(of: record.quota.prefix)
        if !record.quota.isEmpty { quotas.insert(record, usage: usage) }
        hasQuotas = !quotas.records.isEmpty
    }
}
