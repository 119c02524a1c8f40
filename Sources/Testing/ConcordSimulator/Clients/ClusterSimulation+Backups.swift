import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// Client requests are occasionally accompanied by a backup request to the same member. A backup must hold the state at
// one log index and include everything committed before the request.

extension ClusterSimulation {
    /// Marks a backup request in `SimulatedMember.waiting`.
    static let backup = -4
    private static let requestsForEach: UInt64 = 40

    func maybeRequestBackup(_ member: SimulatedMember) {
        guard lastRequest % ClusterSimulation.requestsForEach == 0, member.isUp, !member.isPaused else { return }
        lastRequest += 1
        let id = RequestID(lastRequest)
        backups[id] = LogIndex(UInt64(invariants.committedCount))
        submit(
            member,
            ReplicaRequest(
                id: id, timeoutMilliseconds: 2000, body: .backup(.linearizable, minimum: .zero)),
            by: ClusterSimulation.backup)
    }

    func handleBackupReply(_ reply: ReplicaReply, by member: SimulatedMember) {
        guard let committed = backups.removeValue(forKey: reply.id) else { return }
        switch reply.result {
        case .backup(let source): check(source, committed: committed, by: member)
        case .failed: break
        case .outcome, .answer, .cluster, .leader, .leases, .watch:
            problem("a backup request was answered with \(reply.result)")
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
        var writer = StateImageWriter(source.state)
        var reader = StateImageReader(featureLevelMax: .max)
        do throws(StateImageError) {
            while let piece = writer.next(bytes: 4096) { try reader.read(piece) }
            let copy = try reader.finish()
            if copy.recomputedHash() != source.state.stateHash {
                problem("a backup of \(member.name) restores to a different state")
            }
        } catch {
            problem("a backup of \(member.name) cannot be read: \(error)")
        }
    }
}
