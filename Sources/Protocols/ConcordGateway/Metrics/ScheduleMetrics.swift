import ConcordModel
package import ConcordState

extension MetricsText {
    /// Writes three series for each schedule. They follow from the state and this member's clock, so a period counts
    /// as missed even if no machine is left to ask for it.
    package mutating func addSchedules(_ state: StateMachine, wallMilliseconds: UInt64) {
        let now = min(Int64(clamping: wallMilliseconds), ScheduleLimits.timeMax)
        let records = state.schedules(below: .root)
        let labels: [Labels] = records.map { [("lock", $0.lock.text)] }
        let owed = records.map(\.owedPeriod)
        begin(.gauge, "concord_schedule_missed_periods", "Periods that have ended without a successful run.")
        for (record, labels) in zip(records, labels) { sample(record.missedCount(at: now), labels) }
        begin(.gauge, "concord_schedule_due_seconds", "Time since the first period after the latest success began.")
        for (period, labels) in zip(owed, labels) { sample(Double(max(0, now - period.lowerBound)) / 1000, labels) }
        begin(.gauge, "concord_schedule_period_seconds", "The length of that period.")
        for (period, labels) in zip(owed, labels) { sample(Double(period.count) / 1000, labels) }
    }
}
