internal import ConcordDrivers
package import ConcordRaft

/// Notices that a member has committed entries and applies none of them.
package struct ApplyStall {
    private var stall: (index: LogIndex, since: UInt64, reportAt: UInt64)?

    package init() {}

    /// 0 while the member is current or makes progress.
    package func milliseconds(now: UInt64) -> UInt64 { stall.map { now - min(now, $0.since) } ?? 0 }

    /// - Returns: the duration of the stall, if it is time to report it.
    package mutating func update(applied: LogIndex, committed: LogIndex, now: UInt64) -> UInt64? {
        guard applied < committed else {
            stall = nil
            return nil
        }
        guard let known = stall, known.index == applied else {
            stall = (applied, now, now + ServerLimits.applyStalledMilliseconds)
            return nil
        }
        guard now >= known.reportAt else { return nil }
        stall?.reportAt = now + ServerLimits.applyStalledMilliseconds
        return now - known.since
    }
}
