import ConcordModel

/// Maps a path to the lock that guards it.
struct GuardRecord: IndexedRecord {
    let key: [UInt8]
    let lock: Key
    var digest: UInt128 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var countedBytes: UInt64 { UInt64(key.count + lock.bytes.count) + StateLimits.claimBytes }
}

/// Server-side fencing: a write at or below a guarded path must present the current token of the guard's lock.
struct GuardTable: Sendable {
    private(set) var records = OrderedIndex<GuardRecord>()
    private(set) var digest: UInt128 = 0
    private(set) var bytes: UInt64 = 0

    func lock(guarding path: Key) -> Key? { records.record(path.bytes)?.lock }

    mutating func set(_ path: Key, lock: Key) {
        remove(path)
        restore(GuardRecord(key: path.bytes, lock: lock))
    }

    mutating func restore(_ record: GuardRecord) {
        var record = record
        record.digest = StateHash.digest(of: record)
        digest &+= record.digest
        bytes += record.countedBytes
        records.insert(record)
    }

    @discardableResult
    mutating func remove(_ path: Key) -> Bool {
        guard let record = records.remove(path.bytes) else { return false }
        digest &-= record.digest
        bytes -= record.countedBytes
        return true
    }

    // MARK: Checking

    /// Returns the locks that guard `path` or its ancestors and, with `andBelow`, those that guard its descendants.
    func locks(guarding path: Key, andBelow: Bool) -> Set<Key> {
        guard records.count > 0 else { return [] }
        var found: Set<Key> = []
        var count: Int? = path.bytes.count
        while let length = count {
            if let record = records.record(path.bytes, length) { found.insert(record.lock) }
            count = Tree.parentCount(of: path.bytes, length)
        }
        guard andBelow else { return found }
        let (lower, upper) = Tree.range(below: path)
        var cursor = records.seek(lower)
        while let record = records.record(at: cursor), record.key.lexicographicallyPrecedes(upper) {
            found.insert(record.lock)
            records.advance(&cursor)
        }
        return found
    }

    /// Refuses a write that lacks the current token of a required lock, or that presents any stale token.
    func check(_ shown: [LockToken], against locks: LockTable, needed: Set<Key>) throws(RefusalError) {
        for lock in needed.sorted() {
            guard let holder = locks.locks.record(lock.bytes), shown.contains(where: { $0.lock == lock }) else {
                throw RefusalError(.guarded, lock: lock)
            }
            guard shown.contains(where: { $0.lock == lock && $0.token.rawValue == holder.token }) else {
                throw RefusalError(.staleToken, number: holder.token)
            }
        }
        for token in shown {
            let present = locks.locks.record(token.lock.bytes)?.token
            guard present == token.token.rawValue else { throw RefusalError(.staleToken, number: present) }
        }
    }
}
