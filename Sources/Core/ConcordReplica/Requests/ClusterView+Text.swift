import ConcordRaft

// Status fields as plain numbers and strings, so that front ends need not import ConcordRaft.

extension StatusView {
    /// The member id as 32 hex digits.
    package var memberText: String { id.description }
    /// The cluster id as 32 hex digits; `nil` until the cluster is formed.
    package var clusterText: String? { clusterID?.description }
    package var leaderText: String? { raftStatus.leader?.description }
    package var termNumber: UInt64 { raftStatus.term.rawValue }
    package var commitNumber: UInt64 { commitIndex.rawValue }
    package var appliedNumber: UInt64 { appliedIndex.rawValue }
    package var lastNumber: UInt64 { lastIndex.rawValue }
    package var comparedNumber: UInt64 { comparedIndex.rawValue }

    /// The role's name in the HTTP API.
    package var roleName: String {
        switch raftStatus.role {
        case .follower: "follower"
        case .preCandidate: "pre_candidate"
        case .candidate: "candidate"
        case .leader: "leader"
        }
    }
}

extension ClusterView {
    /// The cluster id as 32 hex digits.
    package var clusterText: String { clusterID.description }
    package var leaderText: String? { leader?.description }
}

extension LeaderView {
    /// The leader's id as 32 hex digits.
    package var idText: String { id.description }
    package var termNumber: UInt64 { term.rawValue }
}

extension ClusterView.Member {
    /// The member id as 32 hex digits.
    package var idText: String { id.description }
    package var matchNumber: UInt64? { matchIndex?.rawValue }
    package var isObserver: Bool { role == .observer }

    /// The role's name in the HTTP API. Released programs count every member that is no learner as a voter.
    package var roleName: String {
        switch role {
        case .voter: "voter"
        case .learner, .observer: "learner"
        case .incoming: "incoming"
        case .outgoing: "outgoing"
        }
    }
}
