import ConcordBytes

/// A copy-on-write B+tree of records, ordered by key bytes. Its nodes are stored in pages, so copying the index is O(1)
/// and a later write copies only the pages on its path.
///
/// Splits and merges are local, so insertion and removal take O(log n) time in the worst case.
package struct OrderedIndex<Record: IndexedRecord>: Sendable {
    /// The location of a record, valid until the next insertion or removal.
    package struct Location: Hashable, Sendable {
        var leaf: UInt32
        var position: Int
    }

    /// An iteration position, valid until the next insertion or removal.
    package struct Cursor: Sendable {
        var leaf: UInt32
        var position: Int
        /// The lower bound of the next leaf; `nil` in the last leaf.
        var upper: [UInt8]?
    }

    /// With the array's header, 64 nodes would just exceed 4 KiB, and the allocator would add a quarter.
    static var leafMax: Int { 63 }
    static var leafMin: Int { 16 }

    var leaves = PagedArray<SortedRun<Record>>()
    var branches: IndexBranches
    package internal(set) var count: UInt64 = 0

    package init() {
        branches = IndexBranches(leaf: leaves.insert(SortedRun()))
    }
}

// MARK: - Lookup

extension OrderedIndex {
    package borrowing func find(_ bytes: [UInt8], _ count: Int) -> Location? {
        let leaf = branches.leaf(of: bytes, count)
        let (position, found) = leaves.read(leaf) { $0.search(bytes, count) }
        return found ? Location(leaf: leaf, position: position) : nil
    }

    package func find(_ bytes: [UInt8]) -> Location? { find(bytes, bytes.count) }

    @inline(__always) package subscript(location: Location) -> Record {
        leaves.read(location.leaf) { $0[location.position] }
    }

    /// Reads a part of a record without copying the whole.
    @inline(__always)
    package borrowing func read<Result>(_ location: Location, _ body: (borrowing Record) -> Result) -> Result {
        leaves.read(location.leaf) { body($0.records[location.position]) }
    }

    package borrowing func record(_ bytes: [UInt8], _ count: Int) -> Record? {
        guard let location = find(bytes, count) else { return nil }
        return self[location]
    }

    package func record(_ bytes: [UInt8]) -> Record? { record(bytes, bytes.count) }

    /// Modifies a record in place. The closure must not change its key.
    @inline(__always)
    package mutating func update<Result>(_ location: Location, _ body: (inout Record) -> Result) -> Result {
        leaves.update(location.leaf) { $0.update(location.position, body) }
    }
}

// MARK: - Iteration

extension OrderedIndex {
    /// Returns a cursor at the first record whose key is greater than or equal to `bytes`.
    package func seek(_ bytes: [UInt8]) -> Cursor {
        let (slot, upper) = branches.leaf(from: bytes)
        let position = leaves.read(slot) { $0.search(bytes, bytes.count).position }
        var cursor = Cursor(leaf: slot, position: position, upper: upper)
        settle(&cursor)
        return cursor
    }

    package var start: Cursor { seek([]) }

    /// Returns the record at the cursor, or `nil` at the end of the index.
    @inline(__always)
    package borrowing func record(at cursor: Cursor) -> Record? {
        leaves.read(cursor.leaf) { cursor.position < $0.count ? $0[cursor.position] : nil }
    }

    /// The same for a part of the record, without copying the whole.
    @inline(__always)
    package borrowing func read<Result>(at cursor: Cursor, _ body: (borrowing Record) -> Result) -> Result? {
        leaves.read(cursor.leaf) { cursor.position < $0.count ? body($0.records[cursor.position]) : nil }
    }

    @inline(__always)
    package func advance(_ cursor: inout Cursor) {
        cursor.position += 1
        settle(&cursor)
    }

    /// Moves a cursor that is past the end of its leaf to the next leaf.
    @inline(__always)
    private func settle(_ cursor: inout Cursor) {
        if cursor.position >= leaves.read(cursor.leaf, { $0.count }), let upper = cursor.upper {
            cursor = seek(upper)
        }
    }

    /// Returns the last record whose key is less than `bytes`.
    package func last(before bytes: [UInt8]) -> Record? {
        var bound = bytes
        while true {
            let (slot, lower) = branches.leaf(before: bound)
            let position = leaves.read(slot) { $0.search(bound, bound.count).position }
            if position > 0 { return leaves.read(slot) { $0[position - 1] } }
            guard let lower else { return nil }
            bound = lower
        }
    }

    /// Counts the records in `lower..<upper`. Counting stops early once the total is at least `limit`.
    package func count(from lower: [UInt8], before upper: [UInt8], limit: UInt64 = .max) -> UInt64 {
        guard ByteOrder.compare(lower, lower.count, upper, upper.count) < 0 else { return 0 }
        var total: UInt64 = 0
        // Capturing `self` would copy the whole index for each leaf.
        branches.visitLeaves(from: lower, before: upper) { [leaves] slot, lower, upper in
            total += leaves.read(slot) { leaf in
                let first = lower.map { leaf.search($0, $0.count).position } ?? 0
                let end = upper.map { leaf.search($0, $0.count).position } ?? leaf.count
                return UInt64(Swift.max(0, end - first))
            }
            return total < limit
        }
        return total
    }
}
