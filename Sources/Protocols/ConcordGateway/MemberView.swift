internal import ConcordEndpoints
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica

extension StatusView {
    /// The result of `/readyz`. A member is ready if the cluster is formed, its state has not diverged, it knows a
    /// leader, and it has applied the first entry of that leader's term.
    var readiness: LocalMember.Readiness {
        if clusterID == nil {
            return .notReady("the cluster is not formed yet: some listed members have not been reached")
        }
        if agreement == .diverged {
            return .notReady("this member's state differs from the others' and is being replaced")
        }
        if raftStatus.leader == nil { return .notReady("no leader is known") }
        if epoch.rawValue != raftStatus.term.rawValue {
            return .notReady("the first entry of the leader's term is not applied here yet")
        }
        return .ready
    }
}
