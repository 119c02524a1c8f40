import ConcordAPI
import Synchronization

/// Provides each scope with an exclusive lease, and keeps a few idle leases alive for reuse.
final class LeasePool: Sendable {
    let executor: RequestExecutor
    let keeper: LeaseKeeper
    private let tokens: TokenTransport
    private let idle = Mutex<[KeptLease]>([])
    private let ending = Mutex<[ObjectIdentifier: KeptLease]>([:])
    private let granted = Atomic(false)

    init(executor: RequestExecutor, tokens: TokenTransport) {
        self.executor = executor
        self.tokens = tokens
        self.keeper = LeaseKeeper(executor: executor)
    }

    deinit {
        dropIdle()
    }

    /// Stops renewing the idle leases, so they expire.
    @discardableResult
    func dropIdle() -> [KeptLease] {
        let dropped = idle.withLock { idle in
            defer { idle = [] }
            return idle
        }
        for lease in dropped { keeper.drop(lease) }
        return dropped
    }

    var hasGranted: Bool { granted.load(ordering: .relaxed) }

    /// Returns an idle or newly granted lease for the caller's exclusive use.
    /// - Parameters:
    ///   - deadline: the end of the caller's wait. An outage is waited out until then.
    ///   - endsAtDeadline: whether the deadline also shortens the client's call timeout, to no less than a second.
    func take(_ ttl: Duration, until deadline: Duration? = nil, endsAtDeadline: Bool = false) async throws(ConcordError)
        -> KeptLease
    {
        guard ttl >= .seconds(1), ttl <= .seconds(24 * 3600) else {
            throw ConcordError(.invalidArgument, detail: "the TTL of a lease must be from 1 s to 24 hours")
        }
        let ttl = Duration.milliseconds(Int64(ttl / .milliseconds(1)))
        while let lease = idle.withLock({ idle in
            idle.lastIndex { $0.ttl == ttl }.map { idle.remove(at: $0) }
        }) {
            if lease.owner == tokens.identity, lease.cluster == executor.known.id, lease.wake() { return lease }
            keeper.drop(lease)
        }
        guard let deadline else { return try await grant(ttl, executor) }
        let environment = executor.environment
        while true {
            do throws(ConcordError) {
                let left = max(.seconds(1), deadline - environment.now())
                return try await grant(ttl, endsAtDeadline ? executor.limited(to: left) : executor)
            } catch {
                guard error.isOutage else { throw error }
                await environment.sleep(
                    min(.milliseconds(ClientLimits.outagePauseMilliseconds), max(.zero, deadline - environment.now())))
                if Task.isCancelled { throw .taskCancelled }
                guard environment.now() < deadline else { throw error }
            }
        }
    }

    private func grant(_ ttl: Duration, _ executor: RequestExecutor) async throws(ConcordError) -> KeptLease {
        let body = JSONDocument.encode(LeaseRequest(ttlMilliseconds: UInt64(ttl / .milliseconds(1))))
        var request = TransportRequest.json("POST", "/v1/leases", body)
        if executor.options.describesProcess, executor.environment.hasProcess {
            var process = ProcessDocument.current
            process.program = executor.options.program ?? process.program
            request.headers.append((name: ProcessDocument.headerName, value: process.header))
        }
        for attempt in 1...ClientLimits.leaseRenewalsMax {
            let owner = tokens.identity
            // Count the TTL from before the first attempt, because a retry may return that attempt's grant.
            let sent = executor.environment.now()
            let reply = try await executor.run(
                RequestExecutor.Call(request: request, isWrite: true))
            let document = try reply.decode(LeaseDocument.self)
            let lease = KeptLease(
                id: document.lease, ttl: ttl, owner: owner, cluster: reply.cluster, sent: sent,
                revision: document.revision, environment: executor.environment, events: executor.events)
            granted.store(true, ordering: .relaxed)
            // A grant that has waited out an outage may leave too little time for its first renewal.
            let needed = attempt < ClientLimits.leaseRenewalsMax ? sent + ttl / 2 : lease.cutoff
            guard executor.environment.now() < needed else {
                end(lease)
                continue
            }
            keeper.keep(lease, sent: sent)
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

    /// Records whether a revocation of `lease` is under way.
    func noteEnding(_ lease: KeptLease, _ isEnding: Bool) {
        ending.withLock { $0[ObjectIdentifier(lease)] = isEnding ? lease : nil }
    }

    /// Returns the leases that are idle or being revoked, and stops renewing them.
    func takeUnused() -> [KeptLease] { dropIdle() + ending.withLock { $0.values } }
}

extension TransportRequest {
    /// A request with a JSON body.
    static func json(_ method: String, _ target: String, _ body: [UInt8]) -> TransportRequest {
        TransportRequest(
            method: method, target: target, headers: [(name: "Content-Type", value: "application/json")], body: body)
    }
}
