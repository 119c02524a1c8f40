import ConcordAPI

extension ConcordClient {
    /// Runs `body` under the lock, unless some client has already started a run in the current period.
    ///
    /// The leader's clock decides which period it is. A call shortly before a period counts for it, and waits for it:
    /// by a tenth of the period, and at most 45 seconds. The run is recorded as a success if `body` returns, and as a
    /// failure if it throws or is cancelled. The rules of `withLock` also apply.
    /// - Parameters:
    ///   - retries: whether to run although the period has had runs, if none has succeeded. The call then waits for a
    ///     run that is going on. Work may repeat, but at most one success is recorded for each period.
    ///   - wait: how long to wait for the lock, and for a cluster that is unavailable. The wait for the lock ends with
    ///     the period at the latest.
    /// - Returns: `nil`, without running `body`, if the period has had its run or the lock was not free in time.
    /// - Throws: any error thrown by `body`; `leaseExpired` if the lock was lost or the result could not be recorded;
    ///   `conflict` if the clocks of this machine and the leader disagree; or
    ///   a common error. After an error with `outcomeUnknown`, the period may be used up although `body` has not run.
    @discardableResult
    public func withLock<Result>(
        _ path: String, oncePer period: RunPeriod, retries: Bool = false, ttl: Duration = .seconds(10),
        wait: Duration? = nil, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordRun) async throws -> sending Result
    ) async throws -> sending Result? {
        var job = try JobRequest(path, oncePer: period)
        job.retries = retries
        job.ttl = ttl
        job.wait = wait
        return try await runOnce(job, isolation: isolation, body)
    }

    /// Runs `body` under the lock for a past period, if the cluster's records show that it has had no run.
    /// - Parameters:
    ///   - time: a time in the period, in UTC, such as `2026-03-04` or `2026-03-04T07:00`.
    ///   - retries: whether runs that have failed or were lost do not count.
    /// - Returns: `nil`, without running `body`, if the lock was not free in time.
    /// - Throws: `conflict` if the records do not allow the run; or the errors
    ///   of the call without `time`.
    @discardableResult
    public func withLock<Result>(
        _ path: String, oncePer period: RunPeriod, for time: String, retries: Bool = false,
        ttl: Duration = .seconds(10), wait: Duration? = nil, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordRun) async throws -> sending Result
    ) async throws -> sending Result? {
        var job = try JobRequest(path, oncePer: period)
        job.named = time
        job.retries = retries
        job.ttl = ttl
        job.wait = wait
        return try await runOnce(job, isolation: isolation, body)
    }

    /// Runs `body` under the lock for the latest occurrence of a calendar, unless some client has already started it.
    ///
    /// A call that is slightly early waits for the coming occurrence. The run is recorded as a success if `body`
    /// returns, and as a failure if it throws or is cancelled. The rules of `withLock` also apply.
    /// - Parameters:
    ///   - time: a past occurrence to run instead, such as `2026-03-04T07:00` in the calendar's zone. The cluster's
    ///     records must show that it has had no run.
    ///   - retries: whether to run although the occurrence has had runs, if none has succeeded. The call then waits for
    ///     a run that is going on.
    ///   - wait: how long to wait for the lock, and for a cluster that is unavailable. By default, the first ends when
    ///     the occurrence can no longer start, and the second after ten minutes.
    /// - Returns: `nil`, without running `body`, if the occurrence has had its run, is too long ago, or the lock was
    ///   not free in time.
    /// - Throws: any error thrown by `body`; `invalidRequest` for a bad expression, zone or `time`; `leaseExpired` if the
    ///   lock was lost or the result could not be recorded; `conflict` if the clocks disagree, the records do not allow
    ///   `time`; or a common error.
    @discardableResult
    public func withLock<Result>(
        _ path: String, on calendar: RunCalendar, for time: String? = nil, retries: Bool = false,
        ttl: Duration = .seconds(150), wait: Duration? = nil, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordRun) async throws -> sending Result
    ) async throws -> sending Result? {
        var job = try JobRequest(path, on: calendar)
        job.named = time
        job.retries = retries
        job.ttl = ttl
        job.wait = wait
        return try await runOnce(job, isolation: isolation, body)
    }

    /// Waits for each occurrence of a calendar, and runs `body` under the lock unless another client has started it.
    ///
    /// It goes on until the task is cancelled or the stop is requested, also after a failed run, an outage, a full
    /// state or a wrong clock. Once the cluster has answered, it also outlasts refusals. Waiting writes nothing.
    /// - Parameters:
    ///   - retries: whether to run again after a run that has failed or was lost, here or on another client. The pause
    ///     after a run of its own doubles from a second to a minute, while the occurrence is not too late to start.
    ///   - stop: once it is requested, the call returns. A run that has begun goes on until then, and can succeed.
    ///   - onError: gets the errors of `body`, and those of the cluster after which the call goes on.
    /// - Throws: `cancelled`; `closed`; or a mistake at the start, such as `invalidRequest` or `forbidden`.
    public func runEach(
        _ path: String, on calendar: RunCalendar, retries: Bool = false, ttl: Duration = .seconds(150),
        stop: ConcordStop? = nil, isolation: isolated (any Actor)? = #isolation,
        onError: (any Error) -> Void = { _ in }, _ body: (ConcordRun) async throws -> Void
    ) async throws {
        var job = try JobRequest(path, on: calendar)
        job.retries = retries
        job.ttl = ttl
        job.stop = stop
        try await runEach(job, isolation: isolation, onError: onError, body)
    }

    /// Runs `body` under the lock in each period, such as `.every(.seconds(30))`, unless another client has started it.
    ///
    /// The rules are those of the method with a calendar. It asks once in each period, and retries until the period ends.
    public func runEach(
        _ path: String, oncePer period: RunPeriod, retries: Bool = false, ttl: Duration = .seconds(10),
        stop: ConcordStop? = nil, isolation: isolated (any Actor)? = #isolation,
        onError: (any Error) -> Void = { _ in }, _ body: (ConcordRun) async throws -> Void
    ) async throws {
        var job = try JobRequest(path, oncePer: period)
        job.retries = retries
        job.ttl = ttl
        job.stop = stop
        try await runEach(job, isolation: isolation, onError: onError, body)
    }

    private func runEach(
        _ job: JobRequest, isolation: isolated (any Actor)?, onError: (any Error) -> Void,
        _ body: (ConcordRun) async throws -> Void
    ) async throws {
        var runs = RunSequence(self, job)
        while true {
            let run: ConcordRun
            do throws(ConcordError) {
                run = try await runs.next(isolation: isolation) { error in
                    if let error = error as? ConcordError, error.isRefusal {
                        executor.events.retrying(
                            "the job \(job.path)", at: executor.ring[executor.ring.first], after: error)
                    }
                    onError(error)
                }
            } catch {
                guard error.code == .cancelled, job.stop?.isRequested == true else { throw error }
                return try await finishStop()
            }
            do {
                try await perform(run, isolation: isolation) { try await body($0) }
            } catch {
                if !Task.isCancelled { onError(error) }
            }
            if Task.isCancelled { throw ConcordError.taskCancelled }
        }
    }

    /// Returns how the job under the lock stands, or `nil` if the lock has no schedule.
    /// - Throws: a common error (see `ConcordClient`).
    public func schedule(of path: String) async throws(ConcordError) -> ScheduleStatus? {
        do throws(ConcordError) {
            let reply = try await read(try RequestTarget("/v1/schedules", path: path))
            return ScheduleStatus(try reply.decode(ScheduleDocument.self))
        } catch {
            guard error.code == .notFound else { throw error }
            return nil
        }
    }

    /// Returns the latest 20 runs under the lock, newest first.
    /// - Throws: a common error (see `ConcordClient`).
    public func runs(of path: String) async throws(ConcordError) -> [RecordedRun] {
        try await schedule(of: path)?.runs ?? []
    }

    /// Removes what the cluster remembers about the runs under the lock. Monitoring then no longer expects the job, and
    /// the current period can have another run.
    /// - Throws: `notFound`; `conflict` while a run is going on; or a common error.
    public func forgetRuns(of path: String) async throws(ConcordError) {
        let request = TransportRequest(method: "DELETE", target: try RequestTarget("/v1/schedules", path: path).text)
        _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: true, awaitsUpgrade: false))
    }

    package func runOnce<Result>(
        _ job: JobRequest, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordRun) async throws -> sending Result
    ) async throws -> sending Result? {
        guard let started = try await job.start(self) else { return nil }
        return try await perform(started, isolation: isolation, body)
    }

    /// Runs `body` in the scope of a run that has started, and records its result.
    package func perform<Result>(
        _ started: ConcordRun, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordRun) async throws -> sending Result
    ) async throws -> sending Result {
        defer { if let unused = started.takeSharedLock() { leases.end(unused.lease.kept) } }
        return try await run(started.lock, isolation: isolation) { _ in
            let result: TransferBox<Result>
            do {
                if started.lead > .zero {
                    await executor.environment.sleep(started.lead)
                    if Task.isCancelled { throw ConcordError.taskCancelled }
                }
                result = TransferBox(try await body(started))
            } catch {
                await record(started, hasReturned: false)
                throw error
            }
            // Work that was told to stop may return before it is done.
            let isInterrupted = Task.isCancelled
            await record(started, hasReturned: !isInterrupted)
            if isInterrupted, !started.lock.lease.kept.isLost { throw ConcordError.taskCancelled }
            return result.take()
        }
    }

    /// Runs `body` under the job's shared lock, which a run lacks only if it became due just before it started.
    package func withSharedLock<Result>(
        _ path: String, of started: ConcordRun, isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordLock) async throws -> sending Result
    ) async throws -> sending Result {
        guard let lock = started.takeSharedLock() else {
            return try await withLock(path, ttl: started.lock.lease.kept.ttl, isolation: isolation, body)
        }
        return try await run(lock, isolation: isolation, body)
    }

    /// Records the result for as long as the lease lasts. If that fails, the scope ends as if the lease were lost.
    private func record(_ run: ConcordRun, hasReturned: Bool) async {
        let lock = run.lock
        let document = RunFinishRequest(
            lease: lock.lease.id, token: UInt64(lock.token.rawValue), succeeded: hasReturned && run.exitCode ?? 0 == 0,
            exitCode: run.exitCode)
        // A refusal gets one TTL to pass, because the lease may be renewed for ever.
        let refusalsEnd = executor.environment.now() + lock.lease.kept.ttl
        // A task of its own is not cancelled with the caller, but ends with the scope.
        await Task {
            while true {
                do throws(ConcordError) {
                    let target = try RequestTarget("/v1/schedules", path: lock.path).text
                    let request = TransportRequest.json("PATCH", target, JSONDocument.encode(document))
                    _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: true))
                    run.hasSucceeded = document.succeeded
                    return
                } catch {
                    guard error.isOutage || error.isTurnedAway && executor.environment.now() < refusalsEnd else {
                        return lock.lease.kept.lose(because: "the result could not be recorded: \(error.detail)")
                    }
                    await executor.environment.sleep(error.pauseBeforeRetry)
                }
            }
        }.value
    }
}
