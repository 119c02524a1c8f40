extension ConcordClient {
    /// Campaigns in an election and runs `body` while this process leads.
    ///
    /// If leadership is lost, `body` is cancelled before anyone else can lead. The process then campaigns again, and
    /// runs `body` anew when it wins. The call ends when `body` ends while still leading, or when the task is cancelled.
    ///
    /// ```swift
    /// try await concord.withLeadership(of: "/elections/scheduler", as: "10.0.0.7:80") { term in
    ///     while true { try await scheduler.runDueJobs(fence: term.token) }
    /// }
    /// ```
    ///
    /// An election is a lock, so the rules of `withLock` apply, and ``holders(of:)`` follows the leader.
    /// - Parameter candidate: published to observers while this process leads, for example its address.
    /// - Throws: any error thrown by `body` while it leads; a common error if the cluster is unavailable at the start.
    ///   Later outages are waited out. `leaseExpired` if `body` returned without having been cancelled, but the lock
    ///   turns out to have been taken away.
    @discardableResult
    public func withLeadership<Result>(
        of election: String, as candidate: ConcordValue, ttl: Duration = .seconds(10),
        isolation: isolated (any Actor)? = #isolation, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result {
        _ = try RequestTarget("/v1/locks", path: election)
        // Wrong endpoints fail here, instead of looking like an outage for ever. The first campaign reuses the lease.
        leases.giveBack(try await leases.take(ttl))
        var hasLed = false
        while true {
            var term: ConcordLock?
            var hasFinished = false
            do {
                return try await withLock(election, value: candidate, ttl: ttl, isolation: isolation) { lock in
                    term = lock
                    let result = try await body(lock)
                    hasFinished = !lock.lease.kept.isLost
                    return result
                }
            } catch let error as ConcordError {
                let isLoss = error.code == .leaseExpired && term?.lease.kept.isLost == true && !hasFinished
                guard isLoss || term == nil && error.mayPassInCampaign(hasLed: hasLed) else { throw error }
                hasLed = hasLed || isLoss
                if error.isRefusal {
                    let member = executor.ring[executor.ring.first]
                    executor.events.retrying("the campaign for \(election)", at: member, after: error)
                }
                try LeaseScope.requireValid()
                try await backOff()
            }
        }
    }
}

extension ConcordError {
    /// Whether a candidate that has had a lease tries again. Only a term shows that it has had the right to the lock.
    package func mayPassInCampaign(hasLed: Bool) -> Bool { isTransient || isRefusal && (hasLed || code != .forbidden) }
}
