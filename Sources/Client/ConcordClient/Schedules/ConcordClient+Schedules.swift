import ConcordAPI

extension ConcordClient {
    /// Runs `body` under the lock, unless some client has already started a run in the current period.
    ///
    /// The leader's clock decides which period it is. A call shortly before a period counts for it: by a tenth of the
    /// period, and at most a minute. The run is recorded as a success if `body` returns, and as a failure if it throws.
    /// The rules of `withLock` also apply.
    /// - Parameters:
    ///   - retries: whether to run although the period has had runs, if none has succeeded. The call then waits for a
    ///     run that is going on. Work may repeat, but at most one success is recorded for each period.
    ///   - wait: how long to wait for the lock, and for a cluster that is unavailable. The wait for the lock ends with
    ///     the period at the latest.
    /// - Returns: `nil`, without running `body`, if the period has had its run or the lock was not free in time.
    /// - Throws: any error thrown by `body`; `leaseExpired` if the lock was lost or the result could not be recorded;
    ///   `conflict` if the clocks of this machine and the leader disagree, or the cluster is below feature level 5; or
    ///   a common error. After an error with `outcomeUnknown`, the period may be used up although `body` has not run.
    @discardableResult
    public func withLock<Result>(
        _ path: String, oncePer period: RunPeriod, retries: Bool = false, ttl: Duration = .seconds(10),
        wait: Duration? = nil, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordRun) async throws -> sending Result
    ) async throws -> sending Result? {
        try checkMayClaim(path)
        var claim = RunClaim(self, path: path, schedule: try period.schedule(), retries: retries, ttl: ttl, wait: wait)
        guard let started = try await claim.run() else { return nil }
        return try await run(started.lock, isolation: isolation) { _ in
            do {
                let result = TransferBox(try await body(started))
                await record(started, hasReturned: true)
                return result.take()
            } catch {
                await record(started, hasReturned: false)
                throw error
            }
        }
    }

    /// Returns the latest 20 runs under the lock, newest first.
    /// - Throws: a common error (see `ConcordClient`).
    public func runs(of path: String) async throws(ConcordError) -> [RecordedRun] {
        do throws(ConcordError) {
            let reply = try await read(try RequestTarget("/v1/schedules", path: path))
            return try reply.decode(ScheduleDocument.self).runs.map(RecordedRun.init)
        } catch {
            guard error.code == .notFound else { throw error }
            return []
        }
    }

    /// Removes what the cluster remembers about the runs under the lock. Monitoring then no longer expects the job, and
    /// the current period can have another run.
    /// - Throws: `notFound`; `conflict` while a run is going on; or a common error.
    public func forgetRuns(of path: String) async throws(ConcordError) {
        let request = TransportRequest(method: "DELETE", target: try RequestTarget("/v1/schedules", path: path).text)
        _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: true, awaitsUpgrade: false))
    }

    /// Records the result for as long as the lease lasts. If that fails, the scope ends as if the lease were lost.
    private func record(_ run: ConcordRun, hasReturned: Bool) async {
        let lock = run.lock
        let document = RunFinishRequest(
            lease: lock.lease.id, token: UInt64(lock.token.rawValue), succeeded: hasReturned && run.exitCode ?? 0 == 0,
            exitCode: run.exitCode)
        // A task of its own is not cancelled with the caller, but ends with the scope.
        await Task {
            while true {
                do throws(ConcordError) {
                    let target = try RequestTarget("/v1/schedules", path: lock.path).text
                    let request = TransportRequest.json("PATCH", target, JSONDocument.encode(document))
                    _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: true))
                    return
                } catch {
                    guard error.isOutage else {
                        return lock.lease.kept.lose(because: "the result could not be recorded: \(error.detail)")
                    }
                    await executor.environment.sleep(.milliseconds(ClientLimits.outagePauseMilliseconds))
                }
            }
        }.value
    }
}
