internal import ConcordDrivers
internal import ConcordModel
internal import ConcordState

/// Logs the changes of checks' statuses that the state has applied, up to a limit for each second.
struct CheckChangeLog {
    /// The state's count of changes, and its revision, up to which all changes were logged or counted as left out.
    private var seenCount: UInt64 = 0
    private var seenRevision = Revision(0)
    private var secondEndsAt: UInt64 = 0
    private var linesLeft = 0
    private var omittedCount: UInt64 = 0

    /// When `follow` must be called to report the changes that were left out.
    var nextDeadline: UInt64 { omittedCount > 0 ? secondEndsAt : .max }

    /// Call this after each turn, while its changes are the newest in the history.
    /// - Parameter isLogging: whether this member leads. The others apply the same changes, and replay old ones.
    mutating func follow(_ state: borrowing StateMachine, isLogging: Bool, now: UInt64, log: Logger) {
        // The count starts again with a snapshot.
        let newCount = state.checkChangesCount - min(seenCount, state.checkChangesCount)
        let after = seenRevision
        seenCount = state.checkChangesCount
        seenRevision = state.revision
        if now >= secondEndsAt, omittedCount > 0 {
            log.info("check_changes_omitted", [("count", .number(omittedCount))])
            omittedCount = 0
        }
        guard newCount > 0, isLogging else { return }
        if now >= secondEndsAt {
            secondEndsAt = now + 1000
            linesLeft = ServerLimits.checkChangeLinesPerSecond
        }
        var loggedCount: UInt64 = 0
        for (service, change) in state.statusChanges(after: after, limit: linesLeft) {
            guard case .status(let check, let status, let reason) = change.kind else { continue }
            log.info(
                "check_changed",
                [
                    ("service", .text(String(decoding: service, as: UTF8.self))),
                    ("instance", .text(String(decoding: change.id, as: UTF8.self))), ("check", .text(check)),
                    ("status", .text(status.name)), ("reason", .text(reason)),
                ])
            linesLeft -= 1
            loggedCount += 1
        }
        omittedCount += newCount - min(loggedCount, newCount)
    }
}
