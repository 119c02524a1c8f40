import ConcordBytes

/// A record that can be stored in an `OrderedIndex` under a byte-string key.
package protocol IndexedRecord: Sendable {
    /// A buffer whose first `keyCount` bytes are the key.
    var keyBytes: [UInt8] { get }
    var keyCount: Int { get }
}

/// A short sorted array of records: an index leaf, or the separators of a branch.
///
/// `hints` caches the eight bytes of each key that follow the common prefix. A binary search usually touches only that
/// array and one full key, which avoids a cache miss per comparison.
package struct SortedRun<Record: IndexedRecord>: Blankable {
    package private(set) var records: [Record] = []
    private var hints: [UInt64] = []
    /// Every key begins with these bytes.
    private var prefix: [UInt8] = []
    /// Equal to `records.count`. It is stored so that counting a range of leaves costs no cache miss for each.
    package private(set) var count = 0

    package init() {}

    package static var blank: SortedRun { SortedRun() }

    package subscript(position: Int) -> Record { records[position] }

    /// Returns the position of the first record at or after the key, and whether it is an exact match.
    ///
    /// The attribute states that a search frees nothing, which the compiler cannot see through `ByteOrder`. Without
    /// it, every lookup retains and releases all arrays of each node on its path.
    borrowing func search(_ bytes: [UInt8], _ count: Int) -> (position: Int, found: Bool) {
        let shared = Swift.min(prefix.count, count)
        let order = ByteOrder.compare(bytes, shared, prefix, prefix.count)
        if order != 0 { return (order < 0 ? 0 : records.count, false) }
        let hint = ByteOrder.word(bytes, from: prefix.count, count: count)
        var (low, high) = (0, hints.count)
        while low < high {
            let middle = Int(UInt(bitPattern: low &+ high) / 2)
            let other = hints[middle]
            if other == hint {
                // Short keys of one length are equal if their hints are.
                if count &- prefix.count <= 8, records[middle].keyCount == count { return (middle, true) }
                let order = ByteOrder.compare(records[middle].keyBytes, records[middle].keyCount, bytes, count)
                if order == 0 { return (middle, true) }
                if order < 0 { low = middle &+ 1 } else { high = middle }
            } else if other < hint {
                low = middle &+ 1
            } else {
                high = middle
            }
        }
        return (low, false)
    }

    /// - Parameter capacity: the number of records to reserve space for.
    mutating func insert(_ record: __owned Record, at position: Int, capacity: Int) {
        if records.capacity < capacity {
            records.reserveCapacity(capacity)
            hints.reserveCapacity(capacity)
        }
        // A key between two others shares their prefix.
        let keepsPrefix =
            position > 0 && position < count
            || count > 0
                && ByteOrder.compare(record.keyBytes, min(record.keyCount, prefix.count), prefix, prefix.count) == 0
        let hint = ByteOrder.word(record.keyBytes, from: prefix.count, count: record.keyCount)
        records.insertByMoving(record, at: position)
        hints.insertByMoving(hint, at: position)
        count += 1
        if !keepsPrefix { rebuildHints() }
    }

    /// Modifies a record in place. The closure must not change its key.
    mutating func update<Result>(_ position: Int, _ body: (inout Record) -> Result) -> Result {
        body(&records[position])
    }

    mutating func remove(at position: Int) -> Record {
        count -= 1
        hints.remove(at: position)
        return records.remove(at: position)
    }

    mutating func remove(_ range: Range<Int>) {
        count -= range.count
        hints.removeSubrange(range)
        records.removeSubrange(range)
    }

    /// Removes and returns the records from `position` onwards.
    mutating func split(at position: Int) -> SortedRun {
        var right = SortedRun()
        right.records.reserveCapacity(count - position)
        while records.count > position { right.records.append(records.removeLast()) }
        right.records.reverseByMoving()
        right.rebuildHints()
        rebuildHints()
        return right
    }

    mutating func append(_ other: SortedRun) {
        records.append(contentsOf: other.records)
        rebuildHints()
    }

    /// Recomputes the derived fields. The keys are sorted, so the first and last determine the common prefix.
    private mutating func rebuildHints() {
        count = records.count
        hints.removeAll(keepingCapacity: true)
        hints.reserveCapacity(records.count)
        guard let first = records.first, let last = records.last else {
            prefix = []
            return
        }
        let shared = ByteOrder.commonPrefix(first.keyBytes, first.keyCount, last.keyBytes, last.keyCount)
        prefix = [UInt8](copying: first.keyBytes, in: 0..<shared)
        for position in records.indices {
            let hint = ByteOrder.word(records[position].keyBytes, from: shared, count: records[position].keyCount)
            hints.append(hint)
        }
    }
}
