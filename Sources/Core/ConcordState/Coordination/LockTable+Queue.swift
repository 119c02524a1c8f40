import ConcordModel

// Lock wait queues, and loading lock records from a state image.

extension LockTable {
    static func queueKey(_ lock: Key, _ position: UInt64) -> [UInt8] {
        queuePrefix(lock) + UInt64.recordKey(position)
    }

    /// Returns the key prefix of a lock's queue. The length comes first because one path can be a prefix of another.
    private static func queuePrefix(_ lock: Key) -> [UInt8] {
        [UInt8(truncatingIfNeeded: lock.bytes.count >> 8), UInt8(truncatingIfNeeded: lock.bytes.count)] + lock.bytes
    }

    /// Returns a lock's waiters in queue order.
    func queue(of lock: Key, limit: Int = .max) -> [LockWaiterRecord] {
        let prefix = LockTable.queuePrefix(lock)
        var found: [LockWaiterRecord] = []
        var cursor = waiters.seek(prefix)
        while found.count < limit, let record = waiters.record(at: cursor), record.key.starts(with: prefix) {
            found.append(record)
            waiters.advance(&cursor)
        }
        return found
    }

    /// Returns the first waiter whose lease is not in `ending`.
    func nextWaiter(for lock: Key, _ ending: Set<LeaseID>) -> LockWaiterRecord? {
        let prefix = LockTable.queuePrefix(lock)
        var cursor = waiters.seek(prefix)
        while let record = waiters.record(at: cursor), record.key.starts(with: prefix) {
            if !ending.contains(record.lease) { return record }
            waiters.advance(&cursor)
        }
        return nil
    }

    /// Returns a waiter's 1-based rank in the queue.
    func place(of position: UInt64, in lock: Key) -> UInt64 {
        waiters.count(from: LockTable.queuePrefix(lock), before: LockTable.queueKey(lock, position)) + 1
    }

    mutating func removeWaiter(_ lock: Key, _ position: UInt64) {
        guard let record = waiters.remove(LockTable.queueKey(lock, position)) else {
            preconditionFailure("removed a waiter that is not in the queue")
        }
        deadlines.remove(UInt64.recordKey(record.deadline) + record.key)
        digest &-= record.digest
        bytes -= record.countedBytes
        if let location = locks.find(lock.bytes) { locks.update(location) { $0.waitersCount -= 1 } }
    }

    /// Extends a wait's deadline. It is never shortened, because an earlier request may still be in flight.
    mutating func prolong(_ lock: Key, _ position: UInt64, to deadline: UInt64) {
        guard let location = waiters.find(LockTable.queueKey(lock, position)) else {
            preconditionFailure("extended a lock wait that does not exist")
        }
        let old = waiters[location]
        guard deadline > old.deadline else { return }
        let new = waiters.update(location) { record in
            record.deadline = deadline
            record.digest = StateHash.digest(of: record)
            return record.digest
        }
        digest = digest &- old.digest &+ new
        deadlines.remove(UInt64.recordKey(old.deadline) + old.key)
        deadlines.insert(ExpiryRecord(key: UInt64.recordKey(deadline) + old.key))
    }

    /// Returns the waits that have timed out, earliest deadline first.
    func overdueWaits(clock: UInt64, limit: Int) -> [LockWait] {
        var found: [LockWait] = []
        var cursor = deadlines.start
        while found.count < limit, let record = deadlines.record(at: cursor), record.clock <= clock {
            deadlines.advance(&cursor)
            guard let waiter = waiters.record(record.name) else {
                preconditionFailure("a wait deadline has no matching waiter")
            }
            found.append(LockWait(lock: waiter.lock, lease: waiter.lease, deadline: waiter.deadline))
        }
        return found
    }

    /// The earliest wait deadline on the cluster clock; `nil` if there are no waiters.
    var nextDeadline: UInt64? { deadlines.count == 0 ? nil : deadlines.record(at: deadlines.start)?.clock }

    mutating func update(_ location: OrderedIndex<LockRecord>.Location, _ change: (inout LockRecord) -> Void) {
        changedLocks.append(Key(locks[location].key))
        let (old, new) = locks.update(location) { record in
            let old = record.digest
            change(&record)
            record.digest = StateHash.digest(of: record)
            return (old, record.digest)
        }
        digest = digest &- old &+ new
    }

    // MARK: Restoring

    mutating func restore(_ record: LockRecord) {
        var record = record
        record.digest = StateHash.digest(of: record)
        digest &+= record.digest
        bytes += record.countedBytes
        locks.insert(record)
    }

    mutating func restore(_ record: LockWaiterRecord) {
        var record = record
        record.digest = StateHash.digest(of: record)
        digest &+= record.digest
        bytes += record.countedBytes
        deadlines.insert(ExpiryRecord(key: UInt64.recordKey(record.deadline) + record.key))
        if let location = locks.find(record.lock.bytes) { locks.update(location) { $0.waitersCount += 1 } }
        waiters.insert(record)
    }
}
