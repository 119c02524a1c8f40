import ConcordBytes
import ConcordChecker
import ConcordModel
import ConcordReplica

// Records a completed operation in the history, the session and the observed settings.

extension SimulatedClient {
    /// Completes the pending operation.
    mutating func end(
        _ pending: PendingOperation, _ completion: Completion, now: UInt64, _ all: inout ClientObservations,
        _ random: inout SeededRandom
    ) {
        self.pending = nil
        let isUnknown: Bool
        switch completion {
        case .givenUp:
            isUnknown = pending.mayHaveHappened
            if isUnknown {
                all.unknownOutcomes += 1
                changeProcess()
            }
            if isUnknown, canPostpone(pending), random.chance(percent: 50) {
                postponed = pending
                return
            }
        case .answered, .checked, .nothing: isUnknown = false
        case .tryAgain, .nextPage, .problem: return
        }
        let returned = all.nextPosition()
        if case .client(let call) = pending.retry {
            switch completion {
            case .answered, .checked: session?.end(call, answered: true)
            case .nothing, .givenUp, .tryAgain, .nextPage, .problem: session?.end(call, answered: false)
            }
        }
        guard case .history = pending.purpose else { return }
        if case .write(.changeSettings(let values)) = pending.action, !isUnknown {
            var returnedOrNothing: Int? = returned
            if case .checked = completion {} else { returnedOrNothing = nil }
            all.settings.end(values, begunAt: pending.invoked, returned: returnedOrNothing)
        }
        record(pending, completion, isUnknown: isUnknown, returned: returned, now: now, &all)
    }

    /// Whether the operation can be postponed and retried later with the same idempotency key.
    private func canPostpone(_ pending: PendingOperation) -> Bool {
        guard postponed == nil, case .history = pending.purpose, case .key = pending.retry else { return false }
        return true
    }

    /// Records a postponed operation that was never retried, with an unknown outcome.
    mutating func giveUpPostponed(_ all: inout ClientObservations) {
        guard let pending = postponed else { return }
        postponed = nil
        record(pending, .givenUp, isUnknown: true, returned: .max, now: pending.invokedAt, &all)
    }

    // MARK: The history

    /// Derived reads and local reads get their own history process IDs, far above the clients' IDs.
    private static let shownProcess = 1_000_000
    private static let localProcess = 2_000_000

    private func record(
        _ pending: PendingOperation, _ completion: Completion, isUnknown: Bool, returned: Int, now: UInt64,
        _ all: inout ClientObservations
    ) {
        guard let recorded = pending.recorded else { return }
        let outcome: RecordedOperation.Outcome
        var result = HistoryValue.null
        var revision: Revision?
        var shown: Shown?
        switch completion {
        case .answered(let value, let servedAt, let node):
            outcome = .ok
            (result, revision, shown) = (value, servedAt, node)
        case .nothing: outcome = .fail
        case .givenUp:
            guard pending.isWrite else { return }
            outcome = isUnknown ? .unknown : .fail
        case .checked, .tryAgain, .nextPage, .problem: return
        }
        var operation = RecordedOperation(
            process: .int(Int64(pending.process)), function: recorded.function, key: .text(recorded.key.text),
            argument: recorded.argument, result: result, outcome: outcome, invoked: pending.invoked,
            returned: isUnknown ? .max : returned, invokedTime: Int64(pending.invokedAt) * 1000,
            returnedTime: isUnknown ? nil : Int64(now) * 1000, revision: revision.map { Int64($0.rawValue) })
        if pending.consistency == .local {
            operation.invoked = all.position(behind: pending.since)
            operation.process = .int(Int64(SimulatedClient.localProcess + all.operations.count))
        }
        all.record(operation)
        guard let shown, let revision else { return }
        operation.process = .int(Int64(SimulatedClient.shownProcess + all.operations.count))
        operation.function = "get"
        operation.key = .text(shown.key.text)
        operation.argument = HistoryTerm.map([(HistoryTerm.at, shown.at?.history)])
        operation.result = shown.node?.history(withValue: shown.withValue) ?? HistoryTerm.refused("not_found")
        operation.invoked = all.position(behind: pending.since)
        operation.returned = all.position(behind: returned)
        operation.revision = Int64(revision.rawValue)
        all.record(operation)
    }

    /// Whether the cluster knows the session that the call belongs to.
    func isKnown(_ pending: PendingOperation) -> Bool {
        guard case .client(let call) = pending.retry, let session else { return false }
        return session.isKnown && session.id == call.client
    }
}

extension SimulatedClient.PendingOperation {
    var isWrite: Bool {
        if case .write = action { return true }
        return false
    }
}
