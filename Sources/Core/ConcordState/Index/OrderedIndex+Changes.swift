import ConcordBytes

// Insertion and removal in the leaves. `IndexBranches` keeps the levels above them balanced.

extension OrderedIndex {
    /// Adds a record whose key is not in the index yet.
    package mutating func insert(_ record: Record) {
        let (bytes, keyCount) = (record.keyBytes, record.keyCount)
        var leaf = branches.leaf(of: bytes, keyCount)
        if leaves.read(leaf, { $0.count }) == OrderedIndex.leafMax {
            split(leaf, for: bytes, keyCount)
            leaf = branches.leaf(of: bytes, keyCount)
        }
        let capacity = branches.height > 0 ? OrderedIndex.leafMax : 0
        leaves.update(leaf) { run in
            let (position, found) = run.search(bytes, keyCount)
            precondition(!found, "a key was inserted twice into an index")
            run.insert(record, at: position, capacity: capacity)
        }
        count += 1
    }

    @discardableResult
    package mutating func remove(_ bytes: [UInt8], _ keyCount: Int) -> Record? {
        guard let location = find(bytes, keyCount) else { return nil }
        let (record, left) = leaves.update(location.leaf) { ($0.remove(at: location.position), $0.count) }
        count -= 1
        if left < OrderedIndex.leafMin { rebalance(around: bytes, keyCount) }
        return record
    }

    /// Removes the records from `lower` to `upper`, both included, a leaf at a time.
    package mutating func remove(from lower: [UInt8], through upper: [UInt8], _ visit: (Record) -> Void) {
        var cursor = seek(lower)
        while let first = record(at: cursor), ByteOrder.compare(first.keyBytes, first.keyCount, upper, upper.count) <= 0
        {
            let (removed, left, isDone) = leaves.update(cursor.leaf) { run in
                let (position, found) = run.search(upper, upper.count)
                let range = cursor.position..<(found ? position + 1 : position)
                for position in range { visit(run[position]) }
                run.remove(range)
                return (range.count, run.count, found || cursor.position < run.count)
            }
            count -= UInt64(removed)
            if left < OrderedIndex.leafMin { rebalance(around: first.keyBytes, first.keyCount) }
            if isDone { return }
            cursor = seek(lower)
        }
    }

    /// Adds a record whose key is greater than all others, without searching for its place.
    package mutating func append(_ record: Record) {
        let leaf = branches.lastLeaf
        guard (1..<OrderedIndex.leafMax).contains(leaves.read(leaf) { $0.count }) else { return insert(record) }
        let capacity = branches.height > 0 ? OrderedIndex.leafMax : 0
        leaves.update(leaf) { run in
            let last = run[run.count - 1]
            precondition(
                ByteOrder.compare(last.keyBytes, last.keyCount, record.keyBytes, record.keyCount) < 0,
                "a record was appended out of order")
            run.insert(record, at: run.count, capacity: capacity)
        }
        count += 1
    }

    @discardableResult
    package mutating func remove(_ bytes: [UInt8]) -> Record? { remove(bytes, bytes.count) }
}

// MARK: - Splitting and merging

extension OrderedIndex {
    /// Splits a leaf in half, or at the new key if it is near the end, so that ascending inserts leave full leaves.
    @inline(never)
    private mutating func split(_ leaf: UInt32, for bytes: [UInt8], _ keyCount: Int) {
        let (right, separator) = leaves.update(leaf) { run in
            let arriving = run.search(bytes, keyCount).position
            let point = arriving * 4 >= run.count * 3 ? arriving : run.count / 2
            let separator = run.separator(at: point, orBefore: bytes, keyCount)
            return (run.split(at: point), separator)
        }
        branches.insert(leaf: leaves.insert(right), from: separator)
    }

    /// Merges the underfull leaf of a key with a sibling, or evens them out if they do not fit in one leaf.
    @inline(never)
    private mutating func rebalance(around bytes: [UInt8], _ keyCount: Int) {
        guard let pair = branches.siblings(around: bytes, keyCount) else { return }
        var whole = leaves[pair.left]
        whole.append(leaves[pair.right])
        if whole.count <= OrderedIndex.leafMax {
            leaves.remove(pair.right)
            branches.join(pair, around: bytes, keyCount)
        } else {
            let middle = whole.count / 2
            branches.separate(pair, at: whole.separator(at: middle, orBefore: bytes, keyCount))
            leaves.replace(pair.right, with: whole.split(at: middle))
        }
        leaves.replace(pair.left, with: whole)
    }
}

extension SortedRun {
    /// Returns the separator before the record at `position`, or before the given key if that is the end of the run.
    @inline(never)
    fileprivate func separator(at position: Int, orBefore bytes: [UInt8], _ keyCount: Int) -> IndexSeparator {
        let left = self[position - 1]
        let (right, rightCount) =
            position < count ? (self[position].keyBytes, self[position].keyCount) : (bytes, keyCount)
        return IndexSeparator(between: left.keyBytes, left.keyCount, and: right, rightCount)
    }
}
