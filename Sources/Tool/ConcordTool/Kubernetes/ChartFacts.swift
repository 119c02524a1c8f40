/// How far an installation has come. The key `id` of the secret `NAME-cluster` holds it, and only the controller writes it.
///
///     absent ──> founding ─────────────────> running
///        └─────> restoring <──> restored ──────┘
///                    ^──── all volumes are lost ┘
package enum ChartStage: Equatable, Sendable {
    case absent
    /// The first three members may form a cluster.
    case founding
    /// A backup is being written to the first member's volume, and no member may start.
    case restoring
    /// The first member may start on the restored data.
    case restored
    case running(cluster: String)

    package init(id: String?) {
        switch id {
        case nil, "": self = .absent
        case "new": self = .founding
        case "restoring": self = .restoring
        case "restored": self = .restored
        case let id?: self = .running(cluster: id)
        }
    }

    package var id: String {
        switch self {
        case .absent: ""
        case .founding: "new"
        case .restoring: "restoring"
        case .restored: "restored"
        case .running(let cluster): cluster
        }
    }
}

/// What the controller has seen of an installation. A number is the ordinal of a pod, its claim and its member.
package struct ChartFacts: Sendable {
    package struct Pod: Equatable, Sendable {
        package enum State: Sendable {
            /// It has found its volume empty, and has not started a member.
            case empty
            /// No member answers in it.
            case down
            /// Its member has exited, because it is no longer part of the cluster.
            case removed
            case unready
            case ready
            case terminating
        }

        package var state: State
        /// Whether it was made from an earlier template.
        package var isOutdated: Bool

        package init(_ state: State, isOutdated: Bool) {
            self.state = state
            self.isOutdated = isOutdated
        }
    }

    package struct Member: Equatable, Sendable {
        package var id: String
        /// `nil` for a member outside the StatefulSet.
        package var number: Int?
        package var isVoter: Bool
        /// Whether the leader hears it.
        package var isHeard: Bool
        package var isLeader: Bool

        package init(id: String, number: Int?, isVoter: Bool, isHeard: Bool, isLeader: Bool) {
            self.id = id
            self.number = number
            self.isVoter = isVoter
            self.isHeard = isHeard
            self.isLeader = isLeader
        }
    }

    package struct Cluster: Equatable, Sendable {
        package var id: String
        package var members: [Member]
        /// The pods that the membership change in progress adds, or `nil` without a change.
        package var joining: [Int]?

        package init(id: String, members: [Member], joining: [Int]?) {
            self.id = id
            self.members = members
            self.joining = joining
        }
    }

    /// The Deployment that writes a backup to the first member's volume.
    package enum Restorer: Sendable {
        /// It has no pod, and is to have none.
        case off
        case stopping
        case working
        case done
    }

    /// The value `replicas`.
    package var wanted: Int
    /// The value `restore.backup`.
    package var backup: String?
    /// A value of `restore.backup` that has been restored, or was set while the cluster served.
    package var spentBackup: String?
    package var stage = ChartStage.absent
    /// Whether an earlier cluster has left its admin token, although none is recorded.
    package var hasLostRecord = false
    /// The StatefulSet's count of replicas.
    package var scale = 0
    /// Whether all pods have been ready for some seconds.
    package var isSettled = false
    package var pods: [Int: Pod] = [:]
    package var claims: Set<Int> = []
    /// Those of `claims` that are being deleted.
    package var leavingClaims: Set<Int> = []
    /// Whether the first claim is one that the controller has created for a restore.
    package var hasRestoreClaim = false
    /// `nil` if the chart has none.
    package var restorer: Restorer?
    /// `nil` unless a leader has answered.
    package var cluster: Cluster?

    package init(wanted: Int) {
        self.wanted = wanted
    }
}

/// The controller's next step.
package enum ChartAction: Equatable, Sendable {
    case rest
    case wait(String)
    /// Creates the keys if this is the first stage, and records the stage.
    case enter(ChartStage)
    case noteSpent(backup: String?)
    case scale(to: Int)
    case runRestorer(Bool)
    /// Respects the disruption budget, so it cannot coincide with the drain of a node.
    case evict(Int)
    /// For a pod in which no member runs, whose eviction the budget may refuse.
    case deletePod(Int)
    /// Deletes the claim, and its pod if there is one.
    case deleteClaim(Int)
    case createRestoreClaim
    case removeMembers([String])
    case cancelChange
}
