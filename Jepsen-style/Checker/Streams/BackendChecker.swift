/// Checks that lists follow the health of backends that the members probe. docs/reference/histories.md lists the
/// functions.
package enum BackendChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            var backends: [HistoryValue: Backend] = [:]
            for operation in operations where operation.outcome == .ok {
                if operation.function == "backend-state" {
                    try backends[operation.requireKey(), default: Backend()].change(operation)
                } else if operation.function == "backend-lookup" {
                    if let found = try backends[operation.requireKey(), default: Backend()].look(operation) {
                        return found
                    }
                }
            }
            return nil
        }
    }
}

/// One backend. It starts neither healthy nor listed, and its operations do not overlap.
private struct Backend {
    private var isHealthy = false
    private var isListed = false
    /// The changes of health that the list has not been seen to follow. Each explains one change of the list.
    private var unfollowedCount = 0
    private var lastChange: [RecordedOperation] = []
    private var lastLookup: [RecordedOperation] = []
    private var boundNanoseconds: Int64 = 0
    /// The first lookup of the current calm period since the last change of health.
    private var firstCalm: RecordedOperation?

    mutating func change(_ operation: RecordedOperation) throws(MalformedHistory) {
        guard isHealthy != (operation.argument["state"] == .text("healthy")) else { return }
        let bound = try operation.requireInteger("bound_ms", operation.argument["bound_ms"])
        boundNanoseconds = Int64(Int32(clamping: bound)) * 1_000_000
        isHealthy.toggle()
        unfollowedCount += 1
        lastChange = [operation]
        firstCalm = nil
    }

    mutating func look(_ lookup: RecordedOperation) throws(MalformedHistory) -> HistoryViolation? {
        guard case .bool(let isFound) = lookup.result["listed"], let began = lookup.invokedTime else {
            throw MalformedHistory("backend-lookup at \(lookup.invoked) has no time or no \"listed\"")
        }
        let subject = "the \(isHealthy ? "healthy" : "unhealthy") backend \(try lookup.requireKey().label)"
        let state = isFound ? "listed" : "unlisted"
        if isFound != isListed {
            guard unfollowedCount > 0 else {
                return .of("\(subject) became \(state) without a change of health", lastChange + lastLookup + [lookup])
            }
            unfollowedCount -= 1
            isListed = isFound
        }
        lastLookup = [lookup]
        if firstCalm?.result["calm"] != lookup.result["calm"] {
            firstCalm = lookup.result["calm"] == nil ? nil : lookup
        }
        guard isListed != isHealthy, let firstCalm, let since = firstCalm.returnedTime,
            Double(began) - Double(since) > Double(boundNanoseconds)
        else { return nil }
        return .of(
            "\(subject) was still \(state) after \(boundNanoseconds / 1_000_000) ms without a fault or an election",
            lastChange + [firstCalm, lookup])
    }
}
