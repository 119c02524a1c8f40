import ConcordBytes

/// Visits the records of a range of keys in order, and can skip ahead. It looks for the end of the range once in a leaf,
/// so a step compares no keys. It reads the index as it was when the scan began.
package struct RangeScan<Record: IndexedRecord> {
    private let index: OrderedIndex<Record>
    /// The first key after the range; `nil` if there is none.
    private let upper: [UInt8]?
    private var leaf = SortedRun<Record>()
    /// The leaf's records that are in the range and have not been passed.
    private var position = 0
    private var end = 0
    /// The lower bound of the next leaf; `nil` if the range ends in this one.
    private var following: [UInt8]?

    package init(_ index: OrderedIndex<Record>, from lower: [UInt8], before upper: [UInt8]?) {
        self.index = index
        self.upper = upper
        enter(lower)
    }

    package init(_ index: OrderedIndex<Record>, startingWith prefix: [UInt8]) {
        self.init(index, from: prefix, before: prefix[...].afterAllExtensions)
    }

    /// `nil` at the end of the range.
    @inline(__always) var current: Record? { position < end ? leaf[position] : nil }

    @inline(__always) mutating func advance() {
        position += 1
        if position >= end, let following { enter(following) }
    }

    @inline(__always) package mutating func next() -> Record? {
        guard let record = current else { return nil }
        advance()
        return record
    }

    /// Passes all keys that start with `prefix`, and those before them.
    package mutating func skip(past prefix: ArraySlice<UInt8>) {
        guard let key = prefix.afterAllExtensions else {
            following = nil
            return position = end
        }
        position = max(position, leaf.search(key, key.count).position)
        guard position >= end, let following else { return }
        enter(precedes(key, following) ? following : key)
    }

    @inline(never) private mutating func enter(_ lower: [UInt8]) {
        var from = lower
        while true {
            let (slot, bound) = index.branches.leaf(from: from)
            leaf = index.leaves[slot]
            position = leaf.search(from, from.count).position
            following = bound.flatMap { bound in upper.map { precedes(bound, $0) } ?? true ? bound : nil }
            end = following == nil ? upper.map { leaf.search($0, $0.count).position } ?? leaf.count : leaf.count
            guard position >= end, let following else { return }
            from = following
        }
    }

    private func precedes(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        ByteOrder.compare(left, left.count, right, right.count) < 0
    }
}

extension ArraySlice<UInt8> {
    /// The first key after all that start with these bytes; `nil` if there is none.
    fileprivate var afterAllExtensions: [UInt8]? {
        guard let last = lastIndex(where: { $0 < 0xFF }) else { return nil }
        var key = Array(self[...last])
        key[key.count - 1] += 1
        return key
    }
}

extension OrderedIndex {
    /// Visits the records whose keys start with `prefix`, in order, until `visit` returns false.
    func forEach(startingWith prefix: [UInt8], _ visit: (Record) -> Bool) {
        var scan = RangeScan(self, startingWith: prefix)
        while let record = scan.next(), visit(record) {}
    }

    /// The same, but pays for each record before it is visited.
    func forEach(
        startingWith prefix: [UInt8], _ budget: inout StepBudget, _ visit: (Record, inout StepBudget) throws -> Bool
    ) throws(StepBudgetExceeded) {
        var scan = RangeScan(self, startingWith: prefix)
        while let record = scan.next() {
            try budget.spend(visiting: record)
            guard let goesOn = try? visit(record, &budget) else { throw StepBudgetExceeded() }
            guard goesOn else { return }
        }
    }

    func compactMap<Element>(startingWith prefix: [UInt8], _ transform: (Record) -> Element?) -> [Element] {
        var found: [Element] = []
        forEach(startingWith: prefix) { record in
            if let element = transform(record) { found.append(element) }
            return true
        }
        return found
    }
}

extension StepBudget {
    @inline(__always) mutating func spend(visiting record: some IndexedRecord) throws(StepBudgetExceeded) {
        try spend(StateLimits.stepsPerEtcdKey + record.keyCount / StateLimits.comparedBytesPerStep)
    }
}
