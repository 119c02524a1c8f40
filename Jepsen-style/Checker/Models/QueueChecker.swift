/// Checks a linearizable FIFO queue. A dequeue that returns null found the queue empty. A drain dequeues the values it
/// returns and then finds the queue empty, so a value that was acknowledged before the drain and never dequeued is
/// lost.
///
/// If each value is enqueued once, every violation matches one of four patterns or their empty-queue variants, which
/// takes O(n log n) to check (Henzinger, Sezgin and Vafeiadis, "Aspect-oriented linearizability proofs"; Lee and
/// Mathur, arXiv 2410.04581). If the results of unanswered dequeues matter, they are enumerated as long as there are
/// few. All other histories go to the linearizability search.
enum QueueChecker {
    static func check(
        _ operations: [RecordedOperation], limits: CheckLimits
    ) throws(InvalidOperation) -> Verdict {
        let history = try QueueHistory(operations)
        if let violation = history.outOfOrderDrain { return .violation(violation) }
        if history.isUnambiguous {
            return QueuePatterns(history).verdict(limits: limits)
        }
        if history.isUnique, let guesses = QueueGuesses(history) {
            return guesses.verdict(limits: limits)
        }
        return QueueSearch(history).verdict(limits: limits)
    }
}

/// The operations on a queue, with each drain split into dequeues.
struct QueueHistory {
    struct Dequeue {
        /// Null if the dequeue found the queue empty.
        var value: HistoryValue
        var operation: RecordedOperation
        var isOfDrain: Bool
    }

    private(set) var enqueues: [RecordedOperation] = []
    /// Dequeues with a known result.
    private(set) var dequeues: [Dequeue] = []
    /// Unanswered dequeues. Each may have removed any one value.
    private(set) var unknown: [RecordedOperation] = []
    private(set) var outOfOrderDrain: HistoryViolation?

    init(_ operations: [RecordedOperation]) throws(InvalidOperation) {
        for operation in operations where operation.outcome != .fail {
            let isKnown = operation.outcome == .ok
            switch operation.function {
            case "enqueue":
                guard operation.argument != .null else {
                    throw InvalidOperation(operation, "null cannot be enqueued, because it denotes an empty queue")
                }
                enqueues.append(operation)
            case "dequeue" where isKnown:
                dequeues.append(Dequeue(value: operation.result, operation: operation, isOfDrain: false))
            case "dequeue": unknown.append(operation)
            case "drain" where isKnown:
                guard let values = operation.result.list ?? (operation.result == .null ? [] : nil) else {
                    throw InvalidOperation(operation, "a drain must return a list")
                }
                for value in values {
                    dequeues.append(Dequeue(value: value, operation: operation, isOfDrain: true))
                }
                dequeues.append(Dequeue(value: .null, operation: operation, isOfDrain: true))
            case "drain": throw InvalidOperation(operation, "a drain of unknown outcome cannot be checked")
            default: throw InvalidOperation(operation, "the model queue supports only enqueue, dequeue and drain")
            }
        }
        findOutOfOrderDrain()
    }

    /// Whether each value is enqueued only once.
    var isUnique: Bool {
        var seen: Set<HistoryValue> = []
        return enqueues.allSatisfy { seen.insert($0.argument).inserted }
    }

    /// The position at which the first unanswered dequeue was invoked.
    var firstUnknown: Int { unknown.map(\.invoked).min() ?? .max }

    /// Whether the patterns are sufficient: values are unique, and no empty result depends on which values the
    /// unanswered dequeues removed.
    var isUnambiguous: Bool {
        guard isUnique else { return false }
        let lost = firstUnknown
        let empties = dequeues.filter { $0.value == .null && $0.operation.returned > lost }
        return empties.allSatisfy(\.isOfDrain) && !haveArrivals(during: empties.map(\.operation))
    }

    /// Whether a value was acknowledged during a drain and no known dequeue of it had begun when the drain ended. If
    /// there is no such value, all unclaimed values must be gone by the end of the drain, in any order.
    private func haveArrivals(during drains: [RecordedOperation]) -> Bool {
        guard !drains.isEmpty else { return false }
        var taken: [HistoryValue: Int] = [:]
        for dequeue in dequeues { taken[dequeue.value] = min(taken[dequeue.value] ?? .max, dequeue.operation.invoked) }
        let arrivals = enqueues.sorted { $0.returned < $1.returned }
        var next = 0
        // Values whose dequeue had not begun when the previous drain ended. A removed entry is never needed again.
        var there: [(since: Int, until: Int)] = []
        for drain in drains.sorted(by: { $0.returned < $1.returned }) {
            while next < arrivals.count, arrivals[next].returned < drain.returned {
                there.append((arrivals[next].returned, taken[arrivals[next].argument] ?? .max))
                next += 1
            }
            while let latest = there.last, latest.until < drain.returned { there.removeLast() }
            if let latest = there.last, drain.invoked < latest.since { return true }
        }
        return false
    }

    /// Returns the history as if the given unanswered dequeues had returned these values and the rest had no effect.
    func answering(_ answers: [(value: HistoryValue, operation: RecordedOperation)]) -> QueueHistory {
        var answered = self
        answered.unknown = []
        answered.dequeues += answers.map { Dequeue(value: $0.value, operation: $0.operation, isOfDrain: false) }
        return answered
    }

    /// Checks the order of values within each drain. Real time cannot order them, since they share one operation.
    private mutating func findOutOfOrderDrain() {
        var enqueued: [HistoryValue: [RecordedOperation]] = [:]
        for enqueue in enqueues { enqueued[enqueue.argument, default: []].append(enqueue) }
        var latest: RecordedOperation?
        var drain = -1
        for dequeue in dequeues where dequeue.isOfDrain {
            if dequeue.operation.invoked != drain { latest = nil }
            drain = dequeue.operation.invoked
            guard let sources = enqueued[dequeue.value], sources.count == 1, let source = sources.first else {
                continue
            }
            if outOfOrderDrain == nil, let latest, source.returned < latest.invoked {
                outOfOrderDrain = HistoryViolation(
                    "\(source.argument) was enqueued before \(latest.argument), and drained after it.",
                    [source, latest, dequeue.operation])
            }
            if latest.map({ $0.invoked < source.invoked }) ?? true { latest = source }
        }
    }
}

/// The linearizability search for queue histories that the patterns cannot decide, such as those with duplicates.
struct QueueSearch {
    private struct Queue: SequentialObject {
        enum Action: Hashable {
            case enqueue(HistoryValue)
            case dequeue(HistoryValue)
            case dequeueAny
            case findEmpty
            /// One step of a drain, which removes its values in order and finally finds the queue empty.
            case drain(HistoryValue, drain: Int, step: Int)
        }

        struct State: Hashable {
            var values: [HistoryValue] = []
            /// The number of steps that each drain has completed.
            var steps: [Int]
        }

        func step(_ state: State, _ action: Action) -> State? {
            var next = state
            switch action {
            case .enqueue(let value): next.values.append(value)
            case .dequeue(let value):
                guard state.values.first == value else { return nil }
                next.values.removeFirst()
            case .dequeueAny:
                guard !state.values.isEmpty else { return nil }
                next.values.removeFirst()
            case .findEmpty: return state.values.isEmpty ? state : nil
            case .drain(.null, let drain, let step):
                return state.values.isEmpty && state.steps[drain] == step ? state : nil
            case .drain(let value, let drain, let step):
                guard state.values.first == value, state.steps[drain] == step else { return nil }
                next.values.removeFirst()
                next.steps[drain] += 1
            }
            return next
        }

        func isRead(_ action: Action) -> Bool {
            switch action {
            case .findEmpty, .drain(.null, _, _): true
            case .enqueue, .dequeue, .dequeueAny, .drain: false
            }
        }

        func approximateBytes(of state: State) -> Int {
            state.values.count * MemoryLayout<HistoryValue>.stride + state.steps.count * MemoryLayout<Int>.stride
        }
    }

    private var calls: [LinearizabilitySearch<Queue>.Call] = []
    private var operations: [RecordedOperation] = []
    private var drainCount = 0

    init(_ history: QueueHistory) {
        for enqueue in history.enqueues { add(.enqueue(enqueue.argument), enqueue) }
        for dequeue in history.dequeues {
            if dequeue.isOfDrain {
                add(.drain(dequeue.value, drain: drainCount, step: 0), dequeue.operation)
                if dequeue.value == .null { drainCount += 1 }
            } else {
                add(dequeue.value == .null ? .findEmpty : .dequeue(dequeue.value), dequeue.operation)
            }
        }
        for dequeue in history.unknown { add(.dequeueAny, dequeue) }
    }

    private mutating func add(_ action: Queue.Action, _ operation: RecordedOperation) {
        let returned = operation.outcome == .ok ? operation.returned : .max
        calls.append(.init(action, invoked: operation.invoked, returned: returned))
        operations.append(operation)
    }

    func verdict(limits: CheckLimits) -> Verdict {
        switch search(calls, limits) {
        case .linearizable: return .valid
        case .unknown(let reason): return .unknown(reason)
        case .contradiction(let stuck):
            // A drain consists of several calls but is reported once.
            var seen: Set<Int> = []
            let kept = minimalCounterexample(stuck: stuck, limits: limits).map { operations[$0] }
                .filter { seen.insert($0.invoked).inserted }
            return .violation(
                HistoryViolation(
                    "These operations on an initially empty queue are not linearizable.",
                    kept.sorted { $0.invoked < $1.invoked }))
        }
    }

    /// Numbers the steps of each drain among `calls`, then runs the search.
    private func search(
        _ calls: [LinearizabilitySearch<Queue>.Call], _ limits: CheckLimits
    ) -> LinearizabilitySearch<Queue>.Outcome {
        var steps = Array(repeating: 0, count: drainCount)
        let counted = calls.map { call in
            guard case .drain(let value, let drain, _) = call.action else { return call }
            var counted = call
            counted.action = .drain(value, drain: drain, step: steps[drain])
            steps[drain] += 1
            return counted
        }
        let start = Queue.State(steps: Array(repeating: 0, count: drainCount))
        return LinearizabilitySearch(Queue(), initial: start, calls: counted, limits: limits).run()
    }

    /// Shrinks by removing all operations on a value together, which preserves the order of the other values.
    private func minimalCounterexample(stuck: Int, limits: CheckLimits) -> [Int] {
        let end = calls[stuck].returned
        let parts = calls.indices.filter { calls[$0].invoked < end }
        // The operations on a value depend on each other in a ring, so removing one removes them all.
        var dependencies = Array(repeating: [Int](), count: calls.count)
        var first: [HistoryValue: Int] = [:]
        var last: [HistoryValue: Int] = [:]
        for part in parts {
            guard let value = value(of: part) else { continue }
            if let before = last[value] { dependencies[part] = [before] } else { first[value] = part }
            last[value] = part
        }
        for (value, part) in first { dependencies[part].append(last[value] ?? part) }
        let shrinker = CounterexampleShrinker(dependencies: dependencies) { kept in
            let seen = kept.map { calls[$0].seen(at: end) }
            if case .contradiction = search(seen, limits.with(configurationsMax: 100_000)) { return true }
            return false
        }
        return shrinker.shrink(parts, seed: stuck, limits: limits)
    }

    private func value(of call: Int) -> HistoryValue? {
        switch calls[call].action {
        case .enqueue(let value), .dequeue(let value): value
        case .drain(let value, _, _): value == .null ? nil : value
        case .dequeueAny, .findEmpty: nil
        }
    }
}
