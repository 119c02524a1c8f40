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
    private let requiresTokens: Bool

    /// - Parameter requiresTokens: whether the member serves nobody until the cluster has its first token.
    package init(status: StatusView, requiresTokens: Bool = false) {
        self.status = status
        self.requiresTokens = requiresTokens
    }

    package mutating func refresh(_ replica: Replica, now: UInt64) {
        status = replica.status
        access = replica.accessGate
        outageAt = hasLeader ? nil : outageAt ?? now + replica.outageMilliseconds
        isInOutage = now >= outageAt ?? .max
    }

    package var id: UInt128 { status.id.rawValue }
    package var hasLeader: Bool { status.raftStatus.leader != nil }
    package var isLeader: Bool { status.raftStatus.role == .leader }
    package var isDiverged: Bool { status.agreement == .diverged }
    package var awaitsFirstToken: Bool { requiresTokens && !access.isEnabled }
    package var isReady: Bool { unreadyReason == nil }

    /// Why `/readyz` fails. A member is ready if the cluster is formed, its state has not diverged, it knows a leader,
    /// and it has applied the first entry of that leader's term.
    package var unreadyReason: String? {
        if status.clusterID == nil { return "the cluster is not formed yet: some listed members have not been reached" }
        if isDiverged { return "this member's state differs from the others' and is being replaced" }
        if !hasLeader { return "no leader is known" }
        if status.epoch.rawValue != status.raftStatus.term.rawValue {
            return "the first entry of the leader's term is not applied here yet"
        }
        return nil
    }
}
