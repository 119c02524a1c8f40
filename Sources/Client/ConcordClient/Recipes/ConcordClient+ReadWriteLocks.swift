/// Shared or exclusive access, held by the current scope.
public struct ReadWriteGrant: Sendable {
    /// The fencing token for an external resource. A writer's token is above those of all earlier grants and below
    /// those of all later ones. Guards do not accept it, because they name plain locks.
    public let token: FencingToken
    /// The lease behind the grant. Access is guaranteed while this lease is valid.
    public let lease: ConcordLease
}

extension ConcordClient {
    /// Runs `body` alongside other readers, but no writer. Access is granted in order of arrival, so a reader waits
    /// behind a waiting writer and neither side starves.
    ///
    /// The rules of `withLease` also apply.
    /// - Parameters:
    ///   - path: a node dedicated to this lock. It is created if missing, and is unrelated to `withLock` on that path.
    ///   - wait: how long to wait; `nil` waits indefinitely.
    /// - Throws: `lockTimeout`; `invalidArgument` if the current task already has access, because it could deadlock;
    ///   or the same errors as `withLease`.
    @discardableResult
    public func withReadLock<Result>(
        _ path: String, ttl: Duration = .seconds(10), wait: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation, _ body: (ReadWriteGrant) async throws -> sending Result
    ) async throws -> sending Result {
        try await withTurn(
            ttl: ttl, wait: wait, isolation: isolation,
            waiting: { try await waitForAccess(path, isExclusive: false, $0, until: $1) }, body)
    }

    /// Like `withReadLock`, but excludes all other readers and writers.
    @discardableResult
    public func withWriteLock<Result>(
        _ path: String, ttl: Duration = .seconds(10), wait: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation, _ body: (ReadWriteGrant) async throws -> sending Result
    ) async throws -> sending Result {
        try await withTurn(
            ttl: ttl, wait: wait, isolation: isolation,
            waiting: { try await waitForAccess(path, isExclusive: true, $0, until: $1) }, body)
    }

    /// Joins the queue and waits for the nearest conflicting node ahead, so a release wakes only those that it blocked.
    private func waitForAccess(
        _ path: String, isExclusive: Bool, _ lease: ConcordLease, until deadline: Duration?
    ) async throws -> ReadWriteGrant {
        let place = try await lease.join(path, prefix: "access-", isExclusive ? "write" : "read")
        let ownLeases = LeaseScope.enclosing(in: endpoints).map(\.lease.id)
        while true {
            let (queue, revision) = try await retrying(until: deadline) {
                try await oldestChildren(of: path, values: true)
            }
            guard let position = queue.firstIndex(where: { $0.createRevision == place.createRevision }) else {
                throw ConcordError.placeDeleted(place)
            }
            let ahead = queue[..<position].filter { $0.name.hasPrefix("access-") }
            guard !ahead.contains(where: { $0.lease.map(ownLeases.contains) ?? false }) else {
                throw ConcordError(
                    .invalidArgument, detail: "this task already has access to \(path) and could deadlock", path: path)
            }
            guard let blocker = ahead.last(where: { isExclusive || $0.value != "read" }) else {
                lease.depend(on: place)
                return ReadWriteGrant(
                    token: FencingToken(rawValue: Int64(clamping: place.createRevision)), lease: lease)
            }
            guard try await waitForChange(of: blocker.path, .node, after: revision, until: deadline) else {
                throw ConcordError(.lockTimeout, detail: "\(path) was not free in time", path: path)
            }
        }
    }
}
