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
        try await withLease(ttl: ttl, until: nil, isolation: isolation, body)
    }

    /// - Parameter deadline: until when to wait for a cluster that is unavailable.
    func withLease<Result>(
        ttl: Duration, until deadline: Duration?, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordLease) async throws -> sending Result
    ) async throws -> sending Result {
        let kept = try await leases.take(ttl, until: deadline)
        let lease = ConcordLease(kept, client: self)
        let scope = LeaseScope(lease: lease, lock: nil, endpoints: endpoints)
        return try await scope.run(isolation: isolation) {
            try await body(lease)
        } finally: {
            await leases.release(kept, reuses: false)
        }
    }

    /// Acquires the lock in FIFO order, runs `body`, and releases the lock. If renewals fail, `body` is cancelled
    /// before the lock can pass to another client. If somebody else releases the lock, `body` is cancelled at the next
    /// renewal, within a third of the TTL.
    ///
    /// Writes made by `body` carry the lock's fencing token automatically. The rules of `withLease` also apply.
    /// - Parameters:
    ///   - value: published to other clients through `holders(of:)`, for example the holder's address.
    ///   - wait: how long to wait for the lock, and for a cluster that is unavailable; `nil` waits indefinitely for
    ///     the lock.
    /// - Throws: `lockTimeout`; `invalidArgument` if the current task already holds the lock; or the same errors as
    ///   `withLease`.
    @discardableResult
    public func withLock<Result>(
        _ path: String, value: ConcordValue? = nil, ttl: Duration = .seconds(10), wait: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result {
        guard let lock = try await claim(path, value, ttl, wait: wait, triesOnce: false) else {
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
        guard let lock = try await claim(path, value, ttl, wait: nil, triesOnce: true) else { return nil }
        return try await run(lock, isolation: isolation, body)
    }

    func run<Result>(
        _ lock: ConcordLock, isolation: isolated (any Actor)?, _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result {
        let scope = LeaseScope(lease: lock.lease, lock: lock, endpoints: endpoints)
        return try await scope.run(isolation: isolation) {
            try await body(lock)
        } finally: {
            await leases.release(lock.lease.kept, reuses: true)
        }
    }

    // MARK: Claim

    func checkMayClaim(_ path: String) throws(ConcordError) {
        _ = try RequestTarget("/v1/locks", path: path)
        let held = LeaseScope.locks(in: endpoints).map(\.path) + inherited.tokens.map(\.lock.text)
        guard !held.contains(path) else {
            throw ConcordError(
                .invalidArgument, detail: "this task already holds the lock \(path) and would deadlock",
                path: path)
        }
    }

    /// Acquires the lock under its own lease. If the lease is lost while waiting, rejoins the queue with a new one.
    func claim(
        _ path: String, _ value: ConcordValue?, _ ttl: Duration, wait: Duration?, triesOnce: Bool
    ) async throws(ConcordError) -> ConcordLock? {
        try checkMayClaim(path)
        var patience = WaitPatience(ttl: ttl, wait: wait, executor.environment)
        let deadline = patience.deadline
        while true {
            try LeaseScope.requireValid()
            let lease = try await leases.take(ttl, until: deadline, endsAtDeadline: true)
            let claim = PendingClaim(
                executor: executor, path: path, value: value, lease: lease, deadline: deadline, triesOnce: triesOnce)
            do throws(ConcordError) {
                let token = try await claim.run()
                // An enclosing scope may have ended during the wait.
                try LeaseScope.requireValid()
                guard let token else {
                    leases.giveBack(lease)
                    return nil
                }
                lease.hold(Holding(kind: .lock, path: path, revision: UInt64(token.rawValue)))
                return ConcordLock(path: path, token: token, lease: ConcordLease(lease, client: self))
            } catch {
                if error.code == .lockTimeout { leases.giveBack(lease) } else { leases.end(lease) }
                guard error.code == .leaseExpired, patience.startsOver() else { throw error }
            }
        }
    }
}
