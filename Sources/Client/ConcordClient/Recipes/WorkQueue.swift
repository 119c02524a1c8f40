extension ConcordClient {
    /// Returns the work queue stored below `path`. The nodes are created with the first item.
    public func workQueue(at path: String) -> WorkQueue {
        WorkQueue(path: path, client: self)
    }
}

/// A durable queue that gives each item to one living worker at a time.
///
/// ```swift
/// let queue = concord.workQueue(at: "/queues/thumbnails")
/// try await queue.enqueue("17.png")
/// try await queue.withItem { item in try await images.resize(item.value) }
/// ```
///
/// An item stays in `items/ID` until it is completed. A worker hides it from others with the ephemeral node
/// `claims/ID`, so the item becomes available again if the worker dies. The cost of taking an item depends on the number
/// of items in progress, not on the length of the queue.
public struct WorkQueue: Sendable {
    /// The node dedicated to this queue.
    public let path: String
    let client: ConcordClient

    var items: String { path + "/items" }
    var claims: String { path + "/claims" }

    /// Appends an item.
    /// - Returns: the item's id.
    /// - Throws: the same errors as `ConcordClient.createSequential`.
    @discardableResult
    public func enqueue(_ value: ConcordValue) async throws(ConcordError) -> String {
        try await enqueue(contentsOf: [value])[0]
    }

    /// Appends up to 1,000 items atomically.
    /// - Returns: their ids, in order.
    /// - Throws: the same errors as `ConcordClient.transaction`.
    @discardableResult
    public func enqueue(contentsOf values: [ConcordValue]) async throws(ConcordError) -> [String] {
        guard !values.isEmpty else { return [] }
        let results = try await client.transaction(then: values.map(enqueuing)).results
        guard results.count == values.count else {
            throw ConcordError(.invalidReply, detail: "the reply lacks the ids of the items", outcomeUnknown: true)
        }
        return results.map { String(decoding: $0.path.utf8.dropFirst(items.utf8.count + 1), as: UTF8.self) }
    }

    /// Returns a step that appends an item as part of a transaction.
    public func enqueuing(_ value: ConcordValue) -> TransactionStep {
        .createSequential(in: items, prefix: "item-", value, parents: true)
    }

    /// Returns the number of items that are waiting or in progress.
    public func count() async throws(ConcordError) -> UInt64 {
        try await client.getIfPresent(items)?.node.childrenCount ?? 0
    }

    /// Takes the oldest available item and runs `body` with it. Workers that collide take one of the next few instead.
    ///
    /// The item is completed when `body` returns, and made available again when `body` throws. If the lease is lost,
    /// `body` is cancelled before another worker can take the item. The rules of `withLease` also apply.
    /// - Parameters:
    ///   - ttl: how long the item stays hidden after a crash. It does not limit how long `body` may run.
    ///   - wait: how long to wait for an item; `nil` waits indefinitely.
    /// - Returns: `nil` if no item became available within `wait`.
    /// - Throws: the same errors as `withLease`.
    @discardableResult
    public func withItem<Result>(
        ttl: Duration = .seconds(10), wait: Duration? = nil, isolation: isolated (any Actor)? = #isolation,
        _ body: (WorkItem) async throws -> sending Result
    ) async throws -> sending Result? {
        guard let item = try await take(ttl, until: wait.map { client.executor.environment.now() + $0 }) else {
            return nil
        }
        let scope = LeaseScope(lease: item.lease, lock: nil, endpoints: client.endpoints)
        return try await scope.run(isolation: isolation) {
            let result = try await body(item)
            if !item.isCompleted {
                // A cancelled body may have returned without finishing its work.
                if Task.isCancelled { throw ConcordError.taskCancelled }
                try await item.complete()
            }
            return result
        } finally: {
            // Revoking the lease deletes the claim, which puts an unfinished item back.
            await client.leases.release(item.lease.kept, reuses: item.isCompleted)
        }
    }

    private func take(_ ttl: Duration, until deadline: Duration?) async throws -> WorkItem? {
        guard deadline != nil else { return try await takeWhileAvailable(ttl, until: nil) }
        return try await client.retrying(until: deadline) { try await takeWhileAvailable(ttl, until: deadline) }
    }

    private func takeWhileAvailable(_ ttl: Duration, until deadline: Duration?) async throws -> WorkItem? {
        while true {
            let (claimed, revision) = try await client.oldestChildren(of: claims)
            let taken = Set(claimed.map(\.name))
            let oldest = try await client.oldestChildren(
                of: items, count: taken.count + ClientLimits.queueCandidatesCount)
            var candidates = oldest.nodes.map(\.name).filter { !taken.contains($0) }
            if candidates.isEmpty {
                guard try await client.waitForChange(of: path, .subtree, after: revision, until: deadline) else {
                    return nil
                }
            }
            var choice: UInt64 = 0
            while !candidates.isEmpty {
                let id = candidates.remove(at: Int(choice % UInt64(candidates.count)))
                if let item = try await claim(id, ttl) { return item }
                choice = client.executor.environment.random()
            }
        }
    }

    /// - Returns: `nil` if another worker was faster, or if the lease was lost.
    private func claim(_ id: String, _ ttl: Duration) async throws(ConcordError) -> WorkItem? {
        let kept = try await client.leases.take(ttl)
        let lease = ConcordLease(kept, client: client)
        // The version of this node counts the attempts, without rewriting the item's value.
        let attempts = "\(items)/\(id)/attempts"
        do throws(ConcordError) {
            let result = try await client.transaction(
                if: [.exists("\(items)/\(id)"), .absent("\(claims)/\(id)")],
                then: [
                    .claim("\(claims)/\(id)", under: lease), .put(attempts, ""), .get(attempts), .get("\(items)/\(id)"),
                ])
            guard result.succeeded else {
                client.leases.giveBack(kept)
                return nil
            }
            try lease.requireValid()
            let nodes = result.results.suffix(2).compactMap(\.node)
            guard nodes.count == 2 else { throw ConcordError(.timeout, detail: "the reply arrived without the item") }
            kept.hold(Holding(kind: .node, path: "\(claims)/\(id)", revision: result.revision))
            return WorkItem(nodes[1], attempt: Int(clamping: nodes[0].version), lease: lease, queue: self)
        } catch {
            client.leases.end(kept)
            guard error.code == .leaseExpired else { throw error }
            try LeaseScope.requireValid()
            return nil
        }
    }
}
