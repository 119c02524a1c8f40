import ConcordBytes
import ConcordModel

// Ranges of etcd's keys, at the current revision or a past one.

extension Tree {
    /// - Parameter past: all etcd events after this revision must still be in the history; `nil` reads the present.
    func read(_ read: EtcdRead, at past: UInt64?, header: UInt64, _ budget: inout StepBudget)
        throws(StepBudgetExceeded) -> EtcdResponse
    {
        var found: [EtcdKeyValue] = []
        var count: UInt64 = 0
        var isCounted = false
        if past == nil, read.wantsLastKeys {
            found = try last(read.limit, in: read.range, &budget)
        } else if !read.isCountOnly || read.range.isSingle {
            var comparedBytes = 0
            isCounted = try forEach(in: read.range, at: past, endsEarly: read.stopsAtLimit, &budget) { entry in
                count += 1
                comparedBytes += min(entry.keyRange.count, read.range.end.count)
                if !read.isCountOnly, read.admits(entry) { found.append(entry) }
                return !read.stopsAtLimit || found.count <= read.limit
            }
            try budget.spend(comparedBytes / StateLimits.comparedBytesPerStep)
        }
        if !isCounted { count = try self.count(read.range, at: past, &budget) }
        if read.target != .key {
            try budget.spend(found.count * StateLimits.stepsPerNode)
            found = try read.sorted(found, &budget)
        } else if read.order == .descending {
            found.reverse()
        }
        let hasMore = read.limit > 0 && found.count > read.limit
        if hasMore { found = Array(found.prefix(Int(read.limit))) }
        if read.isKeysOnly { for index in found.indices { found[index].dropValue() } }
        return .read(revision: header, found, count: count, hasMore: hasMore)
    }

    /// Like etcd, this compares zeros if the range has no key, except that a missing value meets no condition.
    func holds(_ comparison: EtcdComparison, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> Bool {
        var isEmpty = true
        var comparedBytes = 0
        let holdsForAll = try forEach(in: comparison.range, at: nil, comparing: comparison.value.count, &budget) {
            entry in
            isEmpty = false
            comparedBytes += min(comparison.value.count, entry.valueRange.count)
            return comparison.holds(for: entry)
        }
        try budget.spend(comparedBytes / 64)
        return isEmpty ? comparison.target != .value && comparison.relates(0, comparison.number) : holdsForAll
    }

    /// Visits keys in order until `visit` returns false, and returns whether it never did.
    /// - Parameter valueBytes: how much of each value `visit` compares.
    /// - Parameter endsEarly: false lets a scan give up its turn as soon as it is clear that the range is too long for it.
    private func forEach(
        in range: EtcdRange, at past: UInt64?, comparing valueBytes: Int = 0, endsEarly: Bool = false,
        _ budget: inout StepBudget, _ visit: (EtcdKeyValue) -> Bool
    ) throws(StepBudgetExceeded) -> Bool {
        let lower = range.lower
        if range.isSingle {
            try budget.spend(StateLimits.stepsPerNode)
            let node = nodes.record(lower)
            guard let past else { return node.map { visit($0.keyValue) } ?? true }
            let last = node?.lastEvent ?? tombstones.record(lower)?.lastEvent ?? 0
            return try rewind(node?.keyValue, from: last, to: past, &budget).map(visit) ?? true
        }
        let upper = range.upper
        var living = RangeScan(nodes, from: lower, before: upper)
        var dead = past == nil ? nil : RangeScan(tombstones, from: lower, before: upper)
        var visitedCount = 0
        while true {
            try budget.spend(StateLimits.stepsPerEtcdKey)
            let node = living.current
            visitedCount += 1
            if visitedCount == StateLimits.keysBeforeCount, !endsEarly, let node {
                try foresee(from: node.body.key.bytes, before: upper, &budget)
            }
            let entry: EtcdKeyValue?
            if let past, let gone = dead?.current, node.map({ gone.body.sharedKey < $0.body.sharedKey }) ?? true {
                dead?.advance()
                entry = try rewind(nil, from: gone.lastEvent, to: past, &budget)
            } else {
                guard let node else { return true }
                living.advance()
                entry = try rewind(node.keyValue, from: node.lastEvent, to: past ?? .max, &budget)
            }
            let keyBytes = past == nil ? 0 : node?.keyCount ?? 0
            try budget.spendFromTurn(bytes: keyBytes + min(valueBytes, entry?.valueRange.count ?? 0))
            if let entry, !visit(entry) { return false }
        }
    }

    /// Ends the turn if it has no room for the keys that are left, so that a job does not repeat a whole turn's work.
    private func foresee(from lower: [UInt8], before upper: [UInt8], _ budget: inout StepBudget)
        throws(StepBudgetExceeded)
    {
        guard budget.turnStepsLeft < StepBudget.unlimited / 2 else { return }
        let tooMany = UInt64(budget.turnStepsLeft / StateLimits.stepsPerEtcdKey + 2)
        guard nodes.count(from: lower, before: upper, limit: tooMany) >= tooMany else { return }
        try budget.spendFromTurn(budget.turnStepsLeft + 1)
    }

    /// Returns the last keys of a range in order, and one more if there is one.
    private func last(_ limit: Int64, in range: EtcdRange, _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> [EtcdKeyValue]
    {
        var (found, bound, lower) = ([EtcdKeyValue](), range.upper, Key(range.lower))
        while found.count <= limit, let node = nodes.last(before: bound), node.body.sharedKey >= lower {
            try budget.spend(StateLimits.stepsPerNode + node.keyCount / StateLimits.comparedBytesPerStep)
            found.append(node.keyValue)
            bound = node.body.key.bytes
        }
        return found.reversed()
    }

    /// Undoes the events of a key that came after `past`, newest first.
    private func rewind(_ current: EtcdKeyValue?, from last: UInt64, to past: UInt64, _ budget: inout StepBudget)
        throws(StepBudgetExceeded) -> EtcdKeyValue?
    {
        if let current, current.modified <= past { return current }
        var (number, first) = (last, UInt64?.none)
        while history.events.contains(number), history.events.read(number, { $0.revision }) > past {
            try budget.spend(1)
            first = number
            number = history.events.read(number) { $0.previousOfKey }
        }
        return first.map { history.events[$0].replacedKeyValue } ?? current
    }

    /// A past count is the present one, corrected by the creations and deletions since, unless it is less work to look
    /// at each key.
    private func count(_ range: EtcdRange, at past: UInt64?, _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> UInt64
    {
        let (lower, upper) = (range.lower, range.upper)
        let keysPerStep = StateLimits.countedKeysPerStep
        let affordable = UInt64(max(min(budget.stepsLeft, budget.turnStepsLeft), 0) + 1) * keysPerStep
        var count = Int(nodes.count(from: lower, before: upper, limit: affordable))
        try budget.spend(count / Int(keysPerStep))
        guard let past else { return UInt64(count) }
        let since = history.firstNumber(after: past)..<history.next
        let keysMax = since.count / StateLimits.eventsWorthALookup
        if count < keysMax, count + Int(tombstones.count(from: lower, before: upper, limit: UInt64(keysMax))) < keysMax
        {
            count = 0
            _ = try forEach(in: range, at: past, &budget) { _ in
                count += 1
                return true
            }
            return UInt64(count)
        }
        try budget.spend(since.count)
        try budget.spendFromTurn(bytes: since.count * (lower.count + upper.count))
        let bounds = Key(lower)..<max(Key(lower), Key(upper))
        for number in since {
            count += history.events.read(number) { event in
                event.isCreation == event.isDeletion || !bounds.contains(event.body.sharedKey)
                    ? 0 : event.isCreation ? -1 : 1
            }
        }
        return UInt64(clamping: count)
    }
}

extension Body {
    /// The key without a copy of its bytes.
    var sharedKey: Key { Key(bytes, count: keyCount) }
}

extension EtcdRead {
    fileprivate var wantsLastKeys: Bool {
        limit > 0 && target == .key && order == .descending && !hasBounds && !isCountOnly && !range.isSingle
    }

    fileprivate func admits(_ entry: EtcdKeyValue) -> Bool {
        func isWithin(_ revision: UInt64, _ low: Int64, _ high: Int64) -> Bool {
            revision >= low && (high == 0 || revision <= high)
        }
        return isWithin(entry.modified, modifiedMin, modifiedMax) && isWithin(entry.created, createdMin, createdMax)
    }

    /// Ties stay in key order. Only the entries within the limit are sure to be the right ones.
    fileprivate func sorted(_ entries: [EtcdKeyValue], _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> [EtcdKeyValue]
    {
        func precedes(_ left: EtcdKeyValue, _ right: EtcdKeyValue) throws -> Bool {
            try budget.spendFromTurn(1)
            return switch target {
            case .key: left.stored < right.stored
            case .version: left.version < right.version
            case .create: left.created < right.created
            case .modify: left.modified < right.modified
            case .value: try left.hasValue(below: right, &budget)
            }
        }
        func isShownBefore(_ left: EtcdKeyValue, _ right: EtcdKeyValue) throws -> Bool {
            try order == .descending ? precedes(right, left) : precedes(left, right)
        }
        // A lock asks for only the oldest or the newest key, and one more tells that there are others.
        let sorted =
            limit == 1 && entries.count > 1
            ? try? entries.min(by: isShownBefore).map { [$0, $0] } : try? entries.sorted(by: isShownBefore)
        guard let sorted else { throw StepBudgetExceeded() }
        return sorted
    }
}

extension EtcdKeyValue {
    /// Pays for the bytes that the values have in common.
    fileprivate func hasValue(below other: EtcdKeyValue, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> Bool
    {
        let (own, others) = (valueRange, other.valueRange)
        let common = min(own.count, others.count)
        var (position, isBelow) = (0, own.count < others.count)
        while position < common {
            let left = ByteOrder.word(storage, from: own.lowerBound + position, count: own.lowerBound + common)
            let right = ByteOrder.word(
                other.storage, from: others.lowerBound + position, count: others.lowerBound + common)
            guard left == right else {
                isBelow = left < right
                break
            }
            position += 8
        }
        try budget.spend(position / StateLimits.comparedBytesPerStep)
        return isBelow
    }
}

extension EtcdComparison {
    fileprivate func holds(for entry: EtcdKeyValue) -> Bool {
        switch target {
        case .version: return relates(Int64(entry.version), number)
        case .create: return relates(Int64(entry.created), number)
        case .modify: return relates(Int64(entry.modified), number)
        case .lease: return relates(entry.lease, number)
        case .value:
            // One byte beyond the operand settles the order.
            let stored = Array(entry.value.prefix(value.count + 1))
            return relates(Int64(ByteOrder.compare(stored, stored.count, value, value.count)), 0)
        }
    }

    fileprivate func relates(_ left: Int64, _ right: Int64) -> Bool {
        switch relation {
        case .equal: left == right
        case .greater: left > right
        case .less: left < right
        case .notEqual: left != right
        }
    }
}
