import ConcordBytes
package import ConcordModel

// The room of the cluster, its quotas, and what its tables hold. See docs/internals/decisions/0057.

/// How full one of the state's bounded tables is.
package struct TableUse: Equatable, Sendable {
    package let name: String
    package let used: UInt64
    package let limit: UInt64
    /// `nil` for a table that only administrators fill.
    package let pool: SharedPool?

    /// The setting that raises the limit, if there is one.
    package var setting: Setting? { pool?.setting }
}

extension StateMachine {
    package var room: Room { settings.room }
    package var historyBytes: UInt64 { tree.history.bytes }
    package var quotas: [QuotaUse] { tree.quotas.uses(at: clock) }

    /// About the memory that the state takes without its history.
    package var weight: UInt64 { StateLimits.weight(bytes: stateBytes + idempotency.bytes, nodes: nodesCount) }

    /// The limit in force: the history has the room that the state leaves.
    package var historyBytesMax: UInt64 {
        roomDigest == 0 ? settings[.historyBytesMax] : settings.historyBytesMax(beside: weight)
    }

    /// When the oldest retained event happened, on the wall clock.
    package var historyBeginsAt: UInt64? {
        tree.history.events.isEmpty ? nil : tree.history.events[tree.history.events.first].wallMilliseconds
    }

    mutating func perform(_ operation: CapacityOperation) throws(RefusalError) {
        switch operation {
        case .setRoom(let room): set(room)
        case .setQuota(let quota): try tree.set(QuotaRecord(quota: quota))
        }
    }

    mutating func set(_ room: Room) {
        settings.room = room
        roomDigest = RoomRecord(room)?.rehashed.digest ?? 0
    }

    /// Returns the state for a backup, in constant time. A restore would discard the history, which may be far larger
    /// than the data. The result is good only for writing an image.
    package var withoutHistory: StateMachine {
        guard featureLevel >= CapacityLimits.featureLevel, !tree.history.events.isEmpty else { return self }
        var state = self
        if tree.etcdKeysCount > 0 || tree.hasEtcdTombstones { state.tree.etcd.evicted = revision.rawValue + 1 }
        state.tree.tombstones = OrderedIndex()
        state.tree.closedDeletions = OrderedIndex()
        state.tree.history = EventHistory()
        state.tree.history.restore(floor: revision.rawValue + 1)
        return state
    }

    // MARK: Queries

    func answer(_ query: CapacityQuery, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> CapacityAnswer {
        if case .moves = query { return .moves(moves.all) }
        guard case .usage(let prefix, let limit) = query else {
            try budget.spendFromTurn(tree.quotas.records.count * StateLimits.stepsPerNode)
            return .quotas(quotas)
        }
        if let prefix {
            let (total, rows) = try tree.usage(below: prefix, limit: limit, &budget)
            return .usage(total: total, rows: rows)
        }
        var rows = try KeyPrefix.spaces.map { space throws(StepBudgetExceeded) in
            UsageRow(name: space.text, isPrefix: true, usage: try tree.usage(below: space, limit: 0, &budget).total)
        }
        let total = Usage(keys: tree.nodes.count - 1, bytes: stateBytes, historyBytes: historyBytes)
        let tables = [("topics", topics.bytes), ("locks", locks.bytes), ("leases", tree.leases.bytes)]
        rows += tables.map { UsageRow(name: $0, isPrefix: false, usage: Usage(bytes: $1)) }
        return .usage(
            total: total, rows: rows.filter { $0.usage.weight > 0 }.sorted { $0.usage.weight > $1.usage.weight })
    }

    /// Returns a test of whether a caller has a right to read. Its roles are looked at once, however many are tested.
    package func visibility(for principal: Principal, clock: UInt64) -> (Right) -> Bool {
        guard let caller = accessTable.identify(principal, clock: clock) else { return { _ in false } }
        guard !caller.isUnrestricted else { return { _ in true } }
        let rights = caller.rights
        let (paths, etcd) = (RightIndex(rights), EtcdRanges(rights).readable)
        return { $0.scope == .etcd ? etcd.covers($0.range) : paths.includes($0) }
    }

    func missing(toSee right: Right, _ caller: Identity) -> Right? {
        right.scope == .etcd ? missing(for: .reading(right.range), caller) : missing(right, caller)
    }

    /// Every bounded table, except for those of the bytes and the nodes.
    package var tables: [TableUse] {
        let shared = SharedPool.allCases.filter { !$0.isReserve }.map(level(of:))
        let others: [(String, UInt64, UInt64)] = [
            ("tokens", accessTable.tokens.count, AccessLimits.tokensMax),
            ("roles", accessTable.roles.count, AccessLimits.rolesMax),
            ("quotas", UInt64(tree.quotas.records.count), UInt64(CapacityLimits.quotasMax)),
            ("former_members", UInt64(membership.former.count), UInt64(StateLimits.formerMembersMax)),
        ]
        return shared.map { TableUse(name: $0.pool.name, used: $0.used, limit: $0.limit, pool: $0.pool) }
            + others.map { TableUse(name: $0, used: $1, limit: $2, pool: nil) }
    }
}

/// The room as it is stored, unless it is unlimited.
struct RoomRecord: StateRecord {
    let room: Room

    init?(_ room: Room) {
        guard room != .unlimited else { return nil }
        self.room = room
    }

    var rehashed: RehashedRecord {
        var stream = SipHashStream()
        for number in [StateHash.roomTag, room.memoryBytes, room.diskBytes, room.leastBytes] { stream.add(number) }
        return (stream.finish(), 0)
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.room.rawValue)
        room.encode(into: &writer)
    }
}
