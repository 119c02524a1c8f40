package import ConcordModel

/// What a probe or a round says about a target.
package struct Finding: Sendable {
    package var status: CheckStatus
    /// Short enough for a log entry or a peer message, whatever the prober said.
    package var reason: String

    /// Returns `nil` for a void result.
    package init?(_ result: ProbeResult) {
        switch result {
        case .answered(let status, let reason), .unanswered(let status, let reason):
            self.status = status
            self.reason = HealthCheck.shortened(reason)
        case .void: return nil
        }
    }

    /// Whether the prober's own allow-list kept it from the target, which then may well be alive.
    var isRefusedByAllowList: Bool { reason.contains("--probe-allow") }
}

/// Counts a check's rounds in a row, and decides when they change its status. Void rounds never get here, so they
/// neither extend nor end a streak.
package struct CheckStreak: Sendable {
    /// The latest finding of a good streak, or the latest of the worst findings of a bad one.
    private var finding: Finding?
    /// The good or bad rounds in a row.
    private var count = 0
    /// The rounds in a row with the status of `finding`; meaningful only in a good streak.
    private var sameCount = 0
    private var riseFactor = 1
    private var recoveredAt: UInt64?

    package init() {}

    package mutating func add(_ new: Finding) {
        if finding?.status.isGood != new.status.isGood {
            finding = nil
            count = 0
        }
        count += 1
        sameCount = finding?.status == new.status ? sameCount + 1 : 1
        if new.status.isGood || new.status >= finding?.status ?? .passing { finding = new }
    }

    /// Whether some bad rounds have been counted, but too few to change the status.
    func isFalling(_ schedule: ProbeSchedule) -> Bool { finding?.status.isGood == false && count < schedule.fall }

    /// Returns the finding that should replace the replicated status, if any.
    /// - Parameter status: `nil` if the check has had no result yet.
    package func change(from status: CheckStatus?, _ schedule: ProbeSchedule) -> Finding? {
        guard let finding, let status else { return finding }
        if status == .passing, isFalling(schedule), count >= schedule.warn ?? .max {
            return Finding(.answered(.warning, reason: finding.reason))
        }
        let isDue =
            switch (status.isGood, finding.status.isGood) {
            case (true, false): count >= schedule.fall
            case (false, true): count >= min(schedule.rise * riseFactor, HealthLimits.rounds.upperBound)
            case (false, false): finding.status > status && count >= schedule.fall
            case (true, true):
                finding.status != status && sameCount >= (finding.status > status ? schedule.fall : schedule.rise)
            }
        return isDue ? finding : nil
    }

    /// Records that the replicated status has turned from bad to good, or the reverse.
    /// A check of Consul's API is not damped, because its client expects its own thresholds.
    package mutating func turned(good isGood: Bool, _ check: CheckDefinition, now: UInt64) {
        guard check.label.isEmpty else { return }
        guard !isGood else { return recoveredAt = now }
        let isFlapping = recoveredAt.map { now - $0 < HealthLimits.flappingMilliseconds } ?? false
        riseFactor = isFlapping ? min(2 * riseFactor, HealthLimits.rounds.upperBound) : 1
    }
}
