import ConcordAPI

// Gives up what a scope held. All requests run in detached tasks, which inherit neither the caller's lease scope nor
// its cancellation. They count as writes, so a retry, even a proxy's, is not mistaken for finding the thing gone.

extension LeasePool {
    /// Releases everything at the end of a scope, waiting briefly for the cluster.
    /// - Parameter reuses: whether the lease owns nothing but a lock, and may serve another scope.
    /// - Returns: the cause, if the scope turns out to have lost what it held before it ended.
    func release(_ lease: KeptLease, reuses: Bool) async -> String? {
        let holding = lease.takeHolding()
        // The lease is already lost, so do not make the caller wait for the revocation.
        guard !lease.isLost else {
            end(lease)
            return nil
        }
        let cutoff = lease.cutoff
        let cause = await Task.detached { await self.release(lease, holding, reuses: reuses) }.value
        // After the cutoff, the lease may simply have expired since the scope ended.
        return executor.environment.now() < cutoff ? cause : nil
    }

    private func release(_ lease: KeptLease, _ holding: Holding?, reuses: Bool) async -> String? {
        let limited = executor.limited(to: .milliseconds(ClientLimits.releaseMilliseconds))
        let reuses = reuses && lease.isReusable
        let patience = min(lease.cutoff, executor.environment.now() + ClientLimits.refusedClaimMax)
        do throws(ConcordError) {
            if let holding, reuses {
                var target = try RequestTarget("/v1/locks", path: holding.path)
                target.add("lease", lease.id)
                target.add("token", "\(holding.revision)")
                let request = TransportRequest(method: "DELETE", target: target.text).meant(for: lease.cluster)
                _ = try await outlastingRefusals(until: patience) { () throws(ConcordError) in
                    try await limited.run(RequestExecutor.Call(request: request, isWrite: true))
                }
            } else if let holding {
                let request = try holding.request().meant(for: lease.cluster)
                let reply = try await outlastingRefusals(until: patience) { () throws(ConcordError) in
                    try await limited.run(RequestExecutor.Call(request: request, isWrite: false))
                }
                guard try holding.isHeld(by: lease, reply) else { return await endAndWait(lease) ?? holding.lossCause }
            }
        } catch {
            guard !error.isOutage, !error.isTurnedAway else {
                end(lease)
                return nil
            }
            let isGone = [.notFound, .staleToken].contains(error.code) && !(reuses && error.outcomeUnknown)
            return await endAndWait(lease) ?? error.leaseLossCause ?? (isGone ? holding?.lossCause : nil)
        }
        guard reuses else { return await endAndWait(lease) }
        giveBack(lease)
        return nil
    }

    /// Repeats a call while its token is not accepted or a proxy answers, since a new token may be on its way.
    /// - Throws: the last error, with an unknown outcome if an earlier attempt may have reached the cluster.
    private func outlastingRefusals<Value>(until end: Duration, _ call: () async throws(ConcordError) -> Value)
        async throws(ConcordError) -> Value
    {
        var pause = Duration.milliseconds(ClientLimits.outagePauseMilliseconds)
        var isInDoubt = false
        while true {
            do {
                return try await call()
            } catch {
                isInDoubt = isInDoubt || error.outcomeUnknown || error.isTurnedAway && error.code != .unauthenticated
                guard error.isTurnedAway, executor.environment.now() + pause < end else {
                    throw error.withUnknownOutcome(isInDoubt)
                }
                await executor.environment.sleep(pause)
                pause = min(pause * 2, ClientLimits.refusalPause)
            }
        }
    }

    /// Revokes a lease in the background, so that requests still in flight under it have no lasting effect.
    func end(_ lease: KeptLease) {
        keeper.drop(lease)
        noteEnding(lease, true)
        Task.detached {
            let patience = min(lease.cutoff, self.executor.environment.now() + self.executor.options.timeout)
            try? await self.outlastingRefusals(until: patience) { () throws(ConcordError) in
                try await LeasePool.sendEnd(of: lease, self.executor)
            }
            self.noteEnding(lease, false)
        }
    }

    /// Revokes a lease and waits briefly for the reply, then keeps trying in the background.
    /// - Returns: the cause, if the lease was gone already.
    @discardableResult
    func endAndWait(_ lease: KeptLease) async -> String? {
        keeper.drop(lease)
        let limited = executor.limited(to: .milliseconds(ClientLimits.releaseMilliseconds))
        guard let error = await Task.detached(operation: { await LeasePool.failure(ending: lease, limited) }).value
        else { return nil }
        if error.isOutage || error.isTurnedAway { end(lease) }
        return error.leaseLossCause
    }

    /// Revokes the idle leases and those whose revocation is unfinished, because the process is about to exit.
    /// - Returns: the reason, if one was refused.
    func endAll(within timeout: Duration) async -> ConcordError? {
        let limited = executor.limited(to: timeout)
        let leases = takeUnused().filter { !$0.isAboutToExpire }
        let tasks = leases.map { lease in Task.detached { await LeasePool.failure(ending: lease, limited) } }
        var refusal: ConcordError?
        for task in tasks {
            if let error = await task.value, error.isTurnedAway { refusal = error }
        }
        return refusal
    }

    private static func failure(ending lease: KeptLease, _ executor: RequestExecutor) async -> ConcordError? {
        do throws(ConcordError) {
            try await sendEnd(of: lease, executor)
            return nil
        } catch {
            return error
        }
    }

    /// A lease that must last longer is evicted with that much time instead. If the cluster cannot do that yet, or the
    /// request fails, the lease expires on its own, which is later.
    private static func sendEnd(of lease: KeptLease, _ executor: RequestExecutor) async throws(ConcordError) {
        var request = TransportRequest(method: "DELETE", target: "/v1/leases/\(lease.id)")
        if let left = lease.keptUntil.map({ $0 - executor.environment.now() }), left > .zero {
            let milliseconds = min(left + .milliseconds(1), lease.ttl).clampedMilliseconds
            request = TransportRequest(method: "POST", target: "/v1/leases/\(lease.id)/evict?ttl=\(milliseconds)ms")
        }
        _ = try await executor.run(
            RequestExecutor.Call(request: request.meant(for: lease.cluster), isWrite: true, awaitsUpgrade: false))
    }
}

extension ConcordClient {
    /// Whether the cluster has ever granted this client a lease, which proves that the endpoints are right.
    package var hasHadLease: Bool { leases.hasGranted }

    /// Ends the leases that no scope uses, so that an exiting process leaves nothing behind.
    /// - Returns: the reason, if that was refused.
    @discardableResult
    package func endUnusedLeases(within timeout: Duration) async -> ConcordError? {
        await leases.endAll(within: timeout)
    }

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
        lease.lose(because: "the lease was revoked")
        leases.end(lease)
    }
}
