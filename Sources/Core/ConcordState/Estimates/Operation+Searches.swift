package import ConcordModel

// The commands that spend from `StateMachine.turnStepsLeft`. A search that has used it up fails as it would at its
// own limit, so a command ends soon and safely, but the state is then void.

extension Operation {
    /// Whether the operation reads an amount that only the state reveals. Such an entry is tried on a copy.
    package var searches: Bool {
        switch self {
        case .transaction(let transaction):
            return [transaction.success, transaction.failure].contains { steps in
                steps.contains { if case .list = $0 { true } else { false } }
            }
        case .consul(.transaction(let steps)): return steps.contains { $0.verb == .getTree }
        case .etcd(.transaction(let transaction)):
            var (lookupsCount, isOpenEnded) = (0, false)
            transaction.forEachComparison {
                lookupsCount += 1
                isOpenEnded = isOpenEnded || !$0.range.isSingle
            }
            transaction.forEachStep { step in
                guard case .read(let read) = step else { return }
                lookupsCount += 1
                isOpenEnded = isOpenEnded || !read.range.isSingle || read.revision > 0
            }
            return isOpenEnded || lookupsCount > StateLimits.unbudgetedLookupsMax
        default: return false
        }
    }
}

extension StateMachine {
    /// Keeps what a command has left of the turn. Outside a trial, the turn has no limit and is not counted.
    mutating func noteSpent(_ budget: StepBudget) {
        if turnStepsLeft != StepBudget.unlimited { turnStepsLeft = budget.turnStepsLeft }
    }
}
