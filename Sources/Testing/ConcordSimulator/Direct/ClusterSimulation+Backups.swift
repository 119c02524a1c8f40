import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// A backup must hold the state at one log index, and include everything committed before the request.

extension ClusterSimulation {
    func requestBackup(at member: SimulatedMember) {
        let committed = LogIndex(UInt64(invariants.committedCount))
        ask(member, .backup(.linearizable, minimum: .zero), timeout: 2000) { simulation, reply, member in
            switch reply.result {
            case .backup(let source): simulation.check(source, committed: committed, by: member)
            case .failed: break
            default: simulation.problem("a backup request was answered with \(reply.result)")
            }
        }
    }

    private func check(_ source: BackupSource, committed: LogIndex, by member: SimulatedMember) {
        coverage.count(.backups)
        let position = source.header.base.position
        traceEvent("\(member.name) hands out a backup up to \(position.index.rawValue)")
        invariants.checkSnapshotPosition(position, at: member.position)
        checkConfiguration(of: source.header.base, by: member)
        if position.index < committed {
            problem(
                "\(member.name) hands out a backup up to \(position.index.rawValue), and \(committed.rawValue) was "
                    + "committed when it was asked")
        }
        // A member that has not yet detected injected corruption copies it into the backup.
        guard member.damage == nil else { return }
        if hashes[position.index] != source.state.stateHash {
            problem("the backup of \(member.name) differs from the state at index \(position.index.rawValue)")
        }
        checkImage(of: source.state)
    }
}
