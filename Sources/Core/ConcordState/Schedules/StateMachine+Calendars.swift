import ConcordModel

// Runs for the occurrences of a calendar, and for named times. Every occurrence comes from the command, so no member
// consults its zone database here. See docs/internals/decisions/0064.

/// An occurrence of an excerpt, which has the following one too.
private struct ExcerptEntry {
    let excerpt: CalendarExcerpt
    let index: Int

    init?(_ excerpt: CalendarExcerpt, _ index: Int?) {
        guard let index, (0..<max(0, excerpt.occurrences.count - 1)).contains(index) else { return nil }
        self.excerpt = excerpt
        self.index = index
    }

    var occurrence: DueTime { excerpt.occurrences[index] }
    var next: DueTime { excerpt.occurrences[index + 1] }
    var previous: Int64? { index == 0 ? nil : excerpt.occurrences[index - 1].time }

    func isNew(in record: ScheduleRecord) -> Bool { record.isNew(occurrence, previous: previous) }

    /// Whether the latest run was for this occurrence, and has not succeeded.
    func mayRetry(in record: ScheduleRecord) -> Bool {
        guard record.succeeded != record.reached, !isNew(in: record) else { return false }
        // By other zone files, that run's instant may belong to an earlier occurrence, which may have succeeded.
        let name = record.ledger?.reachedName ?? -1
        if occurrence.name == name || occurrence.time == record.reached && occurrence.name > name { return true }
        // The failed run of a period stands for no occurrence that has had a success before it.
        let successes = record.runs.filter { $0.result == .succeeded }.map(\.time) + [record.succeeded ?? -1]
        return record.ledger?.inherited != nil && record.isNew(next, previous: occurrence.time)
            && successes.allSatisfy { $0 < occurrence.time }
    }

    /// Counts the occurrences before this one that have had no success.
    func missedCount(in record: ScheduleRecord) -> UInt64 {
        guard isNew(in: record) else { return record.missedBefore }
        var count = record.missedBefore + (record.hasFailed ? 1 : 0)
        if index > 0, let backlog = excerpt.backlog, backlog.since == record.watchedSince { count += backlog.count }
        for (previous, passed) in zip(excerpt.occurrences, excerpt.occurrences[..<index].dropFirst())
        where passed.time > record.watchedSince && record.isNew(passed, previous: previous.time) {
            count += 1
        }
        return count
    }

    func answer(_ status: OperationResult.Status, at now: Int64, until end: Int64? = nil) -> RunAnswer {
        var answer = RunAnswer(status, at: now)
        answer.period = occurrence.time..<next.time
        answer.name = occurrence.name
        answer.wait = end.map { $0 - now }
        return answer
    }
}

extension StateMachine {
    mutating func start(_ request: OccurrenceStart, _ change: ChangeContext) throws(RefusalError) -> RunAnswer {
        try tree.checkKeyAndValue(request.lock, valueCount: 0, settings)
        if request.lease != OccurrenceStart.noLease || request.named != nil {
            try tree.leases.checkAlive(request.lease, change)
        }
        let old = schedule(of: request.lock)
        if let old, let run = run(in: old, of: request.lease) {
            // A result names its run by the token, so a token has only one run.
            guard run.result == .running, request.asks(for: run, in: old) else { throw RefusalError(.runInProgress) }
            return started(run, request)
        }
        let (now, tolerance) = (request.leaderTime, ScheduleLimits.calendarToleranceMilliseconds)
        try checkClocks(leader: now, caller: request.callerTime, tolerance: tolerance, reached: old?.reached)
        guard let named = request.named else {
            guard let calendar = request.timetable.calendar else { throw RefusalError(.invalidRequest) }
            try checkClocks(leader: now, caller: request.excerpt.time, tolerance: tolerance, reached: nil)
            return try startLatest(request, of: calendar, replacing: old, change)
        }
        guard let old, old.timetable.hasTimes(of: request.timetable) else {
            throw RefusalError(NamedRunRule.otherTimetable)
        }
        var record = old
        record.ledger = old.openedLedger
        var run = newRun(under: request.lock, request.lease, for: 0, at: now, change)
        if case .periods(let schedule) = request.timetable {
            try record.admit(&run, for: schedule.period(containing: named), of: schedule, retries: request.retries)
        } else {
            let index = request.excerpt.occurrences.firstIndex { $0.name == named }
            guard let entry = ExcerptEntry(request.excerpt, index) else { throw RefusalError(.invalidRequest) }
            try record.admit(&run, at: entry, retries: request.retries)
        }
        guard request.retries || run.periodStart > request.takeoverTime ?? .min else {
            throw RefusalError(NamedRunRule.beforeTakeover)
        }
        var answer = started(run, request)
        guard isFree(request.lock, for: request.lease) else {
            answer.status = .runBlocked
            answer.token = nil
            answer.wait = ScheduleLimits.namedWaitMilliseconds
            return answer
        }
        try begin(run, in: record, replacing: old, request.lease, change)
        return answer
    }

    private mutating func startLatest(
        _ request: OccurrenceStart, of calendar: JobCalendar, replacing old: ScheduleRecord?, _ change: ChangeContext
    ) throws(RefusalError) -> RunAnswer {
        let now = request.leaderTime
        guard let coming = ExcerptEntry(request.excerpt, request.excerpt.occurrences.firstIndex { $0.time > now })
        else {
            throw RefusalError(.invalidRequest)
        }
        var record = old ?? ScheduleRecord(lock: request.lock, timetable: request.timetable, began: -1)
        if featureLevel >= ScheduleLimits.keptMissesFeatureLevel, !record.timetable.hasTimes(of: request.timetable),
            let backlog = request.excerpt.backlog, backlog.since == record.watchedSince
        {
            let limit = UInt64(ScheduleLimits.timeMax)
            record.missedBefore = min(record.missedBefore + min(backlog.count, limit), limit)
        }
        let isConflict = record.change(to: request.timetable, at: now, keepsLedger: true)
        if old?.timetable.calendar == nil { record.alignInheritedRun(with: request.excerpt.occurrences) }
        var (answer, due) = record.decide(request, of: calendar, before: coming)
        // A calendar that took effect under clocks that were far ahead would not be watched until then.
        let isAhead = record.watchedSince > now + ScheduleLimits.calendarToleranceMilliseconds
        var passedOver: DueTime?
        if old?.timetable.hasTimes(of: request.timetable) != true || isAhead {
            record.watch(since: due.map { $0.occurrence.time - 1 } ?? now, isFirst: old == nil)
            // While two lines take turns, only the calls that warn of that say more.
            if isConflict || record.ledger?.conflictAt == nil {
                passedOver = request.excerpt.occurrences.last { record.passesOver($0) }
            }
        }
        if let due, !request.retries, due.occurrence.time <= request.takeoverTime ?? .min {
            var run = lostRun(for: due.occurrence.time, at: now, change)
            run.name = due.occurrence.name
            record.advance(to: run, missed: due.missedCount(in: record))
            record.add(run, choosesRoom: true)
            try storeIfThereIsRoom(record, replacing: old, change)
            answer = due.answer(.runSkipped, at: now, until: coming.occurrence.time)
        } else if let due, request.lease != OccurrenceStart.noLease, isFree(request.lock, for: request.lease) {
            var run = newRun(under: request.lock, request.lease, for: due.occurrence.time, at: now, change)
            run.name = due.occurrence.name
            record.advance(to: run, missed: due.missedCount(in: record))
            try begin(run, in: record, replacing: old, request.lease, change)
            answer = started(run, request)
        } else {
            if record != old { try storeIfThereIsRoom(record, replacing: old, change) }
            let waitersCount = locks.locks.record(request.lock.bytes)?.waitersCount ?? 0
            if let due, now - due.occurrence.time >= ScheduleLimits.punctualMilliseconds,
                waitersCount >= ScheduleLimits.standbysMax
            {
                answer.wait = 0
            }
        }
        answer.isConflict = isConflict
        answer.passedOver = passedOver?.name
        return answer
    }

    /// In a full state, a change goes unrecorded rather than failing a call that starts nothing.
    mutating func storeIfThereIsRoom(
        _ record: ScheduleRecord, replacing old: ScheduleRecord?, _ change: ChangeContext
    ) throws(RefusalError) {
        if old == nil { try checkShare(of: .schedules) }
        if (try? checkCapacity(for: record, replacing: old, change)) != nil { storeAndCharge(record, change) }
    }

    private func started(_ run: ScheduledRun, _ request: OccurrenceStart) -> RunAnswer {
        var answer = RunAnswer(.runStarted, at: run.startedAt)
        answer.token = Int64(clamping: run.token.rawValue)
        answer.name = run.name
        if case .periods(let schedule) = request.timetable {
            answer.period = schedule.period(containing: run.periodStart)
        } else {
            let next = request.excerpt.occurrences.first { $0.time > run.periodStart && $0.name > run.name ?? -1 }
            answer.period = run.periodStart..<(next?.time ?? run.periodStart)
        }
        return answer
    }
}

extension OccurrenceStart {
    /// Whether this request could be the one that has started the run.
    fileprivate func asks(for run: ScheduledRun, in record: ScheduleRecord) -> Bool {
        // Another line may have called since.
        guard record.timetable.hasTimes(of: timetable) || record.ledger?.previous?.hasTimes(of: timetable) == true
        else { return false }
        guard let named else { return run.kind == .regular && run.name != nil }
        guard case .periods(let schedule) = timetable else { return run.kind != .regular && run.name == named }
        return run.kind != .regular && run.name == nil
            && run.periodStart == schedule.period(containing: named).lowerBound
    }
}

extension ScheduleRecord {
    /// Returns the occurrence that should start, if any, and the answer for the case that it does not.
    fileprivate func decide(_ request: OccurrenceStart, of calendar: JobCalendar, before coming: ExcerptEntry)
        -> (answer: RunAnswer, due: ExcerptEntry?)
    {
        let (now, next) = (request.leaderTime, coming.occurrence.time)
        let margin = min((next - (coming.previous ?? 0)) / 10, ScheduleLimits.earlyMillisecondsMax)
        let early = coming.answer(.runEarly, at: now, until: next)
        guard now + margin < next else { return (early, nil) }
        let latest = ExcerptEntry(request.excerpt, coming.index - 1)
        var skip = (latest ?? coming).answer(.runSkipped, at: now, until: next)
        // A machine whose clock is further ahead has called for the coming occurrence all the same.
        let isForComing = (request.callerTime ?? now) + margin >= next
        if let latest, latest.occurrence.time > request.after ?? -1 {
            // It still takes a recent one, or it would never run a job that is more frequent than its clock is ahead.
            if isForComing, now - latest.occurrence.time > ScheduleLimits.calendarToleranceMilliseconds {
                return (early, nil)
            }
            if request.retries, latest.mayRetry(in: self) {
                return (latest.answer(.runBlocked, at: now, until: next), latest)
            }
            if latest.isNew(in: self) {
                let limit = latest.occurrence.time + calendar.startLimit
                if now <= limit { return (latest.answer(.runBlocked, at: now, until: min(limit, next)), latest) }
                skip.isTooLate = true
            }
        }
        return (isForComing ? early : skip, nil)
    }

    /// Completes a run for a named occurrence, and moves the record on if that is the latest.
    fileprivate mutating func admit(_ run: inout ScheduledRun, at entry: ExcerptEntry, retries: Bool)
        throws(RefusalError)
    {
        let occurrence = entry.occurrence
        guard occurrence.time <= run.startedAt else { throw RefusalError(NamedRunRule.inFuture) }
        run.periodStart = occurrence.time
        run.name = occurrence.name
        let isOpen = entry.isNew(in: self) && occurrence.time > watchedSince || passesOver(occurrence)
        if isOpen || retries && entry.mayRetry(in: self) {
            run.kind = .named
            return advance(to: run, missed: entry.missedCount(in: self))
        }
        run.kind = .makeUp
        try checkMakeUp(at: occurrence.time, retries: retries) {
            $0.name == occurrence.name || $0.periodStart == occurrence.time
        }
        // Other zone files may put an occurrence among the kept runs although it lies before them, or is still to come.
        guard occurrence.name > ledger?.horizonName ?? -1 else { throw RefusalError(NamedRunRule.beforeRecords) }
        guard occurrence.name <= ledger?.reachedName ?? .max else { throw RefusalError(NamedRunRule.inFuture) }
    }

    fileprivate mutating func admit(
        _ run: inout ScheduledRun, for period: Range<Int64>, of schedule: Schedule, retries: Bool
    ) throws(RefusalError) {
        guard period.lowerBound <= run.startedAt else { throw RefusalError(NamedRunRule.inFuture) }
        run.periodStart = period.lowerBound
        if isDue(period, retries: retries) {
            run.kind = .named
            return advance(to: run, missed: missedCount(of: schedule, at: period.lowerBound))
        }
        guard !period.contains(reached) else { throw RefusalError(NamedRunRule.hasRun) }
        run.kind = .makeUp
        try checkMakeUp(at: period.lowerBound, retries: retries) { period.contains($0.time) }
    }
}
