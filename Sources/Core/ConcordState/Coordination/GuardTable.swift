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
    /// Has a bit for the length of each guarded path, modulo 64, and may have more. It spares most lookups.
    private var lengths: UInt64 = 0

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
        lengths |= 1 &<< UInt64(record.key.count)
        records.insert(record)
    }

    @discardableResult
    mutating func remove(_ path: Key) -> Bool {
        guard let record = records.remove(path.bytes) else { return false }
        digest &-= record.digest
        bytes -= record.countedBytes
        if records.count == 0 { lengths = 0 }
        return true
    }

    // MARK: Checking

    /// Returns false if the operation certainly needs no fencing token.
    @inline(__always) func mayConcern(_ operation: Operation) -> Bool {
        switch operation {
        case .put(let put): records.count > 0 && isGuarded(put.joined)
        case .lock, .etcd: false
        default: records.count > 0
        }
    }

    private func isGuarded(_ path: Key) -> Bool {
        var isGuarded = false
        forEachGuard(atOrAbove: path) { _ in isGuarded = true }
        return isGuarded
    }

    @inline(__always) private func forEachGuard(
        atOrAbove path: Key, _ visit: (OrderedIndex<GuardRecord>.Location) -> Void
    ) {
        var count: Int? = path.count
        while let length = count {
            if lengths &>> UInt64(length) & 1 == 1, let location = records.find(path.storage, length) {
                visit(location)
            }
            count = Tree.parentCount(of: path.storage, length)
        }
    }

    /// Returns the locks that guard `path` or its ancestors and, with `andBelow`, those that guard its descendants.
    func locks(guarding path: Key, andBelow: Bool) -> Set<Key> {
        guard records.count > 0 else { return [] }
        var found: Set<Key> = []
        forEachGuard(atOrAbove: path) { found.insert(records[$0].lock) }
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
