import ConcordModel

extension ScheduleRecord {
    /// Makes the record follow another timetable.
    /// - Parameter keepsLedger: whether the feature level allows a ledger.
    /// - Returns: whether to warn the caller that this is the timetable which the present one had replaced, as with two
    ///   lines on one lock. Cron mails each warning, so there is one in an hour.
    mutating func change(to new: Timetable, at now: Int64, keepsLedger: Bool) -> Bool {
        defer { timetable = new }
        guard keepsLedger, !new.hasTimes(of: timetable) else { return false }
        var ledger = openedLedger
        let isConflict = ledger.previous?.hasTimes(of: new) == true
        let hour = ScheduleLimits.rolloutMilliseconds
        let hasWarned = ledger.conflictAt.map { $0 / hour } == now / hour
        if !isConflict { ledger.changedAt = now }
        ledger.isReverted = isConflict && !ledger.isReverted
        ledger.conflictAt = isConflict ? now : nil
        ledger.previous = timetable
        // The old timetable's runs may have done the work of the new periods. For a calendar, `watch` sees to that.
        if new.calendar == nil { ledger.horizon = max(ledger.horizon, reached) }
        if timetable.calendar.flatMap({ new.calendar?.hasZone(of: $0) }) != true { ledger.reachedName = nil }
        if case .periods(let schedule) = timetable, new.calendar != nil, let run = latestRun, run.name == nil {
            let period = schedule.period(containing: reached)
            // A run that was early for its period was made for an occurrence before that period.
            let start = min(period.lowerBound, run.startedAt - ScheduleLimits.firstEarlyMillisecondsMax)
            ledger.inherited = max(-1, start)..<period.upperBound
        }
        self.ledger = ledger
        return isConflict && !hasWarned
    }

    /// Lets the inherited run stand for an occurrence shortly before its period, as a zone east of UTC or summer time puts
    /// it there. Otherwise the run would use up the following one, which is almost a period later.
    mutating func alignInheritedRun(with occurrences: [DueTime]) {
        guard let period = ledger?.inherited,
            let first = occurrences.firstIndex(where: { $0.time >= period.lowerBound }), first > 0
        else { return }
        let (before, after) = (occurrences[first - 1].time, occurrences[first].time)
        let distance = reached - before
        guard after - before > ScheduleLimits.zonelessGapMillisecondsMax, distance < after - reached,
            distance <= Int64(period.count) / ScheduleLimits.inheritedRunDivisor
        else { return }
        ledger?.inherited = before..<after
    }

    /// Expects runs only for the occurrences after `time`. The records still vouch for all times after the latest run.
    /// - Parameter isFirst: whether this is the job's first call, before which plain cron may have run it.
    mutating func watch(since time: Int64, isFirst: Bool) {
        var ledger = openedLedger
        ledger.since = time
        ledger.horizon = max(
            isFirst ? time : min(time, ledger.horizon), reached, (ledger.inherited?.upperBound ?? 0) - 1)
        ledger.horizonName = ledger.reachedName
        self.ledger = ledger
    }

    /// Makes the period or occurrence of a run the latest one.
    /// - Parameter missed: how many before it have had no success.
    mutating func advance(to run: ScheduledRun, missed: UInt64) {
        missedBefore = min(missed, UInt64(ScheduleLimits.timeMax))
        if runs.isEmpty { began = run.time }
        reached = max(reached, run.time)
        let name = run.name.map { max($0, ledger?.reachedName ?? $0) }
        ledger?.reachedName = name
        ledger?.inherited = nil
    }

    /// - Parameter choosesRoom: whether an attempt that another has followed makes room, or else the run for the earliest
    ///   time. Otherwise the oldest run does.
    mutating func add(_ run: ScheduledRun, choosesRoom: Bool) {
        if choosesRoom, runs.count == ScheduleLimits.runsMax, let index = runs.indices.last(where: isSuperseded) {
            runs.remove(at: index)
        }
        if runs.count == ScheduleLimits.runsMax {
            // Runs that make up for earlier times must not push out a later one, which would close all times before it.
            let earliest = choosesRoom ? runs.indices.reversed().min { runs[$0].time < runs[$1].time } : nil
            let dropped = runs.remove(at: earliest ?? runs.count - 1)
            ledger?.close(through: dropped)
        }
        runs.insert(run, at: 0)
    }

    private func isSuperseded(_ index: Int) -> Bool {
        let run = runs[index]
        return run.result != .succeeded
            && runs[..<index].contains { $0.periodStart == run.periodStart && $0.name == run.name }
    }

    /// Checks that the kept runs allow another for a time before the latest.
    /// - Parameter isForIt: whether a run was for that time.
    func checkMakeUp(at time: Int64, retries: Bool, isForIt: (ScheduledRun) -> Bool) throws(RefusalError) {
        guard !runs.contains(where: { isForIt($0) && (!retries || $0.result == .succeeded) }) else {
            throw RefusalError(NamedRunRule.hasRun)
        }
        guard time > openedLedger.horizon else { throw RefusalError(NamedRunRule.beforeRecords) }
    }
}

extension ScheduleLedger {
    /// Stops vouching for the times up to that of a run which is no longer kept.
    fileprivate mutating func close(through run: ScheduledRun) {
        // The name of an earlier calendar's run may be of another zone.
        if let name = run.name, run.time > min(horizon, since) { horizonName = max(name, horizonName ?? name) }
        horizon = max(horizon, run.time)
    }
}

extension RefusalError {
    init(_ rule: NamedRunRule) { self.init(.namedRunRule, number: rule.rawValue) }
}
