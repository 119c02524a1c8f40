import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordStorage

// Checks that members release memory, file descriptors and disk space. A run is too short for a leak to exhaust any of
// them, so the leak itself is the violation.

extension ClusterSimulation {
    /// Checks every running member at the end of the run, including those outside the healed quorum.
    func checkResources() {
        for member in members where member.isUp {
            checkTables(of: member)
            guard member.snapshots?.isBusy == false, !member.isInTurn else { continue }
            checkOpenFiles(of: member)
            // A diverged member prunes nothing until its state is replaced.
            if !plan.classes.contains(.badMemory) { checkDiskSpace(of: member) }
        }
    }

    // MARK: Memory

    private func checkTables(of member: SimulatedMember) {
        guard let held = member.running?.withReplica({ $0.heldRequests }) else { return }
        if let request = held.filter(member.answered.contains).map(\.rawValue).min() {
            problem("\(member.name) still holds request \(request), which it has answered")
        }
        member.watch.insist(onState: member.isLeader)
        checkInvariants(of: member)
    }

    /// Applies the plan's limit on pending writes. It ends with the faults, because a healed quorum must serve every
    /// request.
    func setWriteLimit(of member: SimulatedMember) {
        let limit = healing == nil ? plan.pendingWriteBytesMax : ReplicaLimits.waitingBytesMax
        member.running?.withReplica { $0.pendingWriteBytesMax = limit }
    }

    /// Checks that a member that reports overload has stayed within its limit.
    func checkOverload(of member: SimulatedMember) {
        coverage.reached(.overloadedMember)
        guard member.running?.withReplica({ $0.pendingWriteBytes > $0.pendingWriteBytesMax }) == true else { return }
        problem("\(member.name) has exceeded its limit on pending writes")
    }

    // MARK: Files

    /// A member at rest may hold one file of each kind open: the vote file, the active segment, the snapshot that it is
    /// receiving, and the snapshot that it sent last.
    private func checkOpenFiles(of member: SimulatedMember) {
        let open = member.disk.openFiles
        var allowed: Set<String> = ["vote", "log-", "snapshot-incoming", "snapshot-0"]
        for name in open {
            guard let prefix = allowed.first(where: { name.hasPrefix($0) }) else {
                return problem("\(member.name) holds \(open.count) files open at rest, among them \(name)")
            }
            allowed.remove(prefix)
        }
    }

    private func checkDiskSpace(of member: SimulatedMember) {
        for name in member.disk.removedOpenFiles { problem("\(member.name) holds \(name) open after removing it") }
        // A crash may come between a snapshot and the pruning after it.
        guard member.process == 0 else { return }
        let (count, pinnedMax) = (member.disk.snapshotIndices.count, members.count - 1)
        if count > StorageLimits.snapshotsKept + pinnedMax { problem("\(member.name) keeps \(count) snapshots") }
    }

    /// Checks that opening a directory has removed the temporary files of earlier processes.
    func checkNoTemporaryFiles(of member: SimulatedMember) {
        guard let name = member.disk.names.filter({ $0.hasSuffix(".new") }).min() else { return }
        problem("\(member.name) starts without removing \(name)")
    }

    /// Checks that the log is released only where two snapshots cover it, so that either of them may rot.
    func checkRelease(upTo index: LogIndex, by member: SimulatedMember) {
        guard member.disk.snapshotIndices.count(where: { $0 >= index }) < 2 else { return }
        problem("\(member.name) releases its log up to \(index.rawValue), which fewer than two snapshots cover")
    }
}

extension SimulatedDisk {
    /// The log indices of the snapshot files, in no particular order.
    var snapshotIndices: [LogIndex] { names.compactMap { SnapshotName.position(of: $0)?.index } }
}
