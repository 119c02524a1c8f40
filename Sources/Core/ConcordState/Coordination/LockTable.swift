import ConcordModel

/// A lock that is currently held.
struct LockRecord: IndexedRecord {
    /// The lock's path.
    let key: [UInt8]
    var lease: LeaseID
    /// The fencing token, which is the revision of the grant.
    var token: UInt64
    var value: [UInt8]?
    /// The revision at which the holder or the queue last changed.
    var changeRevision: UInt64
    /// The wall clock time of the grant, for display; 0 below the feature level that records it.
    var grantedAt: UInt64 = 0
    /// Derived from the queue, so neither hashed nor serialized.
    var waitersCount: UInt64 = 0
    var digest: UInt128 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var countedBytes: UInt64 { UInt64(key.count + (value?.count ?? 0)) + StateLimits.claimBytes }
}

/// A lease waiting in a lock's queue.
struct LockWaiterRecord: IndexedRecord {
    /// The path's length, the lock's path and the revision at which the wait began, concatenated.
    let key: [UInt8]
    let lease: LeaseID
    let value: [UInt8]?
    /// When the wait times out, on the cluster clock.
    var deadline: UInt64
    var digest: UInt128 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var countedBytes: UInt64 { UInt64(key.count + (value?.count ?? 0)) + StateLimits.claimBytes }
    var lock: Key { Key(Array(key[2..<key.count - 8])) }
    var position: UInt64 { key.suffix(8).reduce(0) { $0 << 8 | UInt64($1) } }
}

/// The held locks and their FIFO wait queues. Removing a holder grants the lock to the next waiter in the same
/// revision, and that revision becomes the new fencing token.
struct LockTable: Sendable {
    var locks = OrderedIndex<LockRecord>()
    var waiters = OrderedIndex<LockWaiterRecord>()
    /// The keys of the waiters by deadline. Derived, so neither hashed nor serialized.
    var deadlines = OrderedIndex<ExpiryRecord>()
    var digest: UInt128 = 0
    /// The bytes this table counts towards `stateBytesMax`.
    var bytes: UInt64 = 0
    /// The revision at which any lock was last freed. Free locks have no record, so they all report this as their
    /// change revision. Loading an image sets it to the image's revision, which can cause a spurious wakeup but never a
    /// missed one.
    var lastFreed: UInt64 = 0
    /// Claims that have left a queue. The replica drains this list to answer waiting requests.
    var settledClaims: [LockClaim] = []
    /// Locks that have changed. The replica drains this list to wake polls and watchers.
    var changedLocks: [Key] = []

    // MARK: Requests

    /// Grants the lock or queues the claim.
    /// - Returns: the claim's status, its token or rank in the queue, and whether the lock changed visibly.
    mutating func acquire(
        _ request: LockClaimRequest, _ leases: inout LeaseTable, clock: UInt64, _ settings: ReplicatedSettings,
        _ change: ChangeContext
    ) throws(RefusalError) -> (status: OperationResult.Status, number: UInt64, isChange: Bool) {
        try leases.checkAlive(request.lease, change)
        let deadline = clock + Swift.min(request.waitMilliseconds, ModelLimits.lockWaitMillisecondsMax)
        if let position = leases.claim(request.lease, on: request.lock) {
            if position == 0, let lock = locks.record(request.lock.bytes) {
                return (.lockHeldAlready, lock.token, false)
            }
            let place = place(of: position, in: request.lock)
            guard request.waitMilliseconds > 0 else { throw RefusalError(.lockHeld, number: place) }
            prolong(request.lock, position, to: deadline)
            return (.lockQueued, place, false)
        }
        try leases.checkMayOwnMore(request.lease, change)
        let size = UInt64(request.lock.bytes.count + (request.value?.count ?? 0)) + StateLimits.claimBytes
        let reserve = size <= CapacityLimits.reservedNodeBytesMax ? Reserve.whole : .none
        guard let location = locks.find(request.lock.bytes) else {
            try change.checkStateSize(added: size, reserve: reserve, settings)
            restore(
                LockRecord(
                    key: request.lock.bytes, lease: request.lease, token: change.revision, value: request.value,
                    changeRevision: change.revision, grantedAt: change.grantTime))
            leases.attach(.claim, request.lock, to: request.lease, revision: change.revision)
            changedLocks.append(request.lock)
            return (.lockGranted, change.revision, true)
        }
        let place = locks[location].waitersCount + 1
        guard request.waitMilliseconds > 0 else { throw RefusalError(.lockHeld, number: place) }
        guard place <= StateLimits.waitersPerLockMax else {
            throw RefusalError(.limitExceeded, number: StateLimits.waitersPerLockMax)
        }
        try change.checkStateSize(added: size + 10, reserve: reserve, settings)
        let key = LockTable.queueKey(request.lock, change.revision)
        restore(LockWaiterRecord(key: key, lease: request.lease, value: request.value, deadline: deadline))
        leases.attach(
            .claim, request.lock, to: request.lease, position: change.revision, revision: change.revision)
        update(location) { $0.changeRevision = change.revision }
        return (.lockQueued, place, true)
    }

    mutating func release(
        _ lock: Key, _ lease: LeaseID, token: Revision?, _ leases: inout LeaseTable, _ change: ChangeContext
    ) throws(RefusalError) {
        guard let position = leases.claim(lease, on: lock) else { throw RefusalError(.lockNotClaimed) }
        if let token {
            guard position == 0, let record = locks.record(lock.bytes) else { throw RefusalError(.lockNotClaimed) }
            guard record.token == token.rawValue else { throw RefusalError(.staleToken, number: record.token) }
        }
        endClaim(of: lease, on: lock, position, &leases, change)
    }

    /// Removes an evicted lease from all queues. The locks that it holds count as changed, so that watchers see why.
    mutating func evict(_ lease: LeaseID, _ leases: inout LeaseTable, _ change: ChangeContext) {
        for claim in leases.paths(of: lease, .claim) {
            if claim.position > 0 {
                endClaim(of: lease, on: claim.path, claim.position, &leases, change)
            } else if let location = locks.find(claim.path.bytes) {
                update(location) { $0.changeRevision = change.revision }
            }
        }
    }

    /// Removes timed-out waits, skipping any that were extended or granted after the expiry was proposed.
    /// - Returns: the number of waits removed.
    mutating func expire(_ waits: [LockWait], _ leases: inout LeaseTable, _ change: ChangeContext) -> Int {
        waits.count { wait in
            guard let position = leases.claim(wait.lease, on: wait.lock), position > 0,
                waiters.record(LockTable.queueKey(wait.lock, position))?.deadline == wait.deadline
            else { return false }
            endClaim(of: wait.lease, on: wait.lock, position, &leases, change)
            return true
        }
    }

    /// Removes a holder or a waiter. A released lock passes to the next waiter.
    /// - Parameter ending: leases that expire in the same entry and so must not be granted the lock.
    mutating func endClaim(
        of lease: LeaseID, on lock: Key, _ position: UInt64, _ leases: inout LeaseTable, _ change: ChangeContext,
        ending: Set<LeaseID> = []
    ) {
        leases.detach(.claim, lock, from: lease, revision: change.revision)
        guard let location = locks.find(lock.bytes) else { preconditionFailure("a claim refers to a free lock") }
        guard position == 0 else {
            removeWaiter(lock, position)
            settledClaims.append(LockClaim(lock: lock, lease: lease))
            return update(location) { $0.changeRevision = change.revision }
        }
        let isAwaited = locks.read(location) { $0.waitersCount > 0 }
        guard isAwaited, let next = nextWaiter(for: lock, ending) else {
            // Any remaining waiters have leases that expire in this entry.
            for waiter in isAwaited ? queue(of: lock) : [] {
                removeWaiter(lock, waiter.position)
                leases.detach(.claim, lock, from: waiter.lease, revision: change.revision)
                settledClaims.append(LockClaim(lock: lock, lease: waiter.lease))
            }
            if let record = locks.remove(lock.bytes) {
                digest &-= record.digest
                bytes -= record.countedBytes
            }
            lastFreed = change.revision
            changedLocks.append(lock)
            return
        }
        removeWaiter(lock, next.position)
        leases.setPosition(next.lease, on: lock, to: 0)
        leases.touch(next.lease, revision: change.revision)
        settledClaims.append(LockClaim(lock: lock, lease: next.lease))
        bytes -= locks[location].countedBytes
        update(location) { record in
            record.lease = next.lease
            record.token = change.revision
            record.value = next.value
            record.grantedAt = change.grantTime
            record.changeRevision = change.revision
        }
        bytes += locks[location].countedBytes
    }
}

extension ChangeContext {
    fileprivate var grantTime: UInt64 { featureLevel >= ModelLimits.holdersFeatureLevel ? wallMilliseconds : 0 }
}
