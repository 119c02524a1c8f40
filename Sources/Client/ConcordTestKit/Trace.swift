public import Foundation

/// Something that happened in a run: a request, an answer, a fault, an election or a note of the test.
public struct TraceEvent: Hashable, Sendable, CustomStringConvertible {
    /// The virtual time since the cluster was created.
    public let time: Duration
    /// The name of the member or process, or `test`.
    public let host: String
    /// What happened. The wording may change between versions.
    public let text: String

    /// One line, such as `1.250300 member-2: is killed`.
    public var description: String {
        let (seconds, fraction) = time.virtualMicroseconds.quotientAndRemainder(dividingBy: 1_000_000)
        return "\(seconds).\(String(1_000_000 + fraction).dropFirst()) \(host): \(text)"
    }
}

/// The body of ``VirtualCluster/run(seed:members:timeLimit:_:)`` did not end within its limit of virtual time.
public struct TimeLimitExceeded: Error, CustomStringConvertible {
    /// The seed that repeats the run.
    public let seed: UInt64
    /// The events up to the limit.
    public let trace: [TraceEvent]

    /// The likely causes and the last events.
    public var description: String {
        """
        the run with seed \(seed) reached its time limit: its tasks are deadlocked, need more time, or wait for \
        something outside virtual time, such as Task.sleep, the main actor or I/O. The last events were:
        \(trace.suffix(20).map(\.description).joined(separator: "\n"))
        """
    }
}

extension TimeLimitExceeded: LocalizedError {
    /// The same text as `description`.
    public var errorDescription: String? { description }
}
