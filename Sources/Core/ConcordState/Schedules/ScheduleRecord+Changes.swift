import ConcordModel

extension ScheduleRecord {
    /// Makes the record follow another timetable.
    /// - Parameter keepsLedger: whether the feature level allows a ledger.
    /// - Returns: whether that is the timetable which the present one had replaced, as with two lines on one lock.
    mutating func change(to new: Timetable, at now: Int64, keepsLedger: Bool) -> Bool {
        defer { timetable = new }
        guard keepsLedger, !new.hasTimes(of: timetable) else { return false }
        var ledger = openedLedger
        let isConflict = ledger.previous?.hasTimes(of: new) == true
        if isConflict { ledger.conflictsCount &+= 1 }
        ledger.conflictAt = isConflict ? now : nil
        ledger.previous = timetable
        if new.calendar?.zone != timetable.calendar?.zone { ledger.reachedName = nil }
        if case .periods(let schedule) = timetable, new.calendar != nil, let run = latestRun, run.name == nil {
            let period = schedule.period(containing: reached)
            // A run that was early for its period was made for an occurrence before that period.
            let start = min(period.lowerBound, run.startedAt - ScheduleLimits.firstEarlyMillisecondsMax)
            ledger.inherited = max(-1, start)..<period.upperBound
        }
        self.ledger = ledger
        return isConflict
    }

    /// Expects runs only for the occurrences after `time`, and vouches only for those.
    mutating func watch(since time: Int64) {
        var ledger = openedLedger
        ledger.since = time
        ledger.horizon = max(time, reached, (ledger.inherited?.upperBound ?? 0) - 1)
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

    mutating func add(_ run: ScheduledRun) {
        if runs.count == ScheduleLimits.runsMax {
            let dropped = runs.removeLast()
            if let horizon = ledger?.horizon { ledger?.horizon = max(horizon, dropped.time) }
        }
        runs.insert(run, at: 0)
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

extension RefusalError {
    init(_ rule: NamedRunRule) { self.init(.namedRunRule, number: rule.rawValue) }
}
