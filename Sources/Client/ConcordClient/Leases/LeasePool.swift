import ConcordAPI
import Synchronization

/// Provides each scope with an exclusive lease, and keeps a few idle leases alive for reuse.
final class LeasePool: Sendable {
    let executor: RequestExecutor
    let keeper: LeaseKeeper
    private let tokens: TokenTransport
    private let idle = Mutex<[KeptLease]>([])

    init(executor: RequestExecutor, tokens: TokenTransport) {
        self.executor = executor
        self.tokens = tokens
        self.keeper = LeaseKeeper(executor: executor)
    }

    deinit {
        dropIdle()
    }

    /// Stops renewing the idle leases, so they expire.
    func dropIdle() {
        let dropped = idle.withLock { idle in
            defer { idle = [] }
            return idle
        }
        for lease in dropped { keeper.drop(lease) }
    }

    /// Returns an idle or newly granted lease for the caller's exclusive use.
    /// - Parameter timeout: an optional time limit shorter than the client's call timeout.
    func take(_ ttl: Duration, within timeout: Duration? = nil) async throws(ConcordError) -> KeptLease {
        guard ttl >= .seconds(1), ttl <= .seconds(24 * 3600) else {
            throw ConcordError(.invalidArgument, detail: "the TTL of a lease must be from 1 s to 24 hours")
        }
        let ttl = Duration.milliseconds(Int64(ttl / .milliseconds(1)))
        while let lease = idle.withLock({ idle in
            idle.lastIndex { $0.ttl == ttl }.map { idle.remove(at: $0) }
        }) {
            if lease.owner == tokens.identity, lease.wake() { return lease }
            keeper.drop(lease)
        }
        return try await grant(ttl, timeout.map { executor.limited(to: $0) } ?? executor)
    }

    private func grant(_ ttl: Duration, _ executor: RequestExecutor) async throws(ConcordError) -> KeptLease {
        let body = JSONDocument.encode(LeaseRequest(ttlMilliseconds: UInt64(ttl / .milliseconds(1))))
        let request = TransportRequest.json("POST", "/v1/leases", body)
        for _ in 0..<ClientLimits.leaseRenewalsMax {
            let owner = tokens.identity
            // Count the TTL from before the first attempt, because a retry may return that attempt's grant.
            let sent = executor.environment.now()
            let reply = try await executor.run(
                RequestExecutor.Call(request: request, isWrite: true, needsNewerBuild: true))
            let document = try reply.decode(LeaseDocument.self)
            let lease = KeptLease(
                id: document.lease, ttl: ttl, owner: owner, sent: sent, revision: document.revision,
                environment: executor.environment)
            guard !lease.isLost else {
                end(lease)
                continue
            }
            keeper.keep(lease)
            return lease
        }
        throw ConcordError(.timeout, detail: "the cluster is too slow for a lease of \(ttl)")
    }

    /// Returns a lease to the pool, or revokes it if it is not reusable.
    func giveBack(_ lease: KeptLease) {
        guard lease.isReusable else { return end(lease) }
        lease.removeHandlers()
        let end = executor.environment.now() + .milliseconds(ClientLimits.idleLeaseMilliseconds)
        lease.idle(until: end)
        let surplus = idle.withLock { idle -> KeptLease? in
            idle.append(lease)
            return idle.count > ClientLimits.idleLeasesMax ? idle.removeFirst() : nil
        }
        if let surplus { self.end(surplus) }
    }

    /// Revokes a lease in the background, so that requests still in flight under it have no lasting effect.
    func end(_ lease: KeptLease) {
        keeper.drop(lease)
        // A detached task inherits neither the caller's lease scope nor its cancellation.
        Task.detached { [executor] in await LeasePool.sendEnd(of: lease, executor) }
    }

    /// Revokes a lease and waits briefly for the reply, then keeps trying in the background.
    func endAndWait(_ lease: KeptLease) async {
        keeper.drop(lease)
        let limited = executor.limited(to: .milliseconds(ClientLimits.releaseMilliseconds))
        let hasEnded = await Task.detached { await LeasePool.sendEnd(of: lease, limited) }.value
        if !hasEnded { end(lease) }
    }

    /// - Returns: whether no further attempt is needed. A lease that cannot be revoked expires on its own.
    @discardableResult
    private static func sendEnd(of lease: KeptLease, _ executor: RequestExecutor) async -> Bool {
        let request = TransportRequest(method: "DELETE", target: "/v1/leases/\(lease.id)")
        do throws(ConcordError) {
            _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: false))
            return true
        } catch {
            return error.code == .leaseExpired || error.code == .leaseNotFound || error.code == .closed
        }
    }
}

extension TransportRequest {
    /// A request with a JSON body.
    static func json(_ method: String, _ target: String, _ body: [UInt8]) -> TransportRequest {
        TransportRequest(
            method: method, target: target, headers: [(name: "Content-Type", value: "application/json")], body: body)
    }
}

extension ConcordClient {
    /// Makes `owner` lose its leases at once, and revokes them through this client.
    package func revokeLeases(of owner: ConcordClient) {
        for lease in owner.leases.keeper.leases { revoke(lease) }
    }

    /// Makes the owner of `lease` lose it at once, and revokes it through this client.
    package func revoke(_ lease: ConcordLease) {
        // After its scope has ended, the underlying lease may belong to another scope.
        if !lease.hasEnded { revoke(lease.kept) }
    }

    private func revoke(_ lease: KeptLease) {
        lease.lose()
        leases.end(lease)
    }
}
