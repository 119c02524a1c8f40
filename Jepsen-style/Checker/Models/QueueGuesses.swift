/// Checks a queue of unique values in which an empty result depends on what the unanswered dequeues removed. It tries
/// every assignment of values to those dequeues, provided there are few. Each guess is a fully answered history that
/// `QueuePatterns` can check.
struct QueueGuesses {
    static let guessesMax = 10_000

    private let history: QueueHistory
    /// Values that were enqueued but that no dequeue returned.
    private let open: [HistoryValue]

    /// Fails if there could be more than `guessesMax` assignments.
    init?(_ history: QueueHistory) {
        let dequeued = Set(history.dequeues.map(\.value))
        self.history = history
        open = history.enqueues.map(\.argument).filter { !dequeued.contains($0) }
        var guesses = 1
        for _ in history.unknown {
            guesses *= open.count + 1
            if guesses > Self.guessesMax { return nil }
        }
    }

    func verdict(limits: CheckLimits) -> Verdict {
        // Most violations do not depend on what the unanswered dequeues removed.
        if let found = QueuePatterns(history).violationOfValues() { return .violation(found) }
        switch isExplained(limits) {
        case true?: return .valid
        case false?:
            return .violation(
                HistoryViolation("A non-empty queue was reported as empty.", minimalCounterexample(limits)))
        case nil: return .unknown("out of time while enumerating the results of unanswered dequeues")
        }
    }

    /// Returns whether some guess makes the history valid, or `nil` on timeout.
    private func isExplained(_ limits: CheckLimits) -> Bool? {
        isExplained(history.unknown[...], open, history.answering([]), limits)
    }

    private func isExplained(
        _ lost: ArraySlice<RecordedOperation>, _ open: [HistoryValue], _ guess: QueueHistory, _ limits: CheckLimits
    ) -> Bool? {
        guard let dequeue = lost.first, !open.isEmpty else {
            // Each guess costs a pass over the whole history, so check the deadline first.
            return limits.isOutOfTime() ? nil : QueuePatterns(guess).violation() == nil
        }
        let rest = lost.dropFirst()
        guard let isExplainedWithout = isExplained(rest, open, guess, limits) else { return nil }
        if isExplainedWithout { return true }
        for index in open.indices {
            var others = open
            let value = others.remove(at: index)
            let next = guess.answering([(value, dequeue)])
            guard let isRight = isExplained(rest, others, next, limits) else { return nil }
            if isRight { return true }
        }
        return false
    }

    /// Shrinks the history in ways that preserve the order of the remaining values. All operations on a value are
    /// removed together, and removing an unanswered dequeue also removes every value that it may have taken.
    private func minimalCounterexample(_ limits: CheckLimits) -> [RecordedOperation] {
        var seen: Set<Int> = []
        let operations = (history.enqueues + history.unknown + history.dequeues.map(\.operation))
            .filter { seen.insert($0.invoked).inserted }.sorted { $0.invoked < $1.invoked }
        let shrinker = CounterexampleShrinker(dependencies: dependencies(operations)) { kept in
            guard let part = try? QueueHistory(kept.map { operations[$0] }), let guesses = QueueGuesses(part) else {
                return false
            }
            return QueuePatterns(part).violationOfValues() != nil || guesses.isExplained(limits) == false
        }
        let seed = operations.lastIndex { $0.function == "dequeue" && $0.outcome == .ok && $0.result == .null } ?? 0
        return shrinker.shrink(Array(operations.indices), seed: seed, limits: limits).map { operations[$0] }
    }

    private func dependencies(_ operations: [RecordedOperation]) -> [[Int]] {
        let lost = operations.indices.filter { operations[$0].isLostDequeue }
        // A drain covers many values, so they all depend on each other through the first drain.
        let drain = operations.firstIndex { $0.function == "drain" }
        var ofValue: [HistoryValue: [Int]] = [:]
        for (index, operation) in operations.enumerated() {
            if let value = operation.queued { ofValue[value, default: []].append(index) }
        }
        let open = Set(open)
        let all = Array(operations.indices)
        return operations.enumerated().map { index, operation in
            if operation.function == "enqueue", open.contains(operation.argument) { return lost }
            if index == drain { return all.filter { $0 != index } }
            guard let value = operation.queued else { return operation.function == "drain" ? [drain ?? index] : [] }
            return ((ofValue[value] ?? []) + [drain].compactMap { $0 }).filter { $0 != index }
        }
    }
}

extension RecordedOperation {
    fileprivate var isLostDequeue: Bool { function == "dequeue" && outcome == .unknown }

    /// The value that this operation enqueued or dequeued, if any.
    fileprivate var queued: HistoryValue? {
        switch function {
        case "enqueue": argument == .null ? nil : argument
        case "dequeue": result == .null ? nil : result
        default: nil
        }
    }
}
