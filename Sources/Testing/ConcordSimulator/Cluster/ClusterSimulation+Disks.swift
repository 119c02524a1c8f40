import ConcordBytes
import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordStorage

// Runs the production log worker on the simulated disk, in virtual time. As in the server, the jobs that arrive during
// a batch wait for the next one, and segments are prepared beside the writes.

extension ClusterSimulation {
    func beginDiskWork(of member: SimulatedMember) {
        guard !member.diskIsBusy, member.isUp, !member.logJobs.isEmpty else { return }
        member.diskIsBusy = true
        member.diskWork += 1
        let jobs = exchange(&member.logJobs, with: [])
        for job in jobs { member.log?.add(job) }
        let syncs = network.world?.microseconds(ofSyncs: ClusterSimulation.syncsCount(of: jobs), &member.random) ?? 0
        events.schedule(
            .diskDone(member, process: member.process, work: member.diskWork), at: diskEnd(of: member) + syncs)
    }

    /// A vote takes two syncs, and so does the member record. All entries of a batch share one.
    private static func syncsCount(of jobs: [LogJob]) -> Int {
        var (hasVote, hasEntries, hasRecord) = (false, false, false)
        for job in jobs {
            if case .memberRecord = job { hasRecord = true }
            guard case .write(let writes) = job else { continue }
            hasVote = hasVote || writes.contains { $0.hardState != nil }
            hasEntries = hasEntries || writes.contains { !$0.entries.isEmpty || $0.base != nil }
        }
        return (hasVote ? 2 : 0) + (hasEntries ? 1 : 0) + (hasRecord ? 2 : 0)
    }

    func diskEnd(of member: SimulatedMember) -> UInt64 {
        let delay = 60 + jitter(of: member, below: 400)
        guard now < member.diskDelay.until else { return now + delay }
        return now + delay + member.random.below(member.diskDelay.microseconds + 1)
    }

    func finishDiskWork(of member: SimulatedMember, _ work: UInt64) {
        guard work == member.diskWork, member.diskIsBusy else { return }
        member.diskIsBusy = false
        runLogWorker(of: member)
        if member.logJobs.isEmpty, work.isMultiple(of: 8) { recordLogEnd(of: member) }
        beginDiskWork(of: member)
    }

    func runLogWorker(of member: SimulatedMember) {
        do throws(StorageError) {
            while member.log?.isBusy == true {
                if let result = try member.stepLogWorker() { try handle(result, of: member) }
            }
        } catch {
            handleStorageError(member, error)
        }
    }

    private func handle(_ result: LogResult, of member: SimulatedMember) throws(StorageError) {
        switch result {
        case .durable(let sequence):
            member.finished(sequence, milliseconds: member.clock.milliseconds(now))
            invariants.durable(sequence, at: member.position)
        case .read(_, let entries):
            coverage.reached(.logReadBack)
            noteLogRead(of: entries, at: member)
        // The server goes on without these entries. A process whose power is cut does not.
        case .unreadable(_, let error): throw error
        case .needsSegment(let preparation):
            events.schedule(
                .segmentDone(member, process: member.process, preparation), at: diskEnd(of: member) + 1000)
        case .memberRecordDurable: break
        }
        if let input = result.input { step(member, input) }
    }

    func finishSegment(of member: SimulatedMember, _ preparation: SegmentPreparation) {
        var disk = member.disk
        do throws(StorageError) {
            try preparation.run(on: &disk)
        } catch {
            guard case .full(let cause) = error else { return handleStorageError(member, error) }
            return handleFullDisk(member, preparation, cause)
        }
        member.logJobs.append(.prepared(preparation))
        handleDiskSpaceFreed(member)
        if preparation.sequence >= 4 { coverage.reached(.segmentsFour) }
        beginDiskWork(of: member)
    }

    func handleStorageError(_ member: SimulatedMember, _ error: StorageError) {
        // Nothing may be written after a storage failure.
        member.log = nil
        member.snapshots = nil
        guard !member.disk.isOff else {
            coverage.count(.crashesInDiskOperations)
            return crash(member, cuttingPower: member.random.chance(percent: 50))
        }
        traceEvent("\(member.name): \(error)")
        switch error {
        case .disk(let cause), .full(let cause):
            if case .full = cause.kind, member.running?.replica.isLeader == true { coverage.reached(.fullDiskOfLeader) }
            handleDiskError(member, cause)
        case .damaged, .newerFormat, .unreadableRecord, .bothVoteSlotsBad, .memberRecordMissing:
            problem("\(member.name) cannot write: \(error)")
        }
    }
}
