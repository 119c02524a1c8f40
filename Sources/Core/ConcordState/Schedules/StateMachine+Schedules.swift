import ConcordBytes
package import ConcordModel

// Jobs that start at most once in each period. A schedule is a hidden node that is named by its lock. See
// docs/internals/decisions/0058.

extension NodeRecord {
    func schedule(runsMax: Int = ScheduleLimits.runsMax) -> ScheduleRecord? {
        guard ConsulSpace(of: body.bytes) == .schedule, (3...2 + ScheduleLimits.pathBytesMax).contains(body.keyCount)
        else { return nil }
        var reader = ByteReader(body.bytes, in: body.valueRange)
        return try? ScheduleRecord(lock: Key(Array(body.bytes[2..<body.keyCount])), decoding: &reader, runsMax: runsMax)
    }
}

extension StateMachine {
    // MARK: Queries

    package func schedule(of lock: Key) -> ScheduleRecord? {
        tree.nodes.record(ConsulSpace.schedule.stored(lock.bytes))?.schedule().map(notingLoss)
    }

    /// Returns the schedules at and below a path, each with only its latest run.
    package func schedules(below path: Key) -> [ScheduleRecord] {
        tree.nodes.compactMap(startingWith: ConsulSpace.schedule.stored(path.bytes)) { $0.schedule(runsMax: 1) }
            .filter { $0.lock == path || $0.lock.isBelow(path) }.map(notingLoss)
    }

    var schedulesCount: UInt64 {
        let range = ConsulSubject.range(startingWith: ConsulSpace.schedule.stored([]))
        return tree.nodes.count(from: range.lower, before: range.upper)
    }

    /// The loss of a run is stored only with the next change, so that ending a lease need not know of schedules.
    private func notingLoss(_ record: ScheduleRecord) -> ScheduleRecord {
        var record = record
        let token = locks.locks.record(record.lock.bytes)?.token
        if record.runs[0].result == .running, record.runs[0].token.rawValue != token { record.runs[0].result = .lost }
        return record
    }

    // MARK: Operations

    mutating func perform(_ operation: ScheduleOperation, _ change: ChangeContext) throws(RefusalError) -> Outcome {
        switch operation {
        case .start(let request): return try start(request, change)
        case .finish(let request): try finish(request, change)
        case .forget(let lock):
            guard let record = schedule(of: lock) else { throw RefusalError(.notFound) }
            guard record.runs[0].result != .running else { throw RefusalError(.runInProgress) }
            tree.remove(Key(ConsulSpace.schedule.stored(lock.bytes)), change)
            revision = Revision(change.revision)
        }
        return outcome(.scheduleChanged, number: nil)
    }

    private mutating func start(_ request: RunStart, _ change: ChangeContext) throws(RefusalError) -> Outcome {
        try tree.checkKeyAndValue(request.lock, valueCount: 0, settings)
        try tree.leases.checkAlive(request.lease, change)
        let old = schedule(of: request.lock)
        let holder = locks.locks.record(request.lock.bytes)
        if let run = old?.runs[0], run.result == .running, holder?.lease == request.lease {
            return started(run)
        }
        try checkClocks(of: request, reached: old?.reached)
        let now = request.leaderTime
        let period = request.schedule.period(startedAt: now)
        if var record = old, !record.isDue(period, retries: request.retries) {
            // Monitoring follows a new schedule even before its first run.
            if record.schedule != request.schedule {
                record.schedule = request.schedule
                store(record, change)
            }
            return outcome(.runSkipped, number: UInt64(now))
        }
        guard holder == nil || holder?.lease == request.lease else { return outcome(.runBlocked, number: UInt64(now)) }

        let run = ScheduledRun(
            token: Revision(holder?.token ?? change.revision), periodStart: period.lowerBound, startedAt: now,
            clock: clock...clock, process: tree.leases.record(request.lease)?.process ?? [])
        let record = StateMachine.record(old, adding: run, for: request)
        try checkCapacity(for: record, replacing: old, change)
        let claim = LockClaimRequest(lock: request.lock, lease: request.lease)
        _ = try locks.acquire(claim, &tree.leases, clock: clock, settings, change)
        store(record, change)
        tree.charges.charge(.schedules, ConsulSpace.schedule.stored(record.lock.bytes), to: sender.account)
        return started(run)
    }

    /// A run that is recorded far in the future would block the job until then, so one clock is not trusted alone.
    private func checkClocks(of request: RunStart, reached: Int64?) throws(RefusalError) {
        let (now, schedule) = (request.leaderTime, request.schedule)
        if let time = request.callerTime, abs(time - now) > schedule.tolerance {
            throw RefusalError(.clocksDisagree, number: UInt64(now))
        }
        if let reached, reached > now + schedule.early + schedule.tolerance {
            throw RefusalError(.runInFuture, number: UInt64(reached - now))
        }
    }

    private static func record(_ old: ScheduleRecord?, adding run: ScheduledRun, for request: RunStart)
        -> ScheduleRecord
    {
        let time = Swift.max(run.startedAt, run.periodStart)
        var record = old ?? ScheduleRecord(lock: request.lock, schedule: request.schedule, began: time)
        // Nothing tells when a schedule was changed, so a gap counts only as far as both schedules have missed it.
        let missed = record.missedCount(at: time)
        record.schedule = request.schedule
        record.missedBefore = Swift.min(missed, record.missedCount(at: time), UInt64(ScheduleLimits.timeMax))
        record.reached = Swift.max(record.reached, time)
        record.runs = [run] + record.runs.prefix(ScheduleLimits.runsMax - 1)
        return record
    }

    private func checkCapacity(
        for record: ScheduleRecord, replacing old: ScheduleRecord?, _ change: ChangeContext
    ) throws(RefusalError) {
        if old == nil { try checkShare(of: .schedules) }
        let keyBytes = old == nil ? 2 + record.lock.count : 0
        let claimBytes = record.lock.count + Int(StateLimits.claimBytes)
        try tree.checkCapacity(
            nodes: old == nil ? 1 : 0, bytesAdded: keyBytes + record.value.count + claimBytes,
            bytesRemoved: old?.value.count ?? 0, reserve: hasShares ? .whole : .none, settings, change)
    }

    private func started(_ run: ScheduledRun) -> Outcome {
        let start = OperationResult(status: .runStarted, key: .root, node: nil, number: run.startedAt)
        var grant = OperationResult(
            status: .lockGranted, key: .root, node: nil, number: Int64(clamping: run.token.rawValue))
        grant.step = 0
        return Outcome(revision: revision, verdict: .applied([start, grant]))
    }

    private mutating func finish(_ request: RunFinish, _ change: ChangeContext) throws(RefusalError) {
        let holder = locks.locks.record(request.lock.bytes)
        guard holder?.lease == request.lease, holder?.token == request.token.rawValue else {
            throw RefusalError(.staleToken, number: holder?.token)
        }
        guard var record = schedule(of: request.lock), record.runs[0].token == request.token else {
            throw RefusalError(.notFound)
        }
        let result: ScheduledRun.Result = request.hasSucceeded ? .succeeded : .failed
        guard record.runs[0].result == .running else {
            // The same result may be sent again, but a result is never replaced.
            guard record.runs[0].result == result else { throw RefusalError(.notFound) }
            return
        }
        let startClock = record.runs[0].clock.lowerBound
        record.runs[0].clock = startClock...Swift.max(startClock, clock)
        record.runs[0].result = result
        record.runs[0].exitCode = request.exitCode
        if request.hasSucceeded { record.succeeded = record.reached }
        store(record, change)
    }

    private mutating func store(_ record: ScheduleRecord, _ change: ChangeContext) {
        tree.store(Body(key: ConsulSpace.schedule.stored(record.lock.bytes), value: record.value), change)
        revision = Revision(change.revision)
    }
}
