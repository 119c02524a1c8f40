package import ConcordDrivers
internal import ConcordModel
package import ConcordState

/// Logs the changes of checks' statuses that the state has applied, up to a limit for each second. It also warns if
/// the state has checks that this member may not probe.
package struct CheckChangeLog {
    private let canProbe: Bool
    private var hasWarned = false
    private var wasReady = false
    /// The state's count of changes, and its revision, up to which all changes were logged or counted as left out.
    private var seenCount: UInt64 = 0
    private var seenRevision = Revision(0)
    private var secondEndsAt: UInt64 = 0
    private var linesLeft = 0
    private var omittedCount: UInt64 = 0

    /// - Parameter canProbe: whether the allow-list has any entry.
    package init(canProbe: Bool) {
        self.canProbe = canProbe
    }

    /// When `follow` must be called to report the changes that were left out.
    var nextDeadline: UInt64 { omittedCount > 0 ? secondEndsAt : .max }

    /// Call this after each turn, while its changes are the newest in the history.
    /// - Parameter leads: only the leader logs changes, because the others apply the same ones.
    package mutating func follow(
        _ state: borrowing StateMachine, isReady: Bool, leads: Bool, now: UInt64, log: some EventLog
    ) {
        // The turn that makes a member ready may have replayed old changes.
        let isLogging = leads && isReady && wasReady
        wasReady = isReady
        if isReady, !canProbe { warnOnce(checksCount: state.probedChecksCount, log: log) }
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

    private mutating func warnOnce(checksCount: Int, log: some EventLog) {
        defer { hasWarned = checksCount > 0 }
        guard checksCount > 0, !hasWarned else { return }
        log.warning(
            "probes_not_allowed",
            [
                ("checks", .number(UInt64(checksCount))),
                ("advice", "give every member the same --probe-allow; this one finds every target unreachable"),
            ])
    }
}

/// The server's log, or a test's record of it.
package protocol EventLog {
    func info(_ event: StaticString, _ fields: [(StaticString, LogValue)])
    func warning(_ event: StaticString, _ fields: [(StaticString, LogValue)])
}

extension Logger: EventLog {}
