extension ConcordClient {
    /// Campaigns in an election and runs `body` while this process leads.
    ///
    /// If leadership is lost, `body` is cancelled before anyone else can lead. The process then campaigns again, and
    /// runs `body` anew when it wins. It does the same if `body` throws because its token is not accepted, or because of
    /// a proxy's error page. The call ends when `body` ends otherwise while still leading, or when the task is cancelled.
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
        try await campaign(election, candidate, ttl, stop: nil, isolation: isolation, body)
    }

    /// Campaigns as the method without `stop` does, until the stop is requested.
    ///
    /// A standby then leaves the election at once. A leader's `body` is not cancelled: it looks at `stop` itself, and
    /// returns when its work allows.
    /// - Returns: `nil` if the stop has come while this process was not leading.
    @discardableResult
    public func withLeadership<Result>(
        of election: String, as candidate: ConcordValue, ttl: Duration = .seconds(10), stop: ConcordStop,
        isolation: isolated (any Actor)? = #isolation, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result? {
        do {
            return try await campaign(election, candidate, ttl, stop: stop, isolation: isolation, body)
        } catch is StoppedStandby {
            try await finishStop()
            return nil
        }
    }

    private func campaign<Result>(
        _ election: String, _ candidate: ConcordValue, _ ttl: Duration, stop: ConcordStop?,
        isolation: isolated (any Actor)?, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result {
        _ = try RequestTarget("/v1/locks", path: election)
        // Wrong endpoints fail here, instead of looking like an outage for ever. The first campaign reuses the lease.
        try await standBy(until: stop) { [leases] () throws(ConcordError) in leases.giveBack(try await leases.take(ttl))
        }
        var hasLed = false
        while true {
            var term: ConcordLock?
            var hasFinished = false
            do {
                let won = try await standBy(until: stop) { [self] () throws(ConcordError) in
                    try await claim(election, candidate, ttl, wait: nil, triesOnce: false)
                }
                guard let won else { continue }
                return try await run(won, isolation: isolation) { lock in
                    term = lock
                    // The last leader may have resigned because of the same stop.
                    if stop?.isRequested == true { throw StoppedStandby() }
                    let result = try await body(lock)
                    hasFinished = !lock.lease.kept.isLost
                    return result
                }
            } catch let error as ConcordError {
                let isLoss = error.code == .leaseExpired && term?.lease.kept.isLost == true && !hasFinished
                // A write of the leader's can meet a refusal before the next renewal does.
                guard isLoss || (term == nil ? error.mayPassInCampaign(hasLed: hasLed) : error.isTurnedAway) else {
                    throw error
                }
                hasLed = hasLed || term != nil
                if error.isRefusal {
                    let member = executor.ring[executor.ring.first]
                    executor.events.retrying("the campaign for \(election)", at: member, after: error)
                }
                try LeaseScope.requireValid()
                try await standBy(until: stop) { [self] () throws(ConcordError) in try await backOff() }
            }
        }
    }

    /// - Throws: `StoppedStandby` if the stop has ended `wait`.
    private func standBy<Value: Sendable>(
        until stop: ConcordStop?, _ wait: @escaping @Sendable () async throws(ConcordError) -> Value
    ) async throws -> Value {
        do throws(ConcordError) {
            return try await ConcordStop.cancelling(at: stop, wait)
        } catch {
            if error.code == .cancelled, stop?.isRequested == true { throw StoppedStandby() }
            throw error
        }
    }
}

private struct StoppedStandby: Error {}

extension ConcordError {
    /// Whether a candidate that has had a lease tries again. Only a term shows that it has had the right to the lock.
    package func mayPassInCampaign(hasLed: Bool) -> Bool { isTransient || isRefusal && (hasLed || code != .forbidden) }

    /// Whether the token or a proxy has kept a request from being looked at. For a client that has just been granted a
    /// lease, that cannot be a mistake in its settings.
    package var isTurnedAway: Bool {
        code == .unauthenticated || code == .invalidReply && status != nil
            || code.rawValue.hasPrefix("http_") && ![400, 413, 414, 431].contains(status)
    }
}
