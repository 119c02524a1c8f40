// Checks the `tree` model with both the revision replay and the linearizability search.

extension Checker {
    /// Longer histories skip the linearizability search. Its cost is superlinear, and a successful replay already
    /// proves linearizability.
    package static let treeSearchOperationsMax = 10_000
    /// The search budget per operation. A valid history needs little more than one configuration per operation. The
    /// budget only runs out when many outcomes are unknown, and then a larger one rarely helps.
    static let treeConfigurationsForEachOperation = 10

    /// Checks a tree history by replaying it in revision order and, up to `treeSearchOperationsMax` operations, by a
    /// linearizability search that ignores revisions. A violation found by either counts. If the search gives up, the
    /// replay decides.
    /// - Parameters:
    ///   - initial: `{"revision": n}` for a tree that was empty at revision n; null for n = 0.
    ///   - committed: the changes that a log holds, with their revisions, to tell which operations of unknown outcome
    ///     happened.
    package static func checkTree(
        _ operations: [RecordedOperation], initial: HistoryValue = .null, limits: CheckLimits = CheckLimits(),
        committed: [CommittedOperation] = []
    ) -> Verdict {
        let base = initial["revision"]?.int ?? 0
        guard 0...(1 << 53) ~= base else { return .unknown("the initial revision \(base) is out of range") }
        let history: TreeHistory
        do {
            history = try TreeHistory(operations, base: base)
        } catch {
            return .unknown(error.message)
        }
        let replayed = history.replay(limits, committed)
        guard history.actions.count <= treeSearchOperationsMax else { return replayed }
        switch (replayed, history.search(limits)) {
        case (.violation(let violation), .linearizable):
            return .violation(
                HistoryViolation(
                    violation.explanation + "; the results are linearizable, so the revisions are wrong",
                    violation.operations))
        case (.violation, _): return replayed
        case (.valid, .contradiction(let operations)):
            return .violation(
                HistoryViolation("the replay by revision passed, but the search found no linearization", operations))
        case (.unknown, .contradiction(let operations)):
            return .violation(HistoryViolation("no order of these operations explains their answers", operations))
        case (.valid, .linearizable), (.valid, .unknown): return .valid
        case (.unknown, .linearizable) where !history.hasRevisions: return .valid
        case (.unknown, .linearizable), (.unknown, .unknown): return replayed
        }
    }
}

/// A parsed tree history.
struct TreeHistory {
    let operations: [RecordedOperation]
    /// Excludes failed operations and unanswered reads.
    var actions: [TreeAction] = []
    var positions: [Int] = []
    let base: Int64

    /// - Throws: if an operation does not fit the tree model.
    init(_ operations: [RecordedOperation], base: Int64) throws(InvalidOperation) {
        self.operations = operations
        self.base = base
        actions.reserveCapacity(operations.count)
        positions.reserveCapacity(operations.count)
        for (position, operation) in operations.enumerated() where operation.outcome != .fail {
            let action: TreeAction
            do {
                action = try TreeAction(operation)
            } catch {
                throw InvalidOperation(operation, error.reason)
            }
            guard action.isWrite || action.answer != nil else { continue }
            actions.append(action)
            positions.append(position)
        }
    }

    var hasRevisions: Bool {
        positions.contains { operations[$0].revision != nil }
    }

    func replay(_ limits: CheckLimits, _ committed: [CommittedOperation]) -> Verdict {
        var steps: [ReplayStep<TreeAction>] = []
        steps.reserveCapacity(actions.count)
        for (index, action) in actions.enumerated() {
            let operation = operations[positions[index]]
            guard let kind = kind(of: action, operation) else {
                return .unknown("\(operation.summary) (event \(operation.invoked)) was answered without a revision")
            }
            if let violation = checkReadRevision(action, operation) { return .violation(violation) }
            steps.append(ReplayStep(position: positions[index], action: action, kind: kind))
        }
        let replay = RevisionReplay(
            object: ReplayTree(), operations: operations, steps: steps, base: base, limits: limits,
            committed: committed)
        return replay.check()
    }

    private func kind(of action: TreeAction, _ operation: RecordedOperation) -> ReplayStep<TreeAction>.Kind? {
        guard action.answer != nil else { return .unknownChange }
        guard let revision = operation.revision else { return nil }
        if action.hasChanged { return .change }
        guard let at = action.at else { return .read(at: revision) }
        if case .refused(.futureRevision) = action.answer { return .seen }
        if case .refused(.compacted) = action.answer { return .seen }
        return at < base ? .seen : .read(at: at)
    }

    /// Checks that `future_revision` is returned if and only if the read asks for a future revision.
    private func checkReadRevision(_ action: TreeAction, _ operation: RecordedOperation) -> HistoryViolation? {
        guard action.answer != nil, let revision = operation.revision else { return nil }
        var isRefused = false
        if case .refused(.futureRevision) = action.answer { isRefused = true }
        let isFuture = (action.at ?? .min) > revision
        if isFuture == isRefused { return nil }
        return HistoryViolation(
            isFuture
                ? "\(operation.summary) was answered as of revision \(action.at ?? 0), which is beyond \(revision)"
                : "\(operation.summary) was wrongly refused with future_revision at revision \(revision)",
            [operation])
    }
}
