package import ConcordModel

// Applies a `PlainPut` without making a `Command` of it. This is `apply` with the steps left out that such a command
// skips. Only success is handled here: after `nil` or false, the caller applies the command as usual.

extension StateMachine {
    /// - Returns: what `apply` would, if the write is new and succeeds.
    package mutating func apply(_ put: PlainPut, in payload: [UInt8]) -> Outcome? {
        let operation = put.operation(in: payload)
        guard let done = write(put, operation) else { return nil }
        let (key, written) = (operation.joined, revision)
        removeEmptiedContainers(wallMilliseconds: put.wallMilliseconds)
        let result = OperationResult(status: done.status, key: key, node: done.node?.node(key: key, withValue: false))
        return Outcome(revision: written, verdict: .applied([result]))
    }

    /// The same for a write that no request on this member waits for.
    package mutating func applyUnanswered(_ put: PlainPut, in payload: [UInt8]) -> Bool {
        guard write(put, put.operation(in: payload)) != nil else { return false }
        removeEmptiedContainers(wallMilliseconds: put.wallMilliseconds)
        return true
    }

    @inline(__always) private mutating func write(_ put: PlainPut, _ operation: PutOperation) -> NodeWriteResult? {
        guard !isAccessEnabled, guards.records.count == 0, put.featureLevel <= featureLevel,
            case .fresh = idempotency.origins.lookUp(put.origin)
        else { return nil }
        let change = change(.client, wallMilliseconds: put.wallMilliseconds)
        guard let done = try? tree.put(operation, settings, change) else { return nil }
        revision = Revision(change.revision)
        let stored = StoredOutcome(
            revision: change.revision, verdict: .applied(done.status), number: nil, setting: nil, wasReplay: false)
        idempotency.origins.store(stored, for: put.origin, clock: clock)
        enforceRetention(added: 1)
        return done
    }
}
