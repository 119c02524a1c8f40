import ConcordAPI
import ConcordModel

/// Asks for the run of the current period until it has started, or is not this caller's to start.
///
/// One request both takes the lock and records the run. If somebody else holds the lock, the claim joins its queue,
/// and asks again as the holder.
struct RunClaim {
    private let client: ConcordClient
    private let path: String
    private let schedule: Schedule
    private let retries: Bool
    private let ttl: Duration
    private var patience: WaitPatience
    /// The end of the caller's wait or, if that is sooner, of the period in which the wait began.
    private var deadline: Duration?
    /// Whether the cluster may have recorded a run for the current lease. Another lease would then be skipped, and the
    /// caller would believe that somebody else does the work.
    private var mayHaveStarted = false

    init(_ client: ConcordClient, path: String, schedule: Schedule, retries: Bool, ttl: Duration, wait: Duration?) {
        self.client = client
        self.path = path
        self.schedule = schedule
        self.retries = retries
        self.ttl = ttl
        patience = WaitPatience(ttl: ttl, wait: wait, client.executor.environment)
        deadline = patience.deadline
    }

    private var now: Duration { client.executor.environment.now() }

    private var hasTimeLeft: Bool { deadline.map { now < $0 } ?? false }

    mutating func run() async throws(ConcordError) -> ConcordRun? {
        while true {
            try LeaseScope.requireValid()
            let lease: KeptLease
            do {
                lease = try await client.leases.take(ttl, until: deadline)
            } catch {
                // A lease that nobody knows of starts nothing.
                throw error.withUnknownOutcome(false)
            }
            do throws(ConcordError) {
                if let run = try await run(under: lease) { return run }
                await giveUp(lease)
                return nil
            } catch {
                client.leases.end(lease)
                guard !mayHaveStarted, error.code == .leaseExpired, patience.startsOver(),
                    deadline == nil || hasTimeLeft
                else { throw error.withUnknownOutcome(mayHaveStarted) }
            }
        }
    }

    private mutating func run(under lease: KeptLease) async throws(ConcordError) -> ConcordRun? {
        var start = try await ask(under: lease)
        if start.outcome == .blocked {
            // From then on, the callers of the next period take over.
            let left = Double(start.periodEndMilliseconds) - Double(start.timeMilliseconds) - Double(schedule.early)
            let end = now + .milliseconds(left)
            deadline = min(deadline ?? end, end)
            guard hasTimeLeft, let token = try await awaitLock(under: lease) else { return nil }
            lease.hold(Holding(kind: .lock, path: path, revision: UInt64(token.rawValue)))
            start = try await ask(under: lease)
        }
        guard start.outcome == .started else { return nil }
        mayHaveStarted = true
        guard let token = start.token.flatMap({ Int64(exactly: $0) }) else {
            throw ConcordError(.invalidReply, detail: "the run of \(path) has no fencing token", path: path)
        }
        // The process may have been paused since the start.
        guard !lease.isLost else { throw lease.expired() }
        lease.hold(Holding(kind: .lock, path: path, revision: UInt64(token)))
        let lock = ConcordLock(
            path: path, token: FencingToken(rawValue: token), lease: ConcordLease(lease, client: client))
        return ConcordRun(lock, start)
    }

    /// Passes the lock on, if the lease has waited for it in vain.
    private func giveUp(_ lease: KeptLease) async {
        guard let holding = lease.takeHolding() else { return client.leases.giveBack(lease) }
        lease.hold(holding)
        _ = await client.leases.release(lease, reuses: true)
    }

    private func awaitLock(under lease: KeptLease) async throws(ConcordError) -> FencingToken? {
        let claim = PendingClaim(
            executor: client.executor, path: path, value: nil, lease: lease, deadline: deadline, triesOnce: false)
        do {
            return try await claim.run()
        } catch {
            guard error.code == .lockTimeout else { throw error }
            return nil
        }
    }

    /// A lease that has started a run gets the same answer again, so an unknown outcome is pursued while it lives.
    private mutating func ask(under lease: KeptLease) async throws(ConcordError) -> RunStartDocument {
        // The time in the request must not grow stale during its retries.
        let executor = client.executor.limited(to: .milliseconds(ScheduleLimits.toleranceMillisecondsMin / 2))
        let target = try RequestTarget("/v1/schedules", path: path).text
        while true {
            guard !lease.isLost else { throw lease.expired() }
            let document = RunStartRequest(
                lease: lease.id, schedule, retries: retries, timeMilliseconds: executor.environment.wallMilliseconds())
            let call = RequestExecutor.Call(
                request: .json("POST", target, JSONDocument.encode(document)), isWrite: true, needsNewerBuild: true,
                lease: lease)
            do throws(ConcordError) {
                let start = try await executor.run(call).decodeAfterWrite(RunStartDocument.self)
                mayHaveStarted = false
                return start
            } catch {
                if error.outcomeUnknown {
                    mayHaveStarted = true
                    lease.preventReuse()
                }
                guard error.isOutage, mayHaveStarted || hasTimeLeft else { throw error }
                await executor.environment.sleep(.milliseconds(ClientLimits.outagePauseMilliseconds))
                if Task.isCancelled { throw .taskCancelled }
            }
        }
    }
}
