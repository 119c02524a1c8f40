import ConcordAPI
import ConcordModel
import Foundation

/// Asks for the run of the current period or occurrence until it has started, or is not this caller's to start.
///
/// One request both takes the lock and records the run. If somebody else holds the lock, the claim joins its queue,
/// and asks again as the holder.
struct RunClaim: Sendable {
    private let client: ConcordClient
    private let path: String
    private let timetable: Timetable
    private var request: RunStartRequest
    private let ttl: Duration
    private let onOutage: @Sendable (ConcordError) -> Void
    private let stop: ConcordStop?
    private let looksFirst: Bool
    private let sharedPath: String?
    private let yields: Bool
    private var sharedLock: ConcordLock?
    private var patience: WaitPatience
    /// The end of the caller's wait or, if that is sooner, of the time in which the run can start.
    private var lockDeadline: Duration?
    /// The same, but a calendar waits for an absent cluster even if its caller does not ask for that.
    private var deadline: Duration?
    /// The latest answer, with the warnings of those before it.
    private(set) var answer: RunStartDocument?
    /// Whether the cluster may have recorded a run for the current lease. Another lease would then be skipped, and the
    /// caller would believe that somebody else does the work.
    private var mayHaveStarted = false

    /// - Parameter after: no occurrence at or before this time starts.
    init(_ client: ConcordClient, _ job: JobRequest, after: Int64? = nil) {
        self.client = client
        path = job.path
        timetable = job.timetable
        ttl = job.ttl
        onOutage = job.onOutage
        stop = job.stop
        looksFirst = job.looksFirst
        sharedPath = job.sharedLock
        yields = job.yieldsToSemaphore
        request = RunStartRequest(timetable, retries: job.retries)
        request.named = job.named
        request.afterMilliseconds = after
        patience = WaitPatience(ttl: ttl, wait: job.wait, client.executor.environment)
        lockDeadline = patience.deadline
        deadline = lockDeadline
        if deadline == nil, timetable.calendar != nil { deadline = now + ClientLimits.calendarOutageMax }
    }

    private var now: Duration { client.executor.environment.now() }

    private var hasTimeLeft: Bool { deadline.map { now < $0 } ?? false }

    mutating func run() async throws(ConcordError) -> ConcordRun? {
        if looksFirst, await findsNothingDue() { return nil }
        while true {
            try LeaseScope.requireValid()
            let lease: KeptLease
            do {
                lease = try await ConcordStop.cancelling(at: stop) { [self] () throws(ConcordError) in
                    try await takeLease()
                }
            } catch {
                if error.isLackOfRoom, await findsNothingDue() { return nil }
                // A lease that nobody knows of starts nothing.
                throw error.withUnknownOutcome(false)
            }
            do throws(ConcordError) {
                if let run = try await run(under: lease) { return run }
                if let unused = sharedLock.take() { await giveUp(unused.lease.kept) }
                await giveUp(lease)
                return nil
            } catch {
                if let unused = sharedLock.take() { client.leases.end(unused.lease.kept) }
                client.leases.end(lease)
                guard !mayHaveStarted, error.code == .leaseExpired, patience.startsOver(),
                    deadline == nil || hasTimeLeft
                else { throw error.withUnknownOutcome(mayHaveStarted) }
            }
        }
    }

    private func takeLease() async throws(ConcordError) -> KeptLease {
        if timetable.calendar != nil {
            do throws(ConcordError) {
                return try await client.leases.take(ttl)
            } catch {
                guard error.isOutage, hasTimeLeft else { throw error }
                onOutage(error)
            }
        }
        return try await client.leases.take(ttl, until: deadline)
    }

    /// Asks without a lease, which starts nothing and needs no room in the state.
    private mutating func findsNothingDue() async -> Bool {
        guard timetable.calendar != nil, request.named == nil else { return false }
        do throws(ConcordError) {
            let start = try await send(under: nil)
            // A call that is blocked and told not to wait has enough others before it.
            return start.outcome != .blocked || start.waitMilliseconds == 0
        } catch {
            if error.isOutage { onOutage(error) }
            return false
        }
    }

    private mutating func run(under lease: KeptLease) async throws(ConcordError) -> ConcordRun? {
        guard var start = try await askFirst(under: lease) else { return nil }
        if start.outcome == .blocked {
            // From then on, the callers of the next period take over.
            var left = Double(start.periodEndMilliseconds) - Double(start.timeMilliseconds)
            if case .periods(let schedule) = timetable {
                left -= Double(schedule.early(atLevel: ModelLimits.featureLevel))
            }
            limitWait(to: .milliseconds(start.waitMilliseconds.map(Double.init) ?? left))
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
        return ConcordRun(lock, start, sharedLock: sharedLock.take())
    }

    /// - Returns: `nil` if a shared lock was not free in time.
    private mutating func askFirst(under lease: KeptLease) async throws(ConcordError) -> RunStartDocument? {
        guard let sharedPath else { return try await ask(under: lease) }
        while try await awaitSharedLock(sharedPath, under: lease) {
            guard let shared = sharedLock else { return try await ask(under: lease) }
            let isSecond = yields ? try await client.isSecond(shared.lease) : false
            if !isSecond {
                let start = try await ask(under: lease)
                guard start.outcome == .blocked else { return start }
            }
            // A semaphore has come first, or the job's own lock was taken away. That holder may need the shared lock.
            sharedLock = nil
            await giveUp(shared.lease.kept)
            guard hasTimeLeft else { return nil }
            await client.executor.environment.sleep(ClientLimits.secondClaimPause)
        }
        return nil
    }

    private mutating func limitWait(to left: Duration) {
        lockDeadline = min(lockDeadline ?? now + left, now + left)
        deadline = lockDeadline
    }

    /// If a run is due, takes the job's own lock and then the shared one. A wait that is interrupted thus uses up no run.
    /// - Returns: false if they were not free in time.
    private mutating func awaitSharedLock(_ shared: String, under lease: KeptLease) async throws(ConcordError) -> Bool {
        guard let left = await timeToStart() else { return true }
        limitWait(to: left)
        guard let token = try await awaitLock(under: lease) else { return false }
        lease.hold(Holding(kind: .lock, path: path, revision: UInt64(token.rawValue)))
        // The caller before this one may have had the run.
        guard await timeToStart() != nil else { return true }
        do {
            let wait = deadline.map { max(.zero, $0 - now) }
            sharedLock = try await client.claim(shared, nil, ttl, wait: wait, triesOnce: false)
        } catch {
            guard error.code == .lockTimeout else { throw error }
        }
        return sharedLock != nil
    }

    /// Returns for how long a run can still start, or `nil` if none seems due. Nothing is started.
    private mutating func timeToStart() async -> Duration? {
        guard request.named == nil else { return .milliseconds(ScheduleLimits.namedWaitMilliseconds) }
        guard case .periods(let schedule) = timetable else {
            guard let start = try? await send(under: nil), start.outcome == .blocked else { return nil }
            return .milliseconds(start.waitMilliseconds ?? 0)
        }
        guard let time = client.executor.environment.wallMilliseconds() else { return nil }
        let period = schedule.period(startedAt: time, level: ModelLimits.featureLevel)
        let runs = ((try? await client.runs(of: path)) ?? []).filter {
            $0.periodStart >= Date(milliseconds: period.lowerBound)
        }
        guard runs.allSatisfy({ request.retry == true && $0.result != .succeeded }) else { return nil }
        return .milliseconds(period.upperBound - schedule.early(atLevel: ModelLimits.featureLevel) - time)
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
            return try await ConcordStop.cancelling(at: stop) { () throws(ConcordError) in try await claim.run() }
        } catch {
            guard error.code == .lockTimeout else { throw error }
            return nil
        }
    }

    /// A lease that has started a run gets the same answer again, so an unknown outcome is pursued while it lives.
    private mutating func ask(under lease: KeptLease) async throws(ConcordError) -> RunStartDocument {
        // A refusal gets one TTL to pass, because the lease may be renewed for ever.
        let refusalsEnd = now + ttl
        while true {
            guard !lease.isLost else { throw lease.expired() }
            if !mayHaveStarted, stop?.isRequested == true { throw .taskCancelled }
            do throws(ConcordError) {
                let start = try await send(under: lease)
                mayHaveStarted = false
                return start
            } catch {
                if error.outcomeUnknown {
                    mayHaveStarted = true
                    lease.preventReuse()
                }
                let mayPass = error.isOutage || mayHaveStarted && error.isTurnedAway && now < refusalsEnd
                guard mayPass, mayHaveStarted || hasTimeLeft else { throw error }
                onOutage(error)
                await client.executor.environment.sleep(error.pauseBeforeRetry)
                if Task.isCancelled { throw .taskCancelled }
            }
        }
    }

    private mutating func send(under lease: KeptLease?) async throws(ConcordError) -> RunStartDocument {
        // The time in the request must not grow stale during its retries.
        let executor = client.executor.limited(to: .milliseconds(ScheduleLimits.toleranceMillisecondsMin / 2))
        let target = try RequestTarget("/v1/schedules", path: path).text
        request.lease = lease?.id
        request.timeMilliseconds = executor.environment.wallMilliseconds()
        let call = RequestExecutor.Call(
            request: .json("POST", target, JSONDocument.encode(request)), isWrite: lease != nil, lease: lease)
        let reply = try await ConcordStop.cancelling(at: lease == nil ? stop : nil) { () throws(ConcordError) in
            try await executor.run(call)
        }
        var start = try reply.decodeAfterWrite(RunStartDocument.self)
        start.conflict = start.conflict ?? answer?.conflict
        start.passedOver = start.passedOver ?? answer?.passedOver
        answer = start
        return start
    }
}

extension ConcordError {
    /// Whether the state or one of its tables is full.
    var isLackOfRoom: Bool { code == .noSpace || code == .limitExceeded }

    /// The pause before a run's request is sent again, after an outage or a refusal.
    var pauseBeforeRetry: Duration {
        isOutage ? .milliseconds(ClientLimits.outagePauseMilliseconds) : ClientLimits.refusalPause
    }
}
