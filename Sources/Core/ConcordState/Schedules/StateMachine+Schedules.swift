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
    var hasCalendars: Bool { featureLevel >= ScheduleLimits.calendarsFeatureLevel }

    // MARK: Queries

    package func schedule(of lock: Key) -> ScheduleRecord? {
        tree.nodes.record(ConsulSpace.schedule.stored(lock.bytes))?.schedule().map(notingLoss)
    }

    /// Returns the schedules at and below a path, each with its runs only as far as the latest that has ended.
    package func schedules(below path: Key) -> [ScheduleRecord] {
        tree.nodes.compactMap(startingWith: ConsulSpace.schedule.stored(path.bytes)) { $0.schedule(runsMax: 2) }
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
        if let run = record.runs.first, run.result == .running, run.token.rawValue != token {
            record.runs[0].result = .lost
        }
        return record
    }

    // MARK: Operations

    mutating func perform(_ operation: ScheduleOperation, _ change: ChangeContext) throws(RefusalError) -> Outcome {
        switch operation {
        case .start(let request):
            let answer = try start(request, change)
            return Outcome(revision: revision, verdict: .applied(answer.results))
        case .startOccurrence(let request):
            let answer = try start(request, change)
            return Outcome(revision: revision, verdict: .applied(answer.results))
        case .finish(let request): try finish(request, change)
        case .forget(let lock):
            guard let record = schedule(of: lock) else { throw RefusalError(.notFound) }
            guard record.runs.first?.result != .running else { throw RefusalError(.runInProgress) }
            tree.remove(Key(ConsulSpace.schedule.stored(lock.bytes)), change)
            revision = Revision(change.revision)
        }
        return outcome(.scheduleChanged, number: nil)
    }

    private mutating func start(_ request: RunStart, _ change: ChangeContext) throws(RefusalError) -> RunAnswer {
        let old = try schedule(of: request.lock, askedBy: request.lease, change)
        let level = old?.needsFirstMargin == true ? ScheduleLimits.featureLevel : featureLevel
        if let run = run(in: old, of: request.lease) {
            guard run.kind == .regular, run.name == nil else { throw RefusalError(.runInProgress) }
            // Since level 5, a holder may go on from period to period under one token.
            if run.result == .running { return request.answer(.runStarted, level: level, run) }
        }
        let (now, schedule) = (request.leaderTime, request.schedule)
        try checkClocks(
            leader: now, caller: request.callerTime, tolerance: schedule.tolerance,
            reached: old?.reached, early: schedule.early(atLevel: level))
        let period = schedule.period(startedAt: now, level: level)
        if let old, !old.isDue(period, retries: request.retries) {
            var answer = request.answer(.runSkipped, level: level)
            // Monitoring follows a new schedule even before its first run.
            guard old.timetable != .periods(schedule) else { return answer }
            var record = old
            answer.isConflict = record.change(to: .periods(schedule), at: now, keepsLedger: hasCalendars)
            // In a full state, the change goes unrecorded rather than failing a call that has nothing to do.
            if !hasCalendars || (try? checkCapacity(for: record, replacing: old, change)) != nil {
                store(record, change)
            }
            return answer
        }
        let isLost = !request.retries && period.lowerBound <= request.takeoverTime ?? .min
        guard isLost || isFree(request.lock, for: request.lease) else {
            return request.answer(.runBlocked, level: level)
        }

        let run =
            isLost
            ? lostRun(for: period.lowerBound, at: now, change)
            : newRun(under: request.lock, request.lease, for: period.lowerBound, at: now, change)
        var record = old ?? ScheduleRecord(lock: request.lock, timetable: .periods(schedule), began: run.time)
        // Nothing tells when a schedule was changed, so a gap counts only as far as both schedules have missed it.
        var missed = record.missedBefore + (record.hasFailed ? 1 : 0)
        if case .periods(let before) = record.timetable { missed = record.missedCount(of: before, at: run.time) }
        var answer = isLost ? request.answer(.runSkipped, level: level) : request.answer(.runStarted, level: level, run)
        answer.isConflict = record.change(to: .periods(schedule), at: now, keepsLedger: hasCalendars)
        record.advance(to: run, missed: Swift.min(missed, record.missedCount(of: schedule, at: run.time)))
        if isLost {
            record.add(run, choosesRoom: true)
            try storeIfThereIsRoom(record, replacing: old, change)
        } else {
            try begin(run, in: record, replacing: old, request.lease, change)
        }
        return answer
    }

    // MARK: The steps of every start

    func schedule(of lock: Key, askedBy lease: LeaseID, _ change: ChangeContext) throws(RefusalError) -> ScheduleRecord?
    {
        try tree.checkKeyAndValue(lock, valueCount: 0, settings)
        try tree.leases.checkAlive(lease, change)
        return schedule(of: lock)
    }

    /// Returns the run under whose token the lease holds the lock. It may have ended.
    func run(in record: ScheduleRecord?, of lease: LeaseID) -> ScheduledRun? {
        guard let record, let run = record.runs.first, let holder = locks.locks.record(record.lock.bytes) else {
            return nil
        }
        return holder.lease == lease && holder.token == run.token.rawValue ? run : nil
    }

    /// A run that is recorded far in the future would block the job until then, so one clock is not trusted alone.
    func checkClocks(leader now: Int64, caller: Int64?, tolerance: Int64, reached: Int64?, early: Int64 = 0)
        throws(RefusalError)
    {
        if let caller, abs(caller - now) > tolerance { throw RefusalError(.clocksDisagree, number: UInt64(now)) }
        if let reached, reached > now + early + tolerance {
            throw RefusalError(.runInFuture, number: UInt64(reached - now))
        }
    }

    func isFree(_ lock: Key, for lease: LeaseID) -> Bool { locks.locks.record(lock.bytes)?.lease ?? lease == lease }

    func newRun(under lock: Key, _ lease: LeaseID, for time: Int64, at now: Int64, _ change: ChangeContext)
        -> ScheduledRun
    {
        ScheduledRun(
            token: Revision(locks.locks.record(lock.bytes)?.token ?? change.revision), periodStart: time,
            startedAt: now, clock: clock...clock, process: tree.leases.record(lease)?.process ?? [])
    }

    /// Stands for a run that the old cluster may have started between its backup and the takeover.
    func lostRun(for time: Int64, at now: Int64, _ change: ChangeContext) -> ScheduledRun {
        var run = ScheduledRun(
            token: Revision(change.revision), periodStart: time, startedAt: now, clock: clock...clock, process: [])
        run.result = .lost
        return run
    }

    /// Gives the lock to the lease, and stores the record with the run added.
    mutating func begin(
        _ run: ScheduledRun, in record: ScheduleRecord, replacing old: ScheduleRecord?, _ lease: LeaseID,
        _ change: ChangeContext
    ) throws(RefusalError) {
        var record = record
        record.add(run, choosesRoom: hasCalendars)
        try checkCapacity(for: record, replacing: old, change)
        let claim = LockClaimRequest(lock: record.lock, lease: lease)
        _ = try locks.acquire(claim, &tree.leases, clock: clock, settings, change)
        storeAndCharge(record, change)
    }

    mutating func storeAndCharge(_ record: ScheduleRecord, _ change: ChangeContext) {
        store(record, change)
        tree.charges.charge(.schedules, ConsulSpace.schedule.stored(record.lock.bytes), to: sender.account)
    }

    func checkCapacity(
        for record: ScheduleRecord, replacing old: ScheduleRecord?, _ change: ChangeContext
    ) throws(RefusalError) {
        if old == nil { try checkShare(of: .schedules) }
        let keyBytes = old == nil ? 2 + record.lock.count : 0
        let claimBytes = record.lock.count + Int(StateLimits.claimBytes)
        try tree.checkCapacity(
            nodes: old == nil ? 1 : 0, bytesAdded: keyBytes + record.value.count + claimBytes,
            bytesRemoved: old?.value.count ?? 0, reserve: hasShares ? .whole : .none, settings, change)
    }

    // MARK: Results

    private mutating func finish(_ request: RunFinish, _ change: ChangeContext) throws(RefusalError) {
        let holder = locks.locks.record(request.lock.bytes)
        guard holder?.lease == request.lease, holder?.token == request.token.rawValue else {
            throw RefusalError(.staleToken, number: holder?.token)
        }
        guard var record = schedule(of: request.lock), record.runs.first?.token == request.token else {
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
        if request.hasSucceeded, record.runs[0].kind == .makeUp {
            // What came before the calendar took effect was never counted as missed.
            let wasExpected = record.runs[0].periodStart > record.ledger?.since ?? -1
            if wasExpected { record.missedBefore -= Swift.min(1, record.missedBefore) }
        } else if request.hasSucceeded {
            record.succeeded = record.reached
        }
        store(record, change)
    }

    private mutating func store(_ record: ScheduleRecord, _ change: ChangeContext) {
        tree.store(Body(key: ConsulSpace.schedule.stored(record.lock.bytes), value: record.value), change)
        revision = Revision(change.revision)
    }
}

extension RunStart {
    /// - Parameter level: the feature level whose early margin applies.
    fileprivate func answer(_ status: OperationResult.Status, level: UInt16, _ run: ScheduledRun? = nil) -> RunAnswer {
        var answer = RunAnswer(status, at: run?.startedAt ?? leaderTime)
        answer.token = run.map { Int64(clamping: $0.token.rawValue) }
        let period = schedule.period(startedAt: answer.time, level: level)
        if period != schedule.period(startedAt: answer.time, level: ScheduleLimits.featureLevel) {
            answer.period = period
        }
        return answer
    }
}

extension ScheduleRecord {
    /// Whether the latest run began earlier than level 6 allows. The narrower margin would skip that line's next call.
    fileprivate var needsFirstMargin: Bool {
        latestRun.map { $0.periodStart - $0.startedAt > ScheduleLimits.earlyMillisecondsMax } ?? false
    }
}
