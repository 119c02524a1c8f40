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

struct EtcdRights {
    var readable = EtcdRangeSet()
    var writable = EtcdRangeSet()

    /// Whoever manages tokens could take any right. The role `admin` is frozen, and has no other claim to etcd's keys.
    init(_ rights: [Right]) {
        for held in rights {
            let right = held == Right(.auth, .admin) ? Right.allOfEtcd : held
            guard right.scope == .etcd else { continue }
            if !right.isWriteOnly { readable.insert(right.range) }
            if right.level != .read { writable.insert(right.range) }
        }
    }

    func missing(_ level: Right.Level, on range: EtcdRange) -> Right? {
        (level == .read ? readable : writable).covers(range) ? nil : Right(level, etcd: range)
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
        case .compact: EtcdRights(accessTable.rights(of: caller)).writable.isEmpty ? Right.allOfEtcd : nil
        case .grant: missing(for: .anyRight, caller)
        case .revoke(let id): missing(for: .keysOfLease(id, .write), caller)
        case .importing: EtcdRights(accessTable.rights(of: caller)).missing(.write, on: Right.allOfEtcd.range)
        case .alarm: missing(for: .right(Right(.cluster, .admin)), caller)
        case .access: missing(for: .right(Right(.auth, .admin)), caller)
        }
    }

    /// An import raises the revision of all protocols. A key in a stranger's lease would keep that stranger from
    /// revoking it.
    func missingIfStrict(for operation: EtcdOperation, _ caller: Identity) -> Right? {
        if case .importing = operation { return missing(Right(.cluster, .admin), caller) }
        guard case .transaction(let transaction) = operation else { return nil }
        var ids: Set<Int64> = []
        transaction.forEachStep { if case .put(let put) = $0, put.lease != 0 { ids.insert(put.lease) } }
        guard !ids.isEmpty else { return nil }
        let writable = EtcdRights(accessTable.rights(of: caller)).writable
        return ids.compactMap(etcdLease).allSatisfy { covers(writable, keysOf: $0) } ? nil : Right.allOfEtcd
    }

    func missing(for need: EtcdNeed, _ caller: Identity) -> Right? {
        if case .right(let right) = need { return accessTable.allows(caller, right) ? nil : right }
        let rights = EtcdRights(accessTable.rights(of: caller))
        guard !rights.readable.isEmpty || !rights.writable.isEmpty else {
            return Right(.read, etcd: Right.allOfEtcd.range)
        }
        switch need {
        case .anyRight, .right: return nil
        case .reading(let range): return rights.missing(.read, on: range)
        case .transaction(let transaction): return missing(for: transaction, rights)
        case .keysOfLease(let id, let level):
            guard let lease = etcdLease(id) else { return nil }
            let isCovered = covers(level == .read ? rights.readable : rights.writable, keysOf: lease)
            return isCovered ? nil : Right(level, etcd: Right.allOfEtcd.range)
        }
    }

    /// Checks both branches, so that a refusal does not reveal which one would have run.
    private func missing(for transaction: EtcdTransaction, _ rights: EtcdRights) -> Right? {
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
    private func covers(_ ranges: EtcdRangeSet, keysOf lease: LeaseID) -> Bool {
        let prefix = lease.recordKey + [LeaseTable.Kind.node.rawValue]
        var from = prefix
        while let owned = tree.leases.owned.record(at: tree.leases.owned.seek(from)), owned.key.starts(with: prefix) {
            guard let end = ranges.end(ofSpanAround: owned.path.bytes) else { return false }
            from = prefix + end.bytes
        }
        return true
    }
}
