import Synchronization

/// An item of a ``WorkQueue``, claimed by the current scope.
public final class WorkItem: Sendable {
    /// The item's id, which is the same in every attempt. Use it as an idempotency key for effects outside Concord.
    public let id: String
    /// The enqueued value.
    public let value: ConcordValue
    /// How many times the item has been taken, starting at 1. Use it to set aside an item that keeps failing.
    public let attempt: Int
    /// The lease behind the claim. No other worker has the item while this lease is valid.
    public let lease: ConcordLease
    private let queue: WorkQueue
    private let hasCompleted = Atomic(false)

    init(_ node: ConcordNode, attempt: Int, lease: ConcordLease, queue: WorkQueue) {
        self.id = node.name
        self.value = node.value ?? ""
        self.attempt = attempt
        self.lease = lease
        self.queue = queue
    }

    var isCompleted: Bool { hasCompleted.load(ordering: .acquiring) }

    /// Removes the item and applies `steps` in the same transaction, so that they take effect exactly once per item.
    /// - Parameter steps: at most 998.
    /// - Throws: `leaseExpired` if the claim is gone; `invalidArgument` if the item is already completed; or the same
    ///   errors as `ConcordClient.transaction`.
    public func complete(with steps: [TransactionStep] = []) async throws(ConcordError) {
        guard !isCompleted else { throw ConcordError(.invalidArgument, detail: "\(id) is already completed") }
        try lease.requireValid()
        let claim = "\(queue.claims)/\(id)"
        // The transaction deletes the claim, which is no loss.
        let holding = lease.kept.takeHolding()
        defer { if let holding, !isCompleted { lease.kept.hold(holding) } }
        let result = try await queue.client.transaction(
            if: [.lease(of: claim, .equal, lease.id)],
            then: steps + [.delete("\(queue.items)/\(id)", recursive: true), .delete(claim).sent(under: lease)])
        guard result.succeeded else {
            throw ConcordError(
                .leaseExpired, detail: "the claim on \(id) is gone; another worker may have it", path: claim)
        }
        hasCompleted.store(true, ordering: .releasing)
    }
}
