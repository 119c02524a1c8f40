import ConcordModel

// Applies transactions. See docs/internals/decisions/0032-a-transaction-commits-its-net-effect.md.

extension StateMachine {
    /// Runs one branch of a transaction. A refusal leaves the state exactly as it was.
    /// - Parameter command: the enclosing command, whose own fencing tokens are known to be current.
    mutating func perform(_ transaction: Transaction, of command: Command) -> Outcome {
        let aclCheck = aclCheck(for: command)
        do throws(RefusalError) {
            if let aclCheck { for comparison in transaction.comparisons { try aclCheck.check(comparison, in: tree) } }
        } catch {
            return outcome(error, of: command.operation)
        }
        let succeeded = transaction.comparisons.allSatisfy(holds)
        let steps = succeeded ? transaction.success : transaction.failure
        let first = succeeded ? 0 : transaction.success.count
        // The copy is O(1), and the writes below duplicate only the pages that they touch.
        let (original, originalRevision) = (tree, revision)
        let own = OperationResult(status: succeeded ? .comparisonsHeld : .comparisonFailed, key: .root, node: nil)
        var results = [OperationResult](repeating: own, count: 1 + steps.count)
        var current = 0
        do throws(RefusalError) {
            var (budget, hasWritten) = (StepBudget(), false)
            for case (let index, .write(let operation, let tokens)) in steps.enumerated() {
                (current, hasWritten) = (index, true)
                try checkTokens(tokens, ofStep: operation, of: command, &budget)
                try aclCheck?.check(step: operation, in: tree, original: original, settings)
                results[1 + index] = try write(operation, wallMilliseconds: command.wallMilliseconds, &budget)
                guard tree.history.next - original.history.next <= settings[.nodesChangedMax] else {
                    throw RefusalError(.limitExceeded, number: settings[.nodesChangedMax], setting: .nodesChangedMax)
                }
            }
            if hasWritten {
                try tree.coalesceChanges(
                    since: original, settings, change(.client, wallMilliseconds: command.wallMilliseconds))
                revision = revision.next
            }
            var reader = TransactionReader(
                tree: tree, revision: revision.rawValue, isPast: false, turnSteps: turnStepsLeft)
            defer { noteSpent(reader.budget) }
            for (index, step) in steps.enumerated() {
                current = index
                if let result = try reader.read(step) { results[1 + index] = result }
                results[1 + index].step = UInt16(first + index)
            }
            return Outcome(revision: revision, verdict: .applied(results))
        } catch {
            (tree, revision) = (original, originalRevision)
            return outcome(error, of: command.operation, step: UInt16(first + current))
        }
    }

    private mutating func checkTokens(
        _ tokens: [LockToken], ofStep operation: Operation, of command: Command, _ budget: inout StepBudget
    ) throws(RefusalError) {
        guard guards.records.count > 0 || hasHeldKeys || !tokens.isEmpty else { return }
        try budget.charge(StateLimits.stepsPerNode * (command.tokens.count + tokens.count))
        if case .delete(let delete) = operation, delete.recursive {
            let (lower, upper) = Tree.range(below: delete.key)
            try budget.charge(StateLimits.stepsPerNode * Int(guards.records.count(from: lower, before: upper)))
        }
        try checkTokens(Command(operation: operation, tokens: command.tokens + tokens))
    }

    private mutating func write(_ operation: Operation, wallMilliseconds: UInt64, _ budget: inout StepBudget)
        throws(RefusalError) -> OperationResult
    {
        let context = change(.client, wallMilliseconds: wallMilliseconds)
        let done: NodeWriteResult
        switch operation {
        case .put(let put): done = try tree.put(put, settings, context)
        case .increment(let increment): done = try tree.increment(increment, settings, context)
        case .delete(let delete): done = try tree.delete(delete, settings, context)
        case .createSequential(let create):
            let last = tree.sequence(of: create.parent)
            done = try tree.createSequential(create, settings, context)
            // Each name that was already taken cost a lookup.
            try budget.charge(StateLimits.stepsPerNode * Int(tree.sequence(of: create.parent) - last))
        default: throw RefusalError(.invalidRequest)
        }
        let key = operation.namedKey(status: done.status, number: done.number)
        return OperationResult(status: done.status, key: key, node: nil, number: done.number)
    }

    // MARK: Comparisons

    private func holds(_ comparison: Transaction.Comparison) -> Bool {
        let (key, relation) = (comparison.key.bytes, comparison.relation)
        let node = comparison.isAboutLock ? nil : tree.currentVersion(key, key.count)
        switch comparison.operand {
        case .exists(let exists): return relation.holds(node == nil ? 0 : 1, exists ? 1 : 0)
        case .value(let value): return relation.holds(node?.body.valueSlice, value?[...])
        case .version(let number): return relation.holds(node?.version ?? 0, number)
        case .revision(let number): return relation.holds(node?.modifyRevision ?? 0, number)
        case .createRevision(let number): return relation.holds(node?.createRevision ?? 0, number)
        case .lease(let lease): return relation.holds(node?.body.lease?.rawValue ?? 0, lease?.rawValue ?? 0)
        case .childrenCount(let number): return relation.holds(node?.children.childrenCount ?? 0, number)
        case .held(let isHeld): return relation.holds(locks.locks.find(key) == nil ? 0 : 1, isHeld ? 1 : 0)
        case .token(let token): return relation.holds(locks.locks.record(key)?.token ?? 0, token)
        }
    }
}

extension Transaction.Relation {
    fileprivate func holds(_ actual: UInt64, _ operand: UInt64) -> Bool {
        switch self {
        case .equal: actual == operand
        case .notEqual: actual != operand
        case .less: actual < operand
        case .greater: actual > operand
        }
    }

    fileprivate func holds(_ actual: ArraySlice<UInt8>?, _ operand: ArraySlice<UInt8>?) -> Bool {
        if self == .equal || self == .notEqual { return (actual == operand) == (self == .equal) }
        guard let actual, let operand else { return false }
        return self == .less ? actual.lexicographicallyPrecedes(operand) : operand.lexicographicallyPrecedes(actual)
    }
}

extension StepBudget {
    /// Spends steps on behalf of a command, which is refused when they run out.
    mutating func charge(_ steps: Int) throws(RefusalError) {
        do { try spend(steps) } catch { throw RefusalError(.tooMuchWork) }
    }
}
