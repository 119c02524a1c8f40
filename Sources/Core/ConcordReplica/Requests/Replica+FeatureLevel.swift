import ConcordModel
import ConcordRaft
import ConcordState

// Below the floor, requests wait for the leader, which raises the level at once. A write that needs a level above the
// floor is refused only if the cluster is still below that level after a read barrier, and not about to raise it.

extension PendingRead {
    /// An operator needs the member list and a backup most when the cluster does not serve.
    fileprivate var waitsForFloor: Bool {
        switch question {
        case .cluster, .backup: false
        case .query, .poll, .watch, .lease, .keepAlive, .admission: true
        }
    }
}

extension Replica {
    @inline(__always) var isBelowFloor: Bool { state.featureLevel < ModelLimits.featureLevelFloor }

    func lacksFeatureLevel(for operation: Operation) -> Bool {
        state.featureLevel < max(ModelLimits.featureLevelFloor, operation.featureLevel)
    }

    /// Whether a request that has passed its barrier must also wait for the level to rise.
    @inline(never) func awaitsFeatureLevel(_ read: PendingRead) -> Bool {
        if isBelowFloor { return read.waitsForFloor }
        guard case .admission(let request) = read.question, case .write(let operation, _, _) = request.body,
            lacksFeatureLevel(for: operation), now + ReplicaLimits.featureLevelAnswerMilliseconds < read.deadline
        else { return false }
        return peers.members.filter { waitsFor($0.id) }.allSatisfy { member in
            info(of: member.id)?.featureLevel ?? .max > state.featureLevel
        }
    }
}
