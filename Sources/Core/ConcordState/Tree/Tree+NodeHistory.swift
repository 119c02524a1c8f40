import ConcordModel

extension StateMachine {
    /// Answers a query by time. Its page exists even for an unknown node, because it tells the revision.
    func changes(
        _ query: HistoryQuery, until wallMilliseconds: UInt64, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> QueryResult {
        guard let at = revision(atTime: wallMilliseconds) else {
            return .compacted(firstAvailable: Swift.min(historyFloor, revision))
        }
        var query = query
        query.at = at
        var page =
            try tree.changes(query, &budget)
            ?? HistoryPage(events: [], oldestRevision: Swift.max(historyFloor, Revision(1)), next: nil)
        page.revisionAtTime = query.at
        return .history(page)
    }

    /// Returns the revision that was current at a time, or `nil` if the history begins later.
    func revision(atTime wallMilliseconds: UInt64) -> Revision? {
        let history = tree.history
        // The members' clocks differ a little, so this finds one of the revisions within that difference.
        var (low, high) = (history.events.first, history.events.next)
        while low < high {
            let middle = low + (high - low) / 2
            let isLater = history.events.read(middle) { $0.wallMilliseconds > wallMilliseconds }
            if isLater { high = middle } else { low = middle + 1 }
        }
        guard low > history.events.first || history.floor <= 1 else { return nil }
        return low == history.events.next ? revision : Revision(history.events.read(low) { $0.revision } - 1)
    }
}

extension Tree {
    /// Returns one page of a node's changes, or `nil` if the node neither exists nor appears in the history.
    func changes(_ query: HistoryQuery, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> HistoryPage? {
        let key = query.key.bytes
        guard var number = nodes.record(key)?.lastEvent ?? tombstones.record(key)?.lastEvent else { return nil }
        if let at = query.at?.rawValue { number = try lastEvent(of: key, at: at, newest: number, &budget) }
        var page = HistoryPage(events: [], oldestRevision: Revision(Swift.max(history.floor, 1)), next: nil)
        var bytes = 0
        while history.events.contains(number) {
            var event = history.events[number]
            // A ZooKeeper multi may change a node several times in one revision, which no cursor could split.
            let isSameRevision = page.events.last?.revision.rawValue == event.revision
            guard isSameRevision || page.events.count < query.limit && bytes < query.bytesMax else {
                page.next = Revision(event.revision)
                break
            }
            try budget.spend(StateLimits.stepsPerNode)
            try budget.spendFromTurn(bytes: key.count)
            if !query.withValues { event.after = event.after.map { Body(key: key, value: nil, lease: $0.lease) } }
            var shown = self.event(event)
            if ConsulSpace(of: key) == .key {
                shown.value = shown.value.map { Array($0.dropFirst(Body.consulHeaderBytes)) }
            }
            if Key.isFlat(key) { shown.key = Key(KeyPrefix.name(of: query.key)) }
            page.events.append(shown)
            bytes += key.count + (event.after?.valueCount ?? 0)
            number = event.previousOfKey
        }
        return page
    }

    /// Returns the numbers of some keys' events among `numbers`, oldest first, by following the links of each key back from
    /// its newest event.
    /// - Parameter range: further keys.
    /// - Returns: `nil` if a scan is the better way, because there are few numbers, many keys or many such events.
    func eventNumbers(of key: [UInt8]?, and range: (lower: [UInt8], upper: [UInt8])?, in numbers: Range<UInt64>)
        -> [UInt64]?
    {
        guard numbers.count > (range == nil ? StateLimits.eventsWorthALookup : StateLimits.eventsWorthARange) else {
            return nil
        }
        var found: [UInt64] = []
        var stepsLeft =
            range == nil ? StateMachine.scannedEventsMax : min(numbers.count / 2, StateMachine.scannedEventsMax)
        func follow(_ newest: UInt64) -> Bool {
            var number = newest
            while stepsLeft > 0 {
                stepsLeft -= 1
                guard number >= numbers.lowerBound, history.events.contains(number) else { return true }
                if number < numbers.upperBound { found.append(number) }
                number = history.events.read(number) { $0.previousOfKey }
            }
            return false
        }
        if let key, !follow(nodes.record(key)?.lastEvent ?? tombstones.record(key)?.lastEvent ?? 0) { return nil }
        if let (lower, upper) = range {
            var living = RangeScan(nodes, from: lower, before: upper)
            var dead = RangeScan(tombstones, from: lower, before: upper)
            while let newest = living.next()?.lastEvent ?? dead.next()?.lastEvent {
                guard follow(newest) else { return nil }
            }
        }
        return found.sorted()
    }

    /// Returns the number of a key's last event at or before `revision`.
    private func lastEvent(of key: [UInt8], at revision: UInt64, newest: UInt64, _ budget: inout StepBudget)
        throws(StepBudgetExceeded) -> UInt64
    {
        // A cursor names a revision that changed the key, so later pages are found without walking the earlier ones.
        var number = history.firstNumber(after: revision) - 1
        while history.events.contains(number), history.events.read(number, { $0.revision }) == revision {
            try budget.spend(1)
            let body = history.events[number].body
            if body.keyCount == key.count, body.bytes.starts(with: key) { return number }
            number -= 1
        }
        number = newest
        while history.events.contains(number), history.events.read(number, { $0.revision }) > revision {
            try budget.spend(1)
            number = history.events.read(number) { $0.previousOfKey }
        }
        return number
    }
}
