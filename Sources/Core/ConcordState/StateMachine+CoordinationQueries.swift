package import ConcordModel

// Queries for leases, locks, guards and services.

extension StateMachine {
    /// The maximum number of waiters listed in a `LockView`.
    private static let shownWaitersMax = 100

    func answer(
        _ query: CoordinationQuery, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> CoordinationAnswer {
        switch query {
        case .lease(let lease):
            guard !lease.isHidden, !lease.isEtcd, let view = leaseView(lease, withOwned: true) else {
                return lease.rawValue <= revision.rawValue ? .leaseExpired : .leaseNotFound
            }
            let paths = view.nodes + view.locks
            try budget.spendFromTurn((paths.count + view.instances.count) * StateLimits.stepsPerNode)
            try budget.spendFromTurn(bytes: paths.reduce(0) { $0 + $1.count })
            return .lease(view)
        case .leases(let after, let limit):
            let from = after.map { $0.recordKey + [0] } ?? []
            let (records, hasMore) = try tree.leases.records.page(from: from, limit: limit, &budget) {
                $0.id.isEtcd ? nil : true
            }
            return .leases(records.map { leaseView($0) }, hasMore: hasMore)
        case .lock(let lock): return .lock(try lockView(lock, &budget))
        case .locks(let path, let after, let limit):
            let from = after.map { $0.bytes + [0] } ?? path.bytes
            let (records, hasMore) = try locks.locks.page(from: from, limit: limit, &budget) { record in
                guard record.key.starts(with: path.bytes) else { return nil }
                return path.isRoot || Key(record.key) == path || Key(record.key).isBelow(path)
            }
            let views = try records.map { record throws(StepBudgetExceeded) in try lockView(Key(record.key), &budget) }
            return .locks(views, hasMore: hasMore)
        case .schedule(let lock): return .schedule(schedule(of: lock))
        case .schedules(let path):
            try budget.spendFromTurn(Int(schedulesCount) * (StateLimits.stepsPerNode + StateLimits.extraStepsPerView))
            return .schedules(schedules(below: path))
        case .pathGuard(let path): return .pathGuard(lock: guards.lock(guarding: path))
        case .guards(let path, let after, let limit):
            let start = after.map { $0.bytes + [0] } ?? path.bytes
            let page = try guards.records.page(from: start, limit: limit, &budget) {
                $0.key.starts(with: path.bytes) ? Key($0.key) == path || Key($0.key).isBelow(path) : nil
            }
            return .guards(page.records.map { GuardView(path: Key($0.key), lock: $0.lock) }, hasMore: page.hasMore)
        case .instances(let service):
            let prefix = ServiceInstanceKey.prefix(of: service)
            return .instances(try instances(below: prefix, &budget).map { $0.instance })
        case .machines: return .machines(try listedMachines(&budget))
        case .neighbours(let name): return .neighbours(try neighbours(of: name, &budget))
        case .machine(let name): return .machine(try view(ofMachine: name, &budget))
        case .services: return .services(try services(&budget))
        case .registry: return .registry(try instances(below: ServiceInstanceKey.root, &budget))
        case .serviceChanges(let service, let limit):
            return .serviceChanges(try changes(ofService: service, limit: limit, &budget))
        }
    }

    // MARK: Leases

    /// Returns `nil` if the lease does not exist. The lease may be a hidden one.
    package func leaseTerms(_ lease: LeaseID) -> LeaseTerms? {
        // Reading `services` copies it, so ordinary renewals must not.
        guard lease.isHidden, let hidden = tree.services.hiddenLease(lease) else { return tree.leases.terms(lease) }
        return LeaseTerms(ttlMilliseconds: hidden.position, isRenewable: true, changeRevision: .zero, ownedCount: 1)
    }

    /// Returns the details of a lease that a client was granted, or `nil` if it does not exist.
    package func leaseView(_ lease: LeaseID, withOwned: Bool = false) -> LeaseView? {
        guard let record = tree.leases.record(lease) else { return nil }
        var view = leaseView(record)
        if withOwned {
            let keys = tree.leases.paths(of: lease, .node, limit: 1000).map(\.path)
            view.nodes = keys.filter { $0.bytes.first == Key.separator }
            view.instances = keys.compactMap(ServiceInstanceKey.init)
            view.locks = tree.leases.paths(of: lease, .claim, limit: 1000).map(\.path)
        }
        return view
    }

    private func leaseView(_ record: LeaseRecord) -> LeaseView {
        var view = LeaseView(
            id: record.id, ttlMilliseconds: record.ttlMilliseconds, isRenewable: record.isRenewable,
            changeRevision: Revision(record.changeRevision), ownedCount: Int(record.ownedCount))
        view.process = record.process
        return view
    }

    package var leasesCount: UInt64 { tree.leases.records.count }

    package var ephemeralsCount: Int { tree.leases.ephemeralsCount }

    /// The TTLs of all leases that clients were granted.
    package var leaseTTLs: [(lease: LeaseID, ttlMilliseconds: UInt64)] {
        var found: [(lease: LeaseID, ttlMilliseconds: UInt64)] = []
        found.reserveCapacity(Int(leasesCount))
        var cursor = tree.leases.records.start
        while let record = tree.leases.records.record(at: cursor) {
            found.append((record.id, record.ttlMilliseconds))
            tree.leases.records.advance(&cursor)
        }
        return found
    }

    // MARK: Locks

    package func lockView(_ lock: Key) -> LockView {
        guard let record = locks.locks.record(lock.bytes) else {
            return LockView(
                lock: lock, holder: nil, queue: [], waitersCount: 0, changeRevision: Revision(locks.lastFreed))
        }
        return LockView(
            lock: lock, holder: holder(record),
            queue: locks.queue(of: lock, limit: StateMachine.shownWaitersMax).map(\.lease),
            waitersCount: record.waitersCount, changeRevision: Revision(record.changeRevision))
    }

    private func lockView(_ lock: Key, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> LockView {
        let view = lockView(lock)
        try budget.spendFromTurn(view.queue.count * StateLimits.stepsPerNode)
        try budget.spendFromTurn(bytes: lock.count * (1 + view.queue.count))
        return view
    }

    private func holder(_ record: LockRecord) -> LockTenure {
        var holder = LockTenure(lease: record.lease, token: Revision(record.token), value: record.value)
        holder.grantedAt = record.grantedAt
        if let lease = tree.leases.record(record.lease) {
            holder.process = lease.process
            holder.isRenewable = lease.isRenewable
        }
        return holder
    }

    /// Returns the current status of a lock claim.
    package func status(of claim: LockClaim) -> LockClaimStatus {
        guard let position = tree.leases.claim(claim.lease, on: claim.lock) else {
            return tree.leases.record(claim.lease)?.isRenewable == true ? .none : .leaseExpired
        }
        guard position == 0, let lock = locks.locks.record(claim.lock.bytes) else { return .waits }
        return .holds(token: Revision(lock.token))
    }

    /// Returns the claims that left a wait queue since the last call, whether granted, withdrawn or expired.
    package mutating func takeSettledClaims() -> [LockClaim] {
        guard !locks.settledClaims.isEmpty else { return [] }
        defer { locks.settledClaims = [] }
        return locks.settledClaims
    }

    /// Returns the lock waits that have timed out on the cluster clock, for the leader to expire.
    package func overdueWaits(clock: UInt64, limit: Int) -> [LockWait] {
        locks.overdueWaits(clock: clock, limit: limit)
    }

    package var locksCount: UInt64 { locks.locks.count }

    /// The earliest lock wait deadline on the cluster clock; `nil` if there are no waiters.
    @inline(__always) package var nextWaitDeadline: UInt64? { locks.deadlines.count == 0 ? nil : locks.nextDeadline }
}

package enum LockClaimStatus: Equatable, Sendable {
    case holds(token: Revision)
    case waits
    /// The lease exists but has no claim on the lock.
    case none
    case leaseExpired
}

extension OrderedIndex {
    /// Returns up to `limit` matching records, starting at `key`.
    /// - Parameter belongs: returns whether to include a record, or `nil` to stop the scan.
    fileprivate func page(
        from key: [UInt8], limit: Int, _ budget: inout StepBudget, _ belongs: (Record) -> Bool?
    ) throws(StepBudgetExceeded) -> (records: [Record], hasMore: Bool) {
        var found: [Record] = []
        var cursor = seek(key)
        while let record = record(at: cursor), let isListed = belongs(record) {
            if isListed, found.count == limit { return (found, true) }
            try budget.spend(StateLimits.stepsPerNode)
            try budget.spendFromTurn(StateLimits.extraStepsPerView)
            try budget.spendFromTurn(bytes: record.keyCount)
            if isListed { found.append(record) }
            advance(&cursor)
        }
        return (found, false)
    }
}
