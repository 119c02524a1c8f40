/// The result of checking a history.
package enum Verdict: Equatable, Sendable {
    case valid
    case violation(HistoryViolation)
    /// The check was inconclusive for the given reason, such as a timeout. This never counts as a pass.
    case unknown(String)
}

/// A violated guarantee with a minimized counterexample.
package struct HistoryViolation: Equatable, Sendable {
    /// One human-readable sentence on what was expected and what was observed.
    package var explanation: String
    /// The counterexample, in invocation order. These operations are invalid on their own and, if the checker had time
    /// to minimize them, none can be removed.
    package var operations: [RecordedOperation]

    package init(_ explanation: String, _ operations: [RecordedOperation]) {
        self.explanation = explanation
        self.operations = operations
    }

    /// The first and the last event position of the counter-example.
    package var span: ClosedRange<Int>? {
        guard let first = operations.map(\.invoked).min() else { return nil }
        let last = operations.map { $0.returned == .max ? $0.invoked : $0.returned }.max() ?? first
        return first...max(first, last)
    }
}

/// The resource limits of a search.
package struct CheckLimits {
    /// The number of configurations that one search may visit.
    package var configurationsMax: Int
    /// The approximate memory limit for a search's visited configurations and pending candidates.
    package var bytesMax = 1 << 30
    /// Polled every few thousand configurations, or more often if they are expensive. Returning `true` ends the search
    /// with an unknown verdict. The checker has no clock of its own.
    package var isOutOfTime: () -> Bool

    package init(configurationsMax: Int = 20_000_000, isOutOfTime: @escaping () -> Bool = { false }) {
        self.configurationsMax = configurationsMax
        self.isOutOfTime = isOutOfTime
    }
}
