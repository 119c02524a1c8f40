import ConcordBytes
import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// Runs the production snapshot worker on the simulated disk, in virtual time.

extension ClusterSimulation {
    func restoredSnapshot(
        of member: SimulatedMember, _ data: DataDirectory<SimulatedDisk>
    ) throws(StorageError) -> RestoredSnapshot? {
        do throws(RestoreError) {
            let restored = try RestoredSnapshot.newest(
                in: data.snapshots, on: member.disk, featureLevel: member.build.featureLevel)
            if restored != nil, data.snapshots.stateDivergence == nil { coverage.count(.restoredSnapshots) }
            return restored
        } catch {
            switch error {
            case .storage(let error): throw error
            case .image(.newerFeatureLevel(let level)):
                handleOutdatedBuild(of: member, for: level)
                return nil
            case .image(let error):
                problem("\(member.name) made a snapshot that it cannot restore: \(error)")
                return nil
            }
        }
    }

    func takeSnapshotEffects(_ effects: ReplicaEffects, of member: SimulatedMember) {
        if let index = effects.releasedLog { checkRelease(upTo: index, by: member) }
        for job in effects.snapshotJobs {
            if case .write(let header, let state) = job { checkNewSnapshot(header, state, by: member) }
            if case .receive(let identity, _, _) = job { member.rot.recordLogGap(upTo: identity.index) }
            // From here on, the divergence mark may or may not survive a crash.
            if case .keepOnly = job { member.hasDivergenceMark = false }
            member.snapshots?.add(job)
        }
        // Earlier jobs already have their next step scheduled.
        if !effects.snapshotJobs.isEmpty { scheduleSnapshotStep(of: member) }
    }

    private func scheduleSnapshotStep(of member: SimulatedMember) {
        guard member.snapshots?.isBusy == true, !member.snapshotStepIsScheduled else { return }
        member.snapshotStepIsScheduled = true
        events.schedule(.snapshotStep(member, process: member.process), at: diskEnd(of: member))
    }

    func workOnSnapshots(of member: SimulatedMember) {
        member.snapshotStepIsScheduled = false
        do throws(StorageError) {
            for result in try member.snapshots?.step() ?? [] { handleSnapshotResult(result, of: member) }
        } catch {
            return handleStorageError(member, error)
        }
        scheduleSnapshotStep(of: member)
    }

    private func handleSnapshotResult(_ result: SnapshotResult, of member: SimulatedMember) {
        switch result {
        case .written(let snapshot):
            coverage.count(.writtenSnapshots)
            invariants.recordDurableSnapshot(snapshot.header.base.position, at: member.position)
        case .installed(let snapshot, let state):
            invariants.recordDurableSnapshot(snapshot.header.base.position, at: member.position)
            if let hash = hashes[snapshot.identity.index], hash != state.stateHash {
                problem(
                    "\(member.name) received a snapshot with the wrong state for \(snapshot.identity.index.rawValue)")
            }
        case .noSpaceToWrite, .noSpaceToReceive:
            if !isSomeDiskFull { problem("\(member.name) reports no space for a snapshot, but no disk is full") }
            coverage.reached(.snapshotWithoutSpace)
        case .stateDivergence: member.hasDivergenceMark = member.running?.withReplica { $0.isStateDiverged } == true
        case .unusable(let identity):
            problem("\(member.name) discards an undamaged snapshot: \(identity)")
        case .received: noteSnapshotChunk(at: member)
        case .read, .gone, .verified, .refused, .unsupported, .unsound, .divergenceCleared: break
        }
        step(member, .snapshot(result))
    }

    /// Checks that a new snapshot ends at a committed entry and holds the state at that entry.
    private func checkNewSnapshot(_ header: SnapshotHeader, _ state: StateMachine, by member: SimulatedMember) {
        let position = header.base.position
        invariants.checkSnapshotPosition(position, at: member.position)
        checkConfiguration(of: header.base, by: member)
        if let hash = hashes[position.index], hash != state.stateHash, member.damage?.isConsistent != true {
            problem("\(member.name) writes a snapshot with the wrong state for \(position.index.rawValue)")
        }
    }
}

extension PeerMessage {
    /// Whether the message is part of log replication or a snapshot transfer, both of which may take many messages.
    var isReplication: Bool {
        switch self {
        case .snapshotChunk, .snapshotStatus: true
        case .raft(let message):
            switch message.body {
            case .append, .appendResponse: true
            default: false
            }
        default: false
        }
    }
}
