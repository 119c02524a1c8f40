/// A lock held by the current scope.
///
/// Its writes carry its fencing token from any task or thread, and throw `leaseExpired` once the scope has ended. Those
/// of the client carry it only within the scope's task and the tasks that this has started.
public struct ConcordLock: Sendable {
    /// The lock's path.
    public let path: String
    /// The fencing token to pass to the resource that the lock protects.
    public let token: FencingToken
    /// The lease that holds the lock. The lock is guaranteed to be held while this lease is valid.
    public let lease: ConcordLease

    /// Like `ConcordClient.put`, under this lock.
    @discardableResult
    public func put(
        _ path: String, _ value: ConcordValue?, if condition: Condition = .none, createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try await fencing { client throws(ConcordError) in
            try await client.put(path, value, if: condition, createsParents: createsParents)
        }
    }

    /// Like `ConcordClient.put` with a text, under this lock.
    @discardableResult
    public func put(
        _ path: String, _ text: String, if condition: Condition = .none, createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try await put(path, ConcordValue(text), if: condition, createsParents: createsParents)
    }

    /// Like `ConcordClient.delete`, under this lock.
    @discardableResult
    public func delete(
        _ path: String, if condition: Condition = .none, recursive: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try await fencing { client throws(ConcordError) in
            try await client.delete(path, if: condition, recursive: recursive)
        }
    }

    /// Like `ConcordClient.transaction`, under this lock.
    @discardableResult
    public func transaction(
        if tests: [TransactionTest] = [], then: [TransactionStep], else otherwise: [TransactionStep] = []
    ) async throws(ConcordError) -> TransactionResult {
        try await fencing { client throws(ConcordError) in
            try await client.transaction(if: tests, then: then, else: otherwise)
        }
    }
}
