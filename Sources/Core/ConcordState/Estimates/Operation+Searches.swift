package import ConcordModel

// The commands that spend from `StateMachine.turnStepsLeft`. A search that has used it up fails as it would at its
// own limit, so a command ends soon and safely, but the state is then void.

extension StateMachine {
    /// Returns the steps of one pass over the ranges that an operation searches, up to `limit`. This stands in for what
    /// such writes really take until the first of them has been applied.
    package func guessedSteps(of operation: Operation, limit: Int) -> Int {
        var keysLeft = limit / StateLimits.stepsPerNode
        func pass(_ range: (lower: [UInt8], upper: [UInt8]), keysMax: Int = .max) {
            let most = min(keysLeft, keysMax)
            guard most > 0 else { return }
            keysLeft -= min(most, Int(tree.nodes.count(from: range.lower, before: range.upper, limit: UInt64(most))))
        }
        switch operation {
        case .transaction(let transaction):
            for case .list(let listing) in transaction.success + transaction.failure {
                pass(Tree.range(below: listing.key), keysMax: listing.limit)
            }
        case .consul(.transaction(let steps)):
            for step in steps where step.verb == .getTree {
                pass(ConsulSubject.range(startingWith: ConsulSpace.key.stored(step.key)))
            }
        case .etcd(.transaction(let transaction)):
            transaction.forEachComparison { if !$0.range.isSingle { pass(($0.range.lower, $0.range.upper)) } }
            transaction.forEachStep { step in
                guard case .read(let read) = step else { return }
                if read.revision > 0 { keysLeft -= min(keysLeft, Int(tree.history.events.count)) }
                if !read.range.isSingle { pass((read.range.lower, read.range.upper)) }
            }
        default: break
        }
        return limit - keysLeft * StateLimits.stepsPerNode
    }

    /// Keeps what a command has left of the turn. Outside a trial, the turn has no limit and is not counted.
    mutating func noteSpent(_ budget: StepBudget) {
        if turnStepsLeft != StepBudget.unlimited { turnStepsLeft = budget.turnStepsLeft }
    }
}
