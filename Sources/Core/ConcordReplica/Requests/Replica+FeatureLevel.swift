import ConcordModel
import ConcordRaft
import ConcordState

// A request that needs a higher feature level than this member has applied first goes through a read barrier, because
// the member may lag. It is refused only if the cluster is still below that level and not about to raise it.

extension ReplicaRequest.Body {
    fileprivate var featureLevel: UInt16 {
        switch self {
        case .write(let operation, _, let tokens):
            max(operation.featureLevel, tokens.isEmpty ? 1 : ReplicaLimits.leasesFeatureLevel)
        case .keepAlive(let keepAlive): keepAlive.isEtcd ? EtcdLimits.featureLevel : ReplicaLimits.leasesFeatureLevel
        case .read, .poll, .watch, .cluster, .backup, .transferLeadership: 1
        }
    }
}

extension Replica {
    func lacksFeatureLevel(_ body: ReplicaRequest.Body) -> Bool {
        state.featureLevel < ModelLimits.featureLevel && state.featureLevel < body.featureLevel
    }

    /// Whether a request should wait on after its barrier. A new cluster commits its first entry at level 1, and only
    /// then does its leader raise the level to the highest that all members support.
    func awaitsFeatureLevel(_ body: ReplicaRequest.Body, deadline: UInt64) -> Bool {
        guard lacksFeatureLevel(body), now + ReplicaLimits.featureLevelAnswerMilliseconds < deadline, let raft else {
            return false
        }
        return raft.configuration.members.filter { waitsFor($0.id) }.allSatisfy { member in
            // A member that has not been met may hold the level back for long, which must not delay what can be served.
            info(of: member.id).map { $0.featureLevel > state.featureLevel } ?? !canServeEssence(of: body)
        }
    }

    private func canServeEssence(of body: ReplicaRequest.Body) -> Bool {
        guard case .write(let operation, _, _) = body else { return false }
        return operation.essence != operation && operation.essence.featureLevel <= state.featureLevel
    }
}
