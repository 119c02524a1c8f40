import ConcordBytes
import ConcordModel

// Lists children and subtrees in key byte order, at the current revision or a past one.

extension Tree {
    /// Returns one page of a listing, or `nil` if the node did not exist. The page is cut short if the budget runs out.
    /// - Parameter revision: all events after this revision must still be in the history.
    func list(
        _ query: ListQuery, at revision: UInt64, isPast: Bool, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> ListPage? {
        let key = query.key.bytes
        let listed = isPast ? try version(of: key, key.count, at: revision, &budget) : currentVersion(key, key.count)
        guard let listed else { return nil }
        var page = ListPage(
            revision: Revision(revision), childRevision: Revision(listed.children.childRevision), nodes: [], count: 0,
            hasMore: false)
        if query.detail == .count, query.after == nil,
            let count = try quickCount(query, listed, isPast: isPast, &budget)
        {
            page.count = count
            return page
        }
        var scan = try ListingScan(self, query, at: revision, isPast: isPast, &budget)
        if query.detail == .count {
            while let version = try scan.next(&budget) {
                try budget.spendFromTurn(bytes: version.body.keyCount)
                page.count += 1
            }
            return page
        }
        do throws(StepBudgetExceeded) {
            try fill(&page, query, from: &scan, &budget)
        } catch {
            guard !page.nodes.isEmpty else { throw error }
            page.hasMore = true
        }
        return page
    }

    private func fill(
        _ page: inout ListPage, _ query: ListQuery, from scan: inout ListingScan, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) {
        var bytes = 0
        while let version = try scan.next(&budget) {
            try budget.spendFromTurn(bytes: version.body.keyCount)
            bytes += query.detail == .values ? version.body.bytes.count : version.body.keyCount
            if !page.nodes.isEmpty, page.nodes.count >= query.nodesMax || bytes > query.bytesMax {
                page.hasMore = true
                return
            }
            page.nodes.append(version.node(withValue: query.detail == .values))
            page.count += 1
        }
    }

    /// Returns the size of a listing if it can be computed without visiting each node.
    private func quickCount(
        _ query: ListQuery, _ listed: NodeVersion, isPast: Bool, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> UInt64? {
        switch query.scope {
        case .children:
            // The counter omits uncounted nodes, and there is no cheap way to know whether a past revision had any.
            // Service instances and the root's attributes are uncounted too, but they are outside the tree.
            return !isPast && (uncountedNodes == 0 || uncountedNodes == instancesCount + (rootRecord == nil ? 0 : 1))
                ? listed.children.childrenCount : nil
        case .subtree:
            guard !isPast else { return nil }
            let (lower, upper) = Tree.range(below: query.key)
            let affordable = UInt64(max(budget.turnStepsLeft, 0) + 1) * StateLimits.countedKeysPerStep
            let count = nodes.count(from: lower, before: upper, limit: min(affordable, StateLimits.countedNodesMax + 1))
            try budget.spendFromTurn(Int(count / StateLimits.countedKeysPerStep))
            if count > StateLimits.countedNodesMax { throw StepBudgetExceeded() }
            return count
        }
    }
}

/// Iterates over a listing. For a past revision, it merges the live keys that existed then with the keys deleted since,
/// found through each directory's chain of child changes, and reads every key as of that revision.
private struct ListingScan {
    private let tree: Tree
    private let scope: ListQuery.Scope
    private let revision: UInt64
    private let isPast: Bool
    private let lower: [UInt8]
    private let upper: [UInt8]
    /// Keys before this one were on earlier pages.
    private let from: [UInt8]
    private var living: RangeScan<NodeRecord>
    /// Keys that existed at `revision` and were deleted later, from the directories scanned so far.
    private var deletedKeys = KeyHeap()
    /// The next directory to scan in a subtree listing.
    private var directories: OrderedIndex<DirectoryRecord>.Cursor?

    init(
        _ tree: Tree, _ query: ListQuery, at revision: UInt64, isPast: Bool, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) {
        self.tree = tree
        self.scope = query.scope
        self.revision = revision
        self.isPast = isPast
        (lower, upper) = Tree.range(below: query.key)
        // Appending a zero byte gives the smallest key greater than `after`.
        let behind = query.after.map { $0.bytes + [0] } ?? []
        from = ByteOrder.compare(behind, behind.count, lower, lower.count) > 0 ? behind : lower
        living = RangeScan(tree.nodes, from: from, before: upper)
        guard isPast else { return }
        try addDeleted(of: query.key.bytes, query.key.bytes.count, &budget)
        guard scope == .subtree else { return }
        directories = tree.directories.seek(from)
        try addDirectoriesBefore(query, &budget)
    }

    /// Scans the directories whose key is a prefix of `from`. They sort before it but can have children after it.
    private mutating func addDirectoriesBefore(_ query: ListQuery, _ budget: inout StepBudget)
        throws(StepBudgetExceeded)
    {
        guard from.count > lower.count, from.starts(with: lower) else { return }
        for count in lower.count..<from.count { try addDeleted(of: from, count, &budget) }
    }

    mutating func next(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> NodeVersion? {
        while true {
            try budget.spend(1)
            let record = try nextLiving(&budget)
            if isPast { try addDeletedFromDirectories(before: record, &budget) }
            if let record, !isDeletedNext(before: record) {
                living.advance()
                guard isPast else {
                    try budget.spend(StateLimits.stepsPerNode)
                    return tree.currentVersion(record)
                }
                // Skip nodes created later. If the key was recreated, its earlier incarnation is in `deletedKeys`.
                guard record.createRevision <= revision else { continue }
                if let version = try version(of: record.keyBytes, record.keyCount, &budget) { return version }
            } else {
                guard let key = deletedKeys.removeFirst() else { return nil }
                if let version = try version(of: key, key.count, &budget) { return version }
            }
        }
    }

    private func version(
        of bytes: [UInt8], _ count: Int, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> NodeVersion? {
        try budget.spend(StateLimits.stepsPerNode)
        return try tree.version(of: bytes, count, at: revision, &budget)
    }

    private func isDeletedNext(before record: NodeRecord) -> Bool {
        guard let first = deletedKeys.first else { return false }
        return ByteOrder.compare(first, first.count, record.keyBytes, record.keyCount) < 0
    }

    /// Returns the next live node in scope. A child listing skips each child's subtree.
    private mutating func nextLiving(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> NodeRecord? {
        while let record = living.current {
            guard scope == .children, let slash = record.firstSeparator(from: lower.count) else { return record }
            try budget.spend(StateLimits.stepsPerNode)
            living.skip(past: record.keyBytes[...slash])
        }
        return nil
    }

    /// Collects deleted keys from every directory that could have had children sorting before the next key.
    private mutating func addDeletedFromDirectories(
        before record: NodeRecord?, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) {
        while let cursor = directories, let directory = tree.directories.record(at: cursor) {
            guard ByteOrder.compare(directory.key, directory.key.count, upper, upper.count) < 0 else { break }
            if let record,
                ByteOrder.compare(directory.key, directory.key.count, record.keyBytes, record.keyCount) >= 0
            {
                return
            }
            if let first = deletedKeys.first,
                ByteOrder.compare(directory.key, directory.key.count, first, first.count) >= 0
            {
                return
            }
            try addDeleted(of: directory.key, directory.key.count, &budget)
            var next = cursor
            tree.directories.advance(&next)
            directories = next
        }
    }

    /// Collects a directory's children that existed at `revision` and were deleted later. Each matches only once.
    private mutating func addDeleted(
        of bytes: [UInt8], _ count: Int, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) {
        try budget.spend(StateLimits.stepsPerNode)
        var number = tree.directories.record(bytes, count)?.lastChildChange ?? 0
        while tree.history.events.contains(number) {
            try budget.spend(1)
            let (at, previous, body) = tree.history.events.read(number) { event in
                let isEnd = event.isDeletion && event.createRevision <= revision
                return (event.revision, event.previousOfParent, isEnd ? event.before : nil)
            }
            guard at > revision else { return }
            if let body, ByteOrder.compare(body.bytes, body.keyCount, from, from.count) >= 0 {
                try budget.spend(StateLimits.stepsPerNode)
                deletedKeys.insert(Array(body.bytes[..<body.keyCount]))
            }
            number = previous
        }
    }
}

/// A binary min-heap of keys.
private struct KeyHeap {
    private var keys: [[UInt8]] = []

    var first: [UInt8]? { keys.first }

    mutating func insert(_ key: [UInt8]) {
        keys.append(key)
        var child = keys.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard isLess(child, parent) else { return }
            keys.swapAt(child, parent)
            child = parent
        }
    }

    /// Removes and returns the smallest key.
    mutating func removeFirst() -> [UInt8]? {
        guard !keys.isEmpty else { return nil }
        keys.swapAt(0, keys.count - 1)
        let key = keys.removeLast()
        var parent = 0
        while true {
            var least = parent
            for child in [2 * parent + 1, 2 * parent + 2] where child < keys.count && isLess(child, least) {
                least = child
            }
            guard least != parent else { return key }
            keys.swapAt(parent, least)
            parent = least
        }
    }

    private func isLess(_ one: Int, _ other: Int) -> Bool {
        ByteOrder.compare(keys[one], keys[one].count, keys[other], keys[other].count) < 0
    }
}
