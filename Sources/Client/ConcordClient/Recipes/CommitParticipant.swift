/// A resource that takes part in two-phase commit, such as a database with prepared transactions.
///
/// `commit` and `abort` can be repeated, so they must be idempotent. `abort` can also arrive without a `prepare`, or
/// overtake the `prepare` of a coordinator that was paused: a participant must then refuse that `prepare`. All three
/// methods should end promptly when their task is cancelled.
public protocol CommitParticipant: Sendable {
    /// Makes the change durable but not yet visible.
    /// - Returns: `true` to promise that `commit` will succeed. Returning `false` or throwing aborts the transaction.
    func prepare(_ id: String, _ payload: ConcordValue) async throws -> Bool
    /// Applies the prepared change.
    func commit(_ id: String) async throws
    /// Discards the change, if it was prepared.
    func abort(_ id: String) async throws
}

/// The result of a two-phase commit.
public struct CommitOutcome: Sendable {
    /// The fate of a transaction, which never changes once it is recorded.
    public enum Decision: String, Hashable, Sendable, Codable {
        /// All participants prepared, and all will commit.
        case committed
        /// No participant commits.
        case aborted
    }

    /// The transaction's id.
    public let id: String
    /// The recorded decision.
    public let decision: Decision
    /// Why the transaction was aborted; `nil` if it was committed.
    public let reason: String?
    /// The participants that have not acknowledged the decision, with their errors. Recovery sends it to them again.
    public let unacknowledged: [String: any Error]
}
