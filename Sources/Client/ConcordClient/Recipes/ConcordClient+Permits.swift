import ConcordAPI

extension ConcordClient {
    /// Acquires a permit of a FIFO counting semaphore and runs `body`. `body` is cancelled before its permit can
    /// expire, and at the next renewal if somebody deletes its node.
    ///
    /// If callers disagree on `limit`, as during a rolling update, that of each holder holds for as long as it has its
    /// permit. The rules of `withLease` also apply.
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

    /// Joins the queue with an ephemeral sequential node and waits until its place is within its own limit, and within
    /// those of the nodes before it. Each node has its limit as its value.
    private func waitForPermit(
        _ semaphore: String, _ limit: Int, _ lease: ConcordLease, until deadline: Duration?
    ) async throws -> ConcordLease {
        let place = try await lease.join(semaphore, prefix: LeaseStatusDocument.permitPrefix, ConcordValue("\(limit)"))
        while true {
            let holders = try await retrying(until: deadline) {
                try await oldestChildren(of: semaphore, count: limit, values: true)
            }
            // The deadline only limits waiting: a free permit is taken even if joining the queue used up the time.
            let position = holders.nodes.firstIndex { $0.createRevision == place.createRevision }
            let limits = holders.nodes.prefix(position ?? 0).compactMap { node in
                node.value.flatMap { Int(String(decoding: $0.bytes, as: UTF8.self)) }
            }
            if let position, limits.allSatisfy({ position < $0 }) {
                lease.depend(on: place)
                return lease
            }
            guard position != nil || holders.nodes.count == limit else { throw ConcordError.placeDeleted(place) }
            guard try await waitForChange(of: semaphore, .children, after: holders.revision, until: deadline) else {
                throw ConcordError(.lockTimeout, detail: "no permit of \(semaphore) was free in time", path: semaphore)
            }
        }
    }

    package static var secondClaimPause: Duration { ClientLimits.secondClaimPause }
    package static var refusedClaimMax: Duration { ClientLimits.refusedClaimMax }

    /// Whether a semaphore at the path of the lease's lock, or a lock at that of its permit, was claimed before it.
    package func isSecond(_ lease: ConcordLease) async throws(ConcordError) -> Bool {
        let request = TransportRequest(method: "GET", target: "/v1/leases/\(lease.id)")
        while true {
            do {
                let call = RequestExecutor.Call(request: request, isWrite: false, lease: lease.kept)
                return try await executor.run(call).decode(LeaseStatusDocument.self).second == true
            } catch {
                guard error.isOutage, !lease.kept.isLost else { throw error }
                try await backOff()
            }
        }
    }
}
