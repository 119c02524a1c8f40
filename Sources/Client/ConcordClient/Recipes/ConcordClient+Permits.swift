extension ConcordClient {
    /// Acquires a permit of a FIFO counting semaphore and runs `body`. `body` is cancelled before its permit can
    /// expire, and at the next renewal if somebody deletes its node.
    ///
    /// Each caller applies its own `limit`. If callers disagree, as during a rolling update, the highest limit bounds
    /// the number of holders. The rules of `withLease` also apply.
    /// - Parameters:
    ///   - semaphore: the path of a node dedicated to this semaphore. It is created if missing, and never deleted.
    ///   - limit: the number of permits, from 1 to 1,000.
    ///   - wait: how long to wait for a permit; `nil` waits indefinitely.
    /// - Throws: `lockTimeout`, or the same errors as `withLease`.
    @discardableResult
    public func withPermit<Result>(
        _ semaphore: String, limit: Int, ttl: Duration = .seconds(10), wait: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation, _ body: (ConcordLease) async throws -> sending Result
    ) async throws -> sending Result {
        guard (1...ClientLimits.permitsMax).contains(limit) else {
            throw ConcordError(.invalidArgument, detail: "a semaphore must have 1 to 1,000 permits", path: semaphore)
        }
        return try await withTurn(
            ttl: ttl, wait: wait, isolation: isolation,
            waiting: { try await waitForPermit(semaphore, limit, $0, until: $1) }, body)
    }

    /// Joins the queue with an ephemeral sequential node and waits until that node is among the `limit` oldest.
    private func waitForPermit(
        _ semaphore: String, _ limit: Int, _ lease: ConcordLease, until deadline: Duration?
    ) async throws -> ConcordLease {
        let place = try await lease.join(semaphore, prefix: "permit-")
        while true {
            let holders = try await retrying(until: deadline) { try await oldestChildren(of: semaphore, count: limit) }
            // The deadline only limits waiting: a free permit is taken even if joining the queue used up the time.
            if holders.nodes.contains(where: { $0.createRevision == place.createRevision }) {
                lease.depend(on: place)
                return lease
            }
            guard holders.nodes.count == limit else { throw ConcordError.placeDeleted(place) }
            guard try await waitForChange(of: semaphore, .children, after: holders.revision, until: deadline) else {
                throw ConcordError(.lockTimeout, detail: "no permit of \(semaphore) was free in time", path: semaphore)
            }
        }
    }
}
