package import ConcordModel

// The rights on etcd's keys. As in etcd, the ranges of all of a caller's roles add up, and leases have no owner.

/// What a call of an etcd client needs.
package enum EtcdNeed: Sendable {
    case anyRight
    case reading(EtcdRange)
    case transaction(EtcdTransaction)
    case keysOfLease(Int64, Right.Level)
    case right(Right)
}

/// The ranges of a caller's roles. They are merged only once that is needed or saves work.
private struct EtcdRights {
    private let caller: Identity
    private var merged: EtcdRanges?
    private var searchesCount = 0

    init(_ caller: Identity) { self.caller = caller }

    /// Returns a key up to which the caller may go on from a node's key, or `nil` if it lacks the right on that one.
    mutating func end(ofSpanAround stored: [UInt8], _ level: Right.Level) -> Key? {
        noteSearch()
        if let merged { return merged[level].end(ofSpanAround: stored) }
        return caller.roles.lazy.compactMap { $0.etcdRanges[level].end(ofSpanAround: stored) }.max()
    }

    mutating func missing(_ level: Right.Level, onKey key: [UInt8]) -> Right? {
        noteSearch()
        let isAllowed = merged?[level].contains(key) ?? caller.allows(level, onEtcdKey: key)
        return isAllowed ? nil : Right(level, etcd: EtcdRange(key))
    }

    mutating func missing(_ level: Right.Level, on range: EtcdRange) -> Right? {
        guard !range.end.isEmpty else { return missing(level, onKey: range.key) }
        let upper = Key(range.upper)
        var position = range.lower
        while let end = end(ofSpanAround: position, level) {
            if upper <= end { return nil }
            position = end.bytes
        }
        return Right(level, etcd: range)
    }

    /// Checks both branches, so that a refusal does not reveal which one would have run.
    mutating func missing(for transaction: EtcdTransaction) -> Right? {
        for comparison in transaction.comparisons {
            if let right = missing(.read, on: comparison.range) { return right }
        }
        for step in transaction.success { if let right = missing(for: step) { return right } }
        for step in transaction.failure { if let right = missing(for: step) { return right } }
        return nil
    }

    private mutating func missing(for step: EtcdTransaction.Step) -> Right? {
        switch step {
        case .read(let read): missing(.read, on: read.range)
        case .put(let put):
            missing(.write, onKey: put.key) ?? (put.returnsPrevious ? missing(.read, onKey: put.key) : nil)
        case .delete(let range, let returnsPrevious):
            missing(.write, on: range) ?? (returnsPrevious ? missing(.read, on: range) : nil)
        case .nested(let nested): missing(for: nested)
        }
    }

    private mutating func noteSearch() {
        searchesCount += 1
        guard searchesCount == StateLimits.unindexedChecksMax, caller.roles.count > 1 else { return }
        merged = caller.roles.reduce(into: EtcdRanges([])) { $0.formUnion($1.etcdRanges) }
    }
}

extension StateMachine {
    package func denial(of need: EtcdNeed, to principal: Principal, clock: UInt64) -> AccessDenial? {
        guard isAccessEnabled else { return nil }
        return denial(of: need, to: accessTable.identify(principal, clock: clock, asEtcd: true))
    }

    /// - Parameter caller: `nil` if its claim is false.
    package func denial(of need: EtcdNeed, to caller: Identity?) -> AccessDenial? {
        guard let caller else { return .unauthenticated }
        return caller.denial(lacking: missing(for: need, caller))
    }

    func missing(for operation: EtcdOperation, _ caller: Identity) -> Right? {
        switch operation {
        case .transaction(let transaction): missing(for: EtcdNeed.transaction(transaction), caller)
        // A compaction ends the history of every key, so it is not for a user of one prefix.
        case .compact:
            missing(toWrite: Right.allOfEtcd.range, caller) == nil ? nil : missing(Right(.cluster, .write), caller)
        case .grant: missing(for: .anyRight, caller)
        case .revoke(let id): missing(for: .keysOfLease(id, .write), caller)
        case .importing: missing(toWrite: Right.allOfEtcd.range, caller)
        case .alarm: missing(for: .right(Right(.cluster, .admin)), caller)
        case .access: missing(for: .right(Right(.auth, .admin)), caller)
        }
    }

    func missing(toWrite range: EtcdRange, _ caller: Identity) -> Right? {
        var rights = EtcdRights(caller)
        return rights.missing(.write, on: range)
    }

    /// An import raises the revision of all protocols. A key in a stranger's lease would keep that stranger from
    /// revoking it.
    func missingIfStrict(for operation: EtcdOperation, _ caller: Identity) -> Right? {
        if case .importing = operation { return missing(Right(.cluster, .admin), caller) }
        guard case .transaction(let transaction) = operation else { return nil }
        var ids: Set<Int64> = []
        transaction.forEachStep { if case .put(let put) = $0, put.lease != 0 { ids.insert(put.lease) } }
        guard !ids.isEmpty else { return nil }
        var rights = EtcdRights(caller)
        return ids.compactMap(etcdLease).allSatisfy { covers(&rights, .write, keysOf: $0) } ? nil : Right.allOfEtcd
    }

    func missing(for need: EtcdNeed, _ caller: Identity) -> Right? {
        if case .right(let right) = need { return caller.allows(right) ? nil : right }
        var rights = EtcdRights(caller)
        guard caller.hasEtcdRight(.read) || caller.hasEtcdRight(.write) else {
            return Right(.read, etcd: Right.allOfEtcd.range)
        }
        switch need {
        case .anyRight, .right: return nil
        case .reading(let range): return rights.missing(.read, on: range)
        case .transaction(let transaction): return rights.missing(for: transaction)
        case .keysOfLease(let id, let level):
            guard let lease = etcdLease(id) else { return nil }
            return covers(&rights, level, keysOf: lease) ? nil : Right(level, etcd: Right.allOfEtcd.range)
        }
    }

    /// Takes one seek for each range, however many keys the lease has.
    private func covers(_ rights: inout EtcdRights, _ level: Right.Level, keysOf lease: LeaseID) -> Bool {
        let prefix = lease.recordKey + [LeaseTable.Kind.node.rawValue]
        var from = prefix
        while let owned = tree.leases.owned.record(at: tree.leases.owned.seek(from)), owned.key.starts(with: prefix) {
            guard let end = rights.end(ofSpanAround: owned.path.bytes, level) else { return false }
            from = prefix + end.bytes
        }
        return true
    }
}
