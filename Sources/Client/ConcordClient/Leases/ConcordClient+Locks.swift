import ConcordAPI

extension ConcordClient {
    /// Runs `body` under its own lease. If renewals fail, `body` is cancelled while a fifth of the TTL still remains.
    ///
    /// `body` runs on the caller's actor, but its result must not be isolated to that actor; return a copy. Tasks
    /// started by `body` inherit the lease, and their calls fail once the scope has ended. `Task.detached` does not
    /// inherit it.
    /// - Parameter ttl: from 1 s to 24 hours. It bounds the outage that the lease can survive, and determines how long
    ///   the lease's nodes and locks remain after a crash.
    /// - Throws: any error thrown by `body`; `leaseExpired` if the lease was lost, regardless of how `body` ended (see
    ///   `bodyOutcome`); or a common error.
    @discardableResult
    public func withLease<Result>(
        ttl: Duration = .seconds(10), isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordLease) async throws -> sending Result
    ) async throws -> sending Result {
        let kept = try await leases.take(ttl)
        let lease = ConcordLease(kept, client: self)
        let scope = LeaseScope(lease: lease, lock: nil, endpoints: endpoints)
        return try await scope.run(isolation: isolation) {
            try await body(lease)
        } finally: {
            await leases.endAndWait(kept)
        }
    }

    /// Acquires the lock in FIFO order, runs `body`, and releases the lock. If renewals fail, `body` is cancelled
    /// before the lock can pass to another client.
    ///
    /// Writes made by `body` carry the lock's fencing token automatically. The rules of `withLease` also apply.
    /// - Parameters:
    ///   - value: published to other clients through `holders(of:)`, for example the holder's address.
    ///   - wait: how long to wait for the lock; `nil` waits indefinitely.
    /// - Throws: `lockTimeout`; `invalidArgument` if the current task already holds the lock; or the same errors as
    ///   `withLease`.
    @discardableResult
    public func withLock<Result>(
        _ path: String, value: ConcordValue? = nil, ttl: Duration = .seconds(10), wait: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result {
        let deadline = wait.map { executor.environment.now() + $0 }
        guard let lock = try await claim(path, value, ttl, until: deadline, triesOnce: false) else {
            throw ConcordError(.lockTimeout, detail: "\(path) was not free in time", path: path)
        }
        return try await run(lock, isolation: isolation, body)
    }

    /// Like `withLock`, but does not wait.
    /// - Returns: `nil`, without running `body`, if the lock is already held.
    /// - Throws: the same errors as `withLock`, except `lockTimeout`.
    public func tryLock<Result>(
        _ path: String, value: ConcordValue? = nil, ttl: Duration = .seconds(10),
        isolation: isolated (any Actor)? = #isolation, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result? {
        guard let lock = try await claim(path, value, ttl, until: nil, triesOnce: true) else { return nil }
        return try await run(lock, isolation: isolation, body)
    }

    private func run<Result>(
        _ lock: ConcordLock, isolation: isolated (any Actor)?, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result {
        let scope = LeaseScope(lease: lock.lease, lock: lock, endpoints: endpoints)
        return try await scope.run(isolation: isolation) {
            try await body(lock)
        } finally: {
            await release(lock)
        }
    }

    // MARK: Claim and release

    /// Acquires the lock under its own lease. If the lease is lost while waiting, rejoins the queue with a new one.
    private func claim(
        _ path: String, _ value: ConcordValue?, _ ttl: Duration, until deadline: Duration?, triesOnce: Bool
    ) async throws(ConcordError) -> ConcordLock? {
        _ = try RequestTarget("/v1/locks", path: path)
        guard !LeaseScope.locks(in: endpoints).contains(where: { $0.path == path }) else {
            throw ConcordError(
                .invalidArgument, detail: "this task already holds the lock \(path) and would deadlock",
                path: path)
        }
        let now = executor.environment.now
        var earlyLosses = 0
        while true {
            try LeaseScope.requireValid()
            let lease = try await leases.take(ttl, within: deadline.map { max(.seconds(1), $0 - now()) })
            let begun = now()
            let claim = LockClaim(
                executor: executor, path: path, value: value, lease: lease, deadline: deadline, triesOnce: triesOnce)
            do throws(ConcordError) {
                let token = try await claim.run()
                // An enclosing scope may have ended during the wait.
                try LeaseScope.requireValid()
                guard let token else {
                    leases.giveBack(lease)
                    return nil
                }
                return ConcordLock(path: path, token: token, lease: ConcordLease(lease, client: self))
            } catch {
                if error.code == .lockTimeout { leases.giveBack(lease) } else { leases.end(lease) }
                guard error.code == .leaseExpired else { throw error }
                if now() - begun < ttl / 2 { earlyLosses += 1 }
                guard earlyLosses < ClientLimits.leaseRenewalsMax, deadline.map({ now() < $0 }) ?? true else {
                    throw error
                }
            }
        }
    }

    /// Releases the lock. If the outcome is unclear, revokes the lease instead of reusing it, which also frees the
    /// lock.
    private func release(_ lock: ConcordLock) async {
        let lease = lock.lease.kept
        // The lease is already lost, so do not make the caller wait for the revocation.
        guard !lease.isLost else { return leases.end(lease) }
        guard lease.isReusable, await hasReleased(lock) else { return await leases.endAndWait(lease) }
        leases.giveBack(lease)
    }

    /// Tries once to release the lock, in a detached task so that cancelling the caller cannot leave the lock held.
    private func hasReleased(_ lock: ConcordLock) async -> Bool {
        guard var target = try? RequestTarget("/v1/locks", path: lock.path) else { return false }
        target.add("lease", lock.lease.id)
        target.add("token", "\(lock.token.rawValue)")
        let request = TransportRequest(method: "DELETE", target: target.text)
        let executor = executor
        return await Task.detached {
            let endpoint = executor.ring.endpoints[executor.ring.first]
            return (try? await executor.runOnce(request, at: endpoint)) != nil
        }.value
    }
}
