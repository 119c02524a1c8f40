import ConcordModel
import ConcordRaft
package import ConcordReplica

/// What front ends know about their member, as of the replica's latest turn.
package struct MemberView: Sendable {
    package private(set) var status: StatusView
    package private(set) var access = AccessGate()
    /// Whether the member has had no leader for so long that its clients should look elsewhere.
    package private(set) var isInOutage = false
    /// When that will be, unless a leader appears; `nil` while there is one.
    package private(set) var outageAt: UInt64?
    /// When the member lost its leader; `nil` while there is one.
    private(set) var leaderlessSince: UInt64?
    package private(set) var isReady: Bool
    /// Whether the member has been ready at any time since it started.
    package private(set) var hasBeenReady: Bool
    /// Counts the refreshes.
    package private(set) var version: UInt64 = 0
    private let requiresTokens: Bool

    /// - Parameter requiresTokens: whether the member serves nobody until the cluster has its first token.
    package init(status: StatusView, requiresTokens: Bool = false, hasBeenReady: Bool = false) {
        self.status = status
        self.requiresTokens = requiresTokens
        isReady = MemberView.isReady(status)
        self.hasBeenReady = hasBeenReady || isReady
    }

    package mutating func refresh(_ replica: inout Replica, now: UInt64) {
        replica.refresh(&status, &access)
        version += 1
        isReady = MemberView.isReady(status)
        if isReady { hasBeenReady = true }
        outageAt = hasLeader ? nil : outageAt ?? now + replica.outageMilliseconds
        leaderlessSince = hasLeader ? nil : leaderlessSince ?? now
        isInOutage = now >= outageAt ?? .max
    }

    package var id: UInt128 { status.id.rawValue }
    package var hasLeader: Bool { status.raftStatus.leader != nil }
    package var isLeader: Bool { status.raftStatus.role == .leader }
    package var isDiverged: Bool { if case .diverged = status.agreement { true } else { false } }
    package var awaitsFirstToken: Bool { requiresTokens && !access.isEnabled }

    /// A member is ready if the cluster is formed, its state has not diverged, it knows a leader, and it has applied the
    /// first entry of that leader's term and the feature level that clients wait for.
    private static func isReady(_ status: StatusView) -> Bool {
        if case .diverged = status.agreement { return false }
        return status.clusterNumber != nil && status.raftStatus.leader != nil
            && status.epoch.rawValue == status.raftStatus.term.rawValue
            && status.featureLevel >= ModelLimits.featureLevelFloor
    }

    /// What the health routes of all protocols report. Requests are tried as soon as the member `isReady`.
    package var isHealthy: Bool { isReady ? !status.readsFail : false }

    /// Why `/readyz` fails.
    package var unreadyReason: String? {
        if isHealthy { return nil }
        if isReady { return "no linearizable read has recently worked at this member" }
        if status.clusterID == nil { return "the cluster is not formed yet: some listed members have not been reached" }
        if isDiverged { return "this member's state differs from the others' and is being replaced" }
        if !hasLeader { return "no leader is known" + (status.leaderlessReason.map { ": \($0)" } ?? "") }
        if status.epoch.rawValue == status.raftStatus.term.rawValue {
            return "the cluster is at feature level \(status.featureLevel), and this build serves from level "
                + "\(ModelLimits.featureLevelFloor) on"
        }
        return "the first entry of the leader's term is not applied here yet"
    }
}
