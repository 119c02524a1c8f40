/// Finds the violation patterns of a queue in which each value is enqueued once.
struct QueuePatterns {
    /// A value's enqueue and, if known, its dequeue.
    private struct Item {
        var enqueue: RecordedOperation
        var dequeue: RecordedOperation?
        /// If set, an unanswered dequeue invoked before this position must have removed the value. `reason` is the
        /// operation that proves it.
        var deadline: Int?
        var reason: RecordedOperation?
    }

    private let history: QueueHistory
    private var items: [Item] = []
    private var places: [HistoryValue: Int] = [:]
    private var invalidDequeue: HistoryViolation?
    private let firstUnknown: Int

    init(_ history: QueueHistory) {
        self.history = history
        firstUnknown = history.firstUnknown
        for enqueue in history.enqueues {
            places[enqueue.argument] = items.count
            items.append(Item(enqueue: enqueue))
        }
        for dequeue in history.dequeues where dequeue.value != .null {
            let operation = dequeue.operation
            guard let place = places[dequeue.value] else {
                invalidDequeue =
                    invalidDequeue
                    ?? HistoryViolation("\(dequeue.value) was dequeued but never enqueued.", [operation])
                continue
            }
            let enqueue = items[place].enqueue
            if let other = items[place].dequeue {
                invalidDequeue =
                    invalidDequeue
                    ?? HistoryViolation("\(dequeue.value) was dequeued twice.", [enqueue, other, operation])
            } else if operation.returned < enqueue.invoked {
                invalidDequeue =
                    invalidDequeue
                    ?? HistoryViolation("\(dequeue.value) was dequeued before it was enqueued.", [operation, enqueue])
            }
            items[place].dequeue = operation
        }
    }

    /// Checks the deadline before each pattern, since each costs a pass over the whole history.
    func verdict(limits: CheckLimits) -> Verdict {
        for pattern in [{ invalidDequeue }, overtaking, notTaken, notEmpty] {
            if limits.isOutOfTime() { return .unknown("out of time") }
            if let found = pattern() { return .violation(found) }
        }
        return .valid
    }

    func violation() -> HistoryViolation? {
        violationOfValues() ?? notEmpty()
    }

    /// Checks every pattern except the one for dequeues that found the queue empty.
    func violationOfValues() -> HistoryViolation? {
        invalidDequeue ?? overtaking() ?? notTaken()
    }

    /// Finds a value that was enqueued before another but dequeued after it.
    private func overtaking() -> HistoryViolation? {
        let before = items.filter { $0.dequeue != nil && $0.enqueue.outcome == .ok }
            .sorted { $0.enqueue.returned < $1.enqueue.returned }
        var next = 0
        var latest: (item: Item, dequeue: RecordedOperation)?
        for item in items.sorted(by: { $0.enqueue.invoked < $1.enqueue.invoked }) {
            guard let dequeue = item.dequeue else { continue }
            while next < before.count, before[next].enqueue.returned < item.enqueue.invoked {
                if let other = before[next].dequeue, latest.map({ $0.dequeue.invoked < other.invoked }) ?? true {
                    latest = (before[next], other)
                }
                next += 1
            }
            guard let latest, dequeue.returned < latest.dequeue.invoked else { continue }
            return HistoryViolation(
                "\(latest.item.enqueue.argument) was enqueued before \(item.enqueue.argument), and dequeued after it.",
                [latest.item.enqueue, item.enqueue, dequeue, latest.dequeue])
        }
        return nil
    }

    /// Finds lost values: no dequeue returned them, although a later value was dequeued or a later drain emptied the
    /// queue. Each such value must be explained by a separate unanswered dequeue that began early enough.
    private func notTaken() -> HistoryViolation? {
        var missing: [Item] = []
        let drains = LaterDrains(history.dequeues.filter { $0.value == .null && $0.isOfDrain }.map(\.operation))
        let taken = items.filter { $0.dequeue != nil }.sorted { $0.enqueue.invoked > $1.enqueue.invoked }
        let waiting = items.filter { $0.dequeue == nil && $0.enqueue.outcome == .ok }
            .sorted { $0.enqueue.returned > $1.enqueue.returned }
        var next = 0
        var earliest: RecordedOperation?
        for var item in waiting {
            while next < taken.count, taken[next].enqueue.invoked > item.enqueue.returned {
                if let dequeue = taken[next].dequeue, earliest.map({ dequeue.returned < $0.returned }) ?? true {
                    earliest = dequeue
                }
                next += 1
            }
            let drain = drains.firstToReturn(begunAfter: item.enqueue.returned)
            guard let reason = [earliest, drain].compactMap({ $0 }).min(by: { $0.returned < $1.returned }) else {
                continue
            }
            item.deadline = reason.returned
            item.reason = reason
            missing.append(item)
        }
        missing.sort { ($0.deadline ?? 0) < ($1.deadline ?? 0) }
        let unknown = history.unknown.map(\.invoked).sorted()
        for (index, item) in missing.enumerated() {
            if index < unknown.count, unknown[index] < item.deadline ?? 0 { continue }
            return lost(missing[...index], unknown: unknown.count, last: item)
        }
        return nil
    }

    private func lost(_ missing: ArraySlice<Item>, unknown: Int, last: Item) -> HistoryViolation {
        let begun = history.unknown.filter { $0.invoked < last.deadline ?? 0 }
        var operations = begun
        var named = Set(begun.map(\.invoked))
        var taken: [Int: RecordedOperation] = [:]
        for item in items.reversed() {
            if let dequeue = item.dequeue { taken[dequeue.invoked] = item.enqueue }
        }
        for item in missing.suffix(begun.count + 1) {
            let later = item.reason.flatMap { taken[$0.invoked] }
            for operation in [item.enqueue, item.reason, later].compactMap({ $0 })
            where named.insert(operation.invoked).inserted { operations.append(operation) }
        }
        let what = last.reason?.function == "drain" ? "the queue was drained" : "a later one was dequeued"
        return HistoryViolation(
            "\(last.enqueue.argument) was enqueued and never dequeued, though \(what).",
            operations.sorted { $0.invoked < $1.invoked })
    }

    /// Finds an empty result although, throughout the operation, some value was certainly present (enqueued, with no
    /// dequeue of it begun). A drain finds the queue empty only after it has removed its values.
    private func notEmpty() -> HistoryViolation? {
        let empties = history.dequeues.filter { $0.value == .null }.map { ($0.operation, emptyFrom($0)) }
        guard !empties.isEmpty else { return nil }
        let surely = items.filter { $0.enqueue.outcome == .ok && $0.enqueue.returned < presentUntil($0) }
            .sorted { $0.enqueue.returned < $1.enqueue.returned }
        let stretches = stretches(of: surely)
        for (empty, from) in empties.sorted(by: { $0.1 < $1.1 }) {
            let begun = stretches.prefixCount { $0.start < from }
            guard begun > 0, stretches[begun - 1].end > empty.returned else { continue }
            let covering = chain(surely[stretches[begun - 1].items], from: from, to: empty.returned)
            let what = empty.function == "drain" ? "a drain found it empty" : "it was found empty"
            return HistoryViolation("The queue was not empty, but \(what).", evidence(covering, empty, from: from))
        }
        return nil
    }

    /// Returns the maximal intervals during which at least one of these items was present.
    private func stretches(of surely: [Item]) -> [Stretch] {
        var stretches: [Stretch] = []
        for (index, item) in surely.enumerated() {
            if let last = stretches.last, item.enqueue.returned <= last.end {
                stretches[stretches.count - 1].end = max(last.end, presentUntil(item))
                stretches[stretches.count - 1].items = last.items.lowerBound..<index + 1
            } else {
                stretches.append(
                    Stretch(start: item.enqueue.returned, end: presentUntil(item), items: index..<index + 1))
            }
        }
        return stretches
    }

    /// Selects the items of an interval that keep the queue non-empty until after `end`.
    private func chain(_ items: ArraySlice<Item>, from start: Int, to end: Int) -> [Item] {
        var chain: [Item] = []
        var until = -1
        for item in items {
            if item.enqueue.returned >= start, until > end { break }
            guard presentUntil(item) > until else { continue }
            chain.append(item)
            until = presentUntil(item)
        }
        return chain
    }

    /// Returns the earliest position at which the queue can have been found empty. For a drain, the enqueues of all its
    /// values must have begun by then.
    private func emptyFrom(_ dequeue: QueueHistory.Dequeue) -> Int {
        guard dequeue.isOfDrain, let taken = dequeue.operation.result.list else { return dequeue.operation.invoked }
        return taken.compactMap { places[$0].map { items[$0].enqueue.invoked } }
            .reduce(dequeue.operation.invoked, max)
    }

    /// Returns the position until which the item is certainly present. If no dequeue returned it, the first unanswered
    /// dequeue may have removed it.
    private func presentUntil(_ item: Item) -> Int {
        item.dequeue?.invoked ?? firstUnknown
    }

    private func evidence(_ covering: [Item], _ empty: RecordedOperation, from: Int) -> [RecordedOperation] {
        var needed = covering.filter { presentUntil($0) > from }.flatMap { [$0.enqueue, $0.dequeue].compactMap { $0 } }
        if empty.function == "drain" {
            needed += (empty.result.list ?? []).compactMap { places[$0].map { items[$0].enqueue } }
        }
        var evidence: [RecordedOperation] = []
        for operation in (needed + [empty]).sorted(by: { $0.invoked < $1.invoked })
        where evidence.last?.invoked != operation.invoked { evidence.append(operation) }
        return evidence
    }
}

/// An interval in which the queue was certainly not empty, with the index range of the items present.
private struct Stretch {
    var start: Int
    var end: Int
    var items: Range<Int>
}

/// Finds the first drain to return among those invoked after a given position.
private struct LaterDrains {
    /// Invocation positions in descending order. `earliest[i]` is the first to return among drains `0...i`.
    private var begun: [Int] = []
    private var earliest: [RecordedOperation] = []

    init(_ drains: [RecordedOperation]) {
        for drain in drains.sorted(by: { $0.invoked > $1.invoked }) {
            begun.append(drain.invoked)
            let later = earliest.last ?? drain
            earliest.append(drain.returned < later.returned ? drain : later)
        }
    }

    func firstToReturn(begunAfter position: Int) -> RecordedOperation? {
        let later = begun.prefixCount { $0 > position }
        return later > 0 ? earliest[later - 1] : nil
    }
}
