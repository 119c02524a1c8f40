import Synchronization

/// Counts the requests that each member has failed, during each fault and between them. A refusal by the state or by a
/// quota is no failure.
package final class FailureTally: Sendable {
    package struct Count: Equatable, Sendable {
        package var requests = 0
        package var failures = 0
    }

    private struct Place: Hashable {
        let fault: Int?
        let member: Int
    }

    private let state = Mutex<(fault: Int?, counts: [Place: Count])>((nil, [:]))

    package init() {}

    /// The number of the fault from which the cluster has not recovered yet.
    package var fault: Int? {
        get { state.withLock { $0.fault } }
        set { state.withLock { $0.fault = newValue } }
    }

    /// - Parameter sentDuring: the value of `fault` when the request was sent.
    package func count(member: Int, sentDuring: Int?, hasFailed: Bool) {
        state.withLock { state in
            let place = Place(fault: sentDuring ?? state.fault, member: member)
            state.counts[place, default: Count()].requests += 1
            if hasFailed { state.counts[place, default: Count()].failures += 1 }
        }
    }

    /// Returns the member's count during a fault, if it has failed clearly more often than between the faults.
    package func harm(to member: Int, by fault: Int) -> Count? {
        let counts = state.withLock { $0.counts }
        let calm = counts[Place(fault: nil, member: member)] ?? Count()
        let during = counts[Place(fault: fault, member: member)] ?? Count()
        guard during.failures > 1, calm.requests > 0 else { return nil }
        guard calm.failures > 0 else { return during }
        // The two shares must differ by four standard errors. Rare failures scatter more than that, hence the one less.
        let share = Double(during.failures + calm.failures) / Double(during.requests + calm.requests)
        let error = (share * (1 - share) * (1 / Double(during.requests) + 1 / Double(calm.requests))).squareRoot()
        let excess =
            Double(during.failures - 1) / Double(during.requests) - Double(calm.failures) / Double(calm.requests)
        return excess > 4 * error ? during : nil
    }
}
