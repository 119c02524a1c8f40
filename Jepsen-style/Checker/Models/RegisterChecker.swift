/// Checks registers one key at a time: a history is linearizable if and only if each object's history is (Herlihy and
/// Wing's locality).
enum RegisterChecker {
    static func check(
        _ operations: [RecordedOperation], model: Model, initial: HistoryValue, limits: CheckLimits
    ) -> Verdict {
        var parts: [RegisterHistory] = []
        do throws(InvalidOperation) {
            for part in Partition.byKey(operations) {
                parts.append(try RegisterHistory(part.operations, model: model, initial: initial))
            }
        } catch {
            return .unknown(error.message)
        }
        return check(parts, limits: limits)
    }

    /// Searches all keys with a small budget first, then the undecided ones with growing budgets. This keeps one
    /// expensive key from hiding an obvious violation on another.
    private static func check(_ parts: [RegisterHistory], limits: CheckLimits) -> Verdict {
        var open = parts
        var isFirst = true
        var configurationsMax = min(10_000, limits.configurationsMax)
        while true {
            var reason = ""
            var stillOpen: [RegisterHistory] = []
            for part in open {
                switch part.search(limits: limits.with(configurationsMax: configurationsMax)) {
                case .linearizable: continue
                case .contradiction(let stuck): return .violation(part.violation(at: stuck, limits: limits))
                case .unknown(let why):
                    if isFirst, let violation = part.impossibleAnswer(limits: limits) { return .violation(violation) }
                    if isFirst, let window = RegisterWindow.contradicting(in: part, limits: limits) {
                        return .violation(part.violation(in: window, limits: limits))
                    }
                    reason = why
                    stillOpen.append(part)
                }
            }
            if stillOpen.isEmpty { return .valid }
            if configurationsMax == limits.configurationsMax || limits.isOutOfTime() { return .unknown(reason) }
            open = stillOpen
            isFirst = false
            configurationsMax = min(configurationsMax * 8, limits.configurationsMax)
        }
    }
}

extension CheckLimits {
    func with(configurationsMax: Int) -> CheckLimits {
        var limits = self
        limits.configurationsMax = configurationsMax
        return limits
    }
}

extension RegisterHistory {
    /// Shrinks the contradiction at which the search stopped. If the result is still large, this tries a time window of
    /// the history and uses the smaller counterexample.
    func violation(at stuck: Int, limits: CheckLimits) -> HistoryViolation {
        let end = calls[stuck].returned
        let whole = RegisterWindow(self, from: -1, to: end)
        let kept = RegisterDependencies(whole).minimalCounterexample(stuck: stuck, limits: limits)
        guard kept.count > 8 else { return violation(of: kept, isWhole: true) }
        let shortest = RegisterWindow.shortest(of: self, to: end, limits: limits)
        let fewer = RegisterDependencies(shortest).minimalCounterexample(stuck: stuck, limits: limits)
        let isBetter = !shortest.isWhole && fewer.count < kept.count
        return violation(of: isBetter ? fewer : kept, isWhole: !isBetter)
    }

    func impossibleAnswer(limits: CheckLimits) -> HistoryViolation? {
        let whole = RegisterWindow(self, from: -1, to: .max - 1)
        return RegisterDependencies(whole).impossibleAnswer(limits: limits).map { violation(of: $0, isWhole: true) }
    }

    func violation(in window: RegisterWindow, limits: CheckLimits) -> HistoryViolation {
        violation(
            of: RegisterDependencies(window).minimalCounterexample(stuck: nil, limits: limits), isWhole: window.isWhole)
    }

    private func violation(of kept: [Int], isWhole: Bool) -> HistoryViolation {
        let operations = kept.map { self.operations[$0] }
        let beginning = isWhole ? "from the initial value \(initialValue)" : "from any starting value"
        if operations.allSatisfy(\.isOfMutex) {
            let held = isWhole ? "starts free" : "starts either free or held"
            return HistoryViolation("These operations are not linearizable if the mutex \(held).", operations)
        }
        let object = operations.first?.key.map { " on \($0)" } ?? ""
        var explanation =
            "These operations\(object) are not linearizable \(beginning)."
        let answers = operations.filter { ["read", "get", "r"].contains($0.function) && $0.outcome == .ok }
        if answers.count == 1, let answer = answers.first {
            explanation += " \(answer.result) was read, "
            let sources = operations.filter { $0 != answer && $0.couldSet(answer.result) }
            if sources.isEmpty, answer.result != initialValue {
                explanation += "which nobody had written."
            } else {
                explanation += "which was already overwritten or not yet written."
            }
        }
        return HistoryViolation(explanation, operations)
    }
}

extension RecordedOperation {
    fileprivate var isOfMutex: Bool { function == "acquire" || function == "release" }

    /// Whether this operation could have set the register to `value`.
    fileprivate func couldSet(_ value: HistoryValue) -> Bool {
        function == "append" || argument == value || argument.list?.last == value
    }
}
