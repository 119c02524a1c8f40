import ConcordBytes
import ConcordModel

// Adds up what the keys of a prefix hold. This takes time in proportion to their number and their events, so a large
// prefix is counted by a job.

extension Tree {
    /// Counts the nodes of a prefix, without their history.
    func liveUsage(of prefix: KeyPrefix) -> Usage {
        var usage = Usage()
        nodes.forEach(in: prefix) { usage.add(Usage(keys: 1, bytes: $0.countedBytes)) }
        return usage
    }

    /// Groups the keys of a prefix by what follows it, up to the next slash.
    func usage(below prefix: KeyPrefix, limit: Int, _ budget: inout StepBudget)
        throws(StepBudgetExceeded) -> (total: Usage, rows: [UsageRow])
    {
        var groups = LargestGroups(below: prefix, limit: limit)
        try nodes.forEach(in: prefix) { node throws(StepBudgetExceeded) in
            let history = try historyBytes(from: node.lastEvent, &budget)
            groups.add(node.body, Usage(keys: 1, bytes: node.countedBytes, historyBytes: history))
        }
        groups.endRun()
        try tombstones.forEach(in: prefix) { tombstone throws(StepBudgetExceeded) in
            groups.add(tombstone.body, Usage(historyBytes: try historyBytes(from: tombstone.lastEvent, &budget)))
        }
        groups.endRun()
        return (groups.total, groups.rows)
    }

    /// The size of a key's retained events, given the last one. This pays for the key too.
    private func historyBytes(from last: UInt64, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> UInt64 {
        try budget.spendFromTurn(StateLimits.stepsPerNode + StateLimits.extraStepsPerView)
        var (number, total) = (last, UInt64(0))
        while history.events.contains(number) {
            try budget.spendFromTurn(1)
            let (bytes, previous) = history.events.read(number) { ($0.countedBytes, $0.previousOfKey) }
            total += bytes
            number = previous
        }
        return total
    }
}

extension OrderedIndex {
    fileprivate func forEach<Failure>(in prefix: KeyPrefix, _ body: (Record) throws(Failure) -> Void) throws(Failure) {
        if let own = prefix.ownKey.flatMap({ record($0) }) { try body(own) }
        var cursor = seek(prefix.stored)
        while let record = record(at: cursor), record.keyCount >= prefix.stored.count,
            record.keyBytes.starts(with: prefix.stored)
        {
            try body(record)
            advance(&cursor)
        }
    }
}

/// The largest groups among keys that arrive in order, in memory that does not grow with their number.
///
/// A group that comes in several runs loses an earlier one only if thousands of others were larger than that run.
private struct LargestGroups {
    private typealias Group = (usage: Usage, isPrefix: Bool)

    private let prefix: KeyPrefix
    private let hasPaths: Bool
    private let limit: Int
    /// By their stored names, which in a tree of paths have no final slash.
    private var groups: [[UInt8]: Group] = [:]
    private var weightMin: UInt64 = 0
    private var name: ArraySlice<UInt8> = []
    private var run: Group = (Usage(), false)
    private(set) var total = Usage()

    init(below prefix: KeyPrefix, limit: Int) {
        self.prefix = prefix
        hasPaths = prefix.scope.hasPaths
        self.limit = limit
    }

    mutating func add(_ body: Body, _ usage: Usage) {
        let slash = body.bytes[min(prefix.stored.count, body.keyCount)..<body.keyCount].firstIndex(of: Key.separator)
        let next = body.bytes[..<(slash.map { hasPaths ? $0 : $0 + 1 } ?? body.keyCount)]
        if next != name {
            endRun()
            name = next
        }
        run.usage.add(usage)
        run.isPrefix = run.isPrefix || slash != nil
        total.add(usage)
    }

    mutating func endRun() {
        defer { run = (Usage(), false) }
        guard run.usage.weight > 0, case let key = Array(name), run.usage.weight > weightMin || groups[key] != nil
        else { return }
        var group = groups[key] ?? (Usage(), false)
        group.usage.add(run.usage)
        groups[key] = (group.usage, group.isPrefix || run.isPrefix)
        guard groups.count >= 8 * CapacityLimits.usageRowsMax else { return }
        let kept = largest.prefix(4 * CapacityLimits.usageRowsMax)
        weightMin = kept.last?.value.usage.weight ?? 0
        groups = Dictionary(uniqueKeysWithValues: kept.map { ($0.key, $0.value) })
    }

    private var largest: [(key: [UInt8], value: Group)] {
        groups.sorted {
            let (left, right) = ($0.value.usage.weight, $1.value.usage.weight)
            return left == right ? $0.key.lexicographicallyPrecedes($1.key) : left > right
        }
    }

    var rows: [UsageRow] {
        largest.prefix(limit).map { key, group in
            let stored = group.isPrefix && hasPaths ? key + [Key.separator] : key
            return UsageRow(name: KeyPrefix.text(ofStored: stored), isPrefix: group.isPrefix, usage: group.usage)
        }
    }
}
