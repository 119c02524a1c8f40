import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica

// Checks the parts of responses and snapshots that neither a history nor a state hash covers.

extension ClusterSimulation {
    func checkMetadata(of reply: ReplicaReply, from member: SimulatedMember) {
        // A local backup may include uncommitted entries.
        if case .backup = reply.result { return }
        if let term = invariants.lastCommittedTerm, reply.epoch.rawValue > term.rawValue {
            problem("\(member.name) shows epoch \(reply.epoch.rawValue), in which nothing is committed")
        }
        guard case .leases(let renewals) = reply.result else { return }
        for renewal in renewals {
            if case .renewed(_, let changed) = renewal.status, changed > reply.revision {
                problem("\(member.name) reports a lease's change at \(changed.rawValue) under an older revision")
            }
            // The leader adds a margin for clock drift, which is far less than a second TTL.
            guard case .renewed(let ttl, _) = renewal.status, renewal.remainingMilliseconds > 2 * ttl else { continue }
            problem("\(member.name) says that a lease of \(ttl) ms has \(renewal.remainingMilliseconds) ms left")
        }
    }

    /// Checks that the leader's URL in each member's status belongs to the leader that the status names.
    func checkLeaderURLs() {
        for member in members {
            guard let status = member.running?.withReplica({ $0.status }), let url = status.leaderClientURL,
                let id = status.raftStatus.leader, let leader = members.first(where: { $0.id == id }),
                url != leader.identity?.clientURL
            else { continue }
            problem("\(member.name) says that its leader \(leader.name) is at \(url)")
        }
    }

    /// Checks that a snapshot or backup names the configuration in effect at its index (dissertation §5.1).
    func checkConfiguration(of base: SnapshotMetadata, by member: SimulatedMember) {
        let index = base.position.index.rawValue
        guard base.configuration != invariants.configurations.configuration(of: member.position, at: index) else {
            return
        }
        problem("\(member.name)'s snapshot at \(index) names a configuration other than the one committed there")
    }
}
