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
    private var roles: [EtcdRanges]
    private var searchesCount = 0

    init(_ roles: [EtcdRanges]) { self.roles = roles }

    func hasAny(_ level: Right.Level) -> Bool { roles.contains { !$0[level].isEmpty } }

    /// Returns a key up to which the caller may go on from a node's key, or `nil` if it lacks the right on that one.
    mutating func end(ofSpanAround stored: [UInt8], _ level: Right.Level) -> Key? {
        searchesCount += 1
        if searchesCount == StateLimits.unindexedChecksMax { merge() }
        return roles.lazy.compactMap { $0[level].end(ofSpanAround: stored) }.max()
    }

    mutating func missing(_ level: Right.Level, on range: EtcdRange) -> Right? {
        let upper = Key(range.upper)
        var position = range.lower
        while let end = end(ofSpanAround: position, level) {
            if upper <= end { return nil }
            position = end.bytes
        }
        return Right(level, etcd: range)
    }

    private mutating func merge() {
        guard roles.count > 1 else { return }
        roles = [roles.reduce(into: EtcdRanges([])) { $0.formUnion($1) }]
    }
}

extension StateMachine {
    package func denial(of need: EtcdNeed, to principal: Principal, clock: UInt64) -> AccessDenial? {
        guard isAccessEnabled else { return nil }
        return accessTable.denial(to: principal, clock: clock, asEtcd: true) { missing(for: need, $0) }
    }

    func missing(for operation: EtcdOperation, _ caller: Identity) -> Right? {
        switch operation {
        case .transaction(let transaction): missing(for: EtcdNeed.transaction(transaction), caller)
        case .compact: EtcdRights(accessTable.etcdRanges(of: caller)).hasAny(.write) ? nil : Right.allOfEtcd
        case .grant: missing(for: .anyRight, caller)
        case .revoke(let id): missing(for: .keysOfLease(id, .write), caller)
        case .importing: missing(toWrite: Right.allOfEtcd.range, caller)
        case .alarm: missing(for: .right(Right(.cluster, .admin)), caller)
        case .access: missing(for: .right(Right(.auth, .admin)), caller)
        }
    }

    private func missing(toWrite range: EtcdRange, _ caller: Identity) -> Right? {
        var rights = EtcdRights(accessTable.etcdRanges(of: caller))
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
        var rights = EtcdRights(accessTable.etcdRanges(of: caller))
        return ids.compactMap(etcdLease).allSatisfy { covers(&rights, .write, keysOf: $0) } ? nil : Right.allOfEtcd
    }

    func missing(for need: EtcdNeed, _ caller: Identity) -> Right? {
        if case .right(let right) = need { return accessTable.allows(caller, right) ? nil : right }
        var rights = EtcdRights(accessTable.etcdRanges(of: caller))
        guard rights.hasAny(.read) || rights.hasAny(.write) else {
            return Right(.read, etcd: Right.allOfEtcd.range)
        }
        switch need {
        case .anyRight, .right: return nil
        case .reading(let range): return rights.missing(.read, on: range)
        case .transaction(let transaction): return missing(for: transaction, &rights)
        case .keysOfLease(let id, let level):
            guard let lease = etcdLease(id) else { return nil }
            return covers(&rights, level, keysOf: lease) ? nil : Right(level, etcd: Right.allOfEtcd.range)
        }
    }

    /// Checks both branches, so that a refusal does not reveal which one would have run.
    private func missing(for transaction: EtcdTransaction, _ rights: inout EtcdRights) -> Right? {
        var missing: Right?
        func need(_ level: Right.Level, on range: EtcdRange) { missing = missing ?? rights.missing(level, on: range) }
        transaction.forEachComparison { need(.read, on: $0.range) }
        transaction.forEachStep { step in
            switch step {
            case .read(let read): need(.read, on: read.range)
            case .put(let put):
                need(.write, on: EtcdRange(put.key))
                if put.returnsPrevious { need(.read, on: EtcdRange(put.key)) }
            case .delete(let range, let returnsPrevious):
                need(.write, on: range)
                if returnsPrevious { need(.read, on: range) }
            case .nested: break
            }
        }
        return missing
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
