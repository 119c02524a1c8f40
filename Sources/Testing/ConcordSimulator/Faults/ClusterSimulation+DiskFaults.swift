import ConcordBytes
import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordStorage

// Injects hung and full disks and checks how members react.

extension ClusterSimulation {
    func hang(_ member: SimulatedMember, _ random: inout SeededRandom) {
        guard member.isUp else { return }
        coverage.count(.hungDisks)
        let until = now + 300_000 + random.below(plan.outlastsReserves ? 14_000_000 : 4_000_000)
        member.diskDelay = (0, 0)
        beginHang(of: member)
        events.schedule(.diskDone(member, process: member.process, work: member.diskWork), at: until)
    }

    /// Blocks all disk work, including the batch in flight, until the caller schedules a completion.
    func beginHang(of member: SimulatedMember) {
        member.diskIsBusy = true
        member.diskWork += 1
    }

    // MARK: Full disks

    /// Fills one member's disk or all disks, sometimes for long enough that the current segments run out.
    func fillUp(_ member: SimulatedMember, _ random: inout SeededRandom) {
        let filled = random.chance(percent: 30) ? members : [member]
        let length = random.chance(percent: 30) ? 500_000 + random.below(4_000_000) : duration(&random)
        for member in filled where member.disk.capacityBytes == nil {
            member.disk.fill(leaving: Int(random.below(8 << 10)))
            member.fullUntil = now + length
            events.schedule(.perform(.fullDisk(member)), at: now + length)
        }
        guard filled.count > 1, random.chance(percent: 60) else { return }
        // Send enough writes to use up the current segments.
        for number in 0..<20 {
            let asked = members[Int(random.below(UInt64(members.count)))]
            events.schedule(
                .perform(.burst(asked, process: asked.process, requests: 20)),
                at: now + 1 + UInt64(number) * length / 20)
        }
    }

    /// Whether any disk is full, or was full so recently that members may still act on the report.
    var isSomeDiskFull: Bool { members.contains { now < $0.fullUntil + 4_000_000 && $0.fullUntil > 0 } }

    /// Handles a full disk during segment creation. No data is at risk, so the member retries later.
    func handleFullDisk(_ member: SimulatedMember, _ preparation: SegmentPreparation, _ error: DiskError) {
        guard member.disk.claimInjectedError(error) else {
            return problem("\(member.name) hit a disk-full error that was not injected: \(error)")
        }
        coverage.reached(.segmentWithoutSpace)
        if !member.diskIsBusy, !member.unfinishedWrites.isEmpty {
            coverage.reached(member.isLeader ? .leaderReserveUsedUp : .followerReserveUsedUp)
        }
        var disk = member.disk
        do throws(StorageError) {
            try preparation.discard(on: &disk)
        } catch {
            return handleStorageError(member, error)
        }
        if !member.isOutOfSpace {
            member.isOutOfSpace = true
            traceEvent("\(member.name) has no space for the next segment")
            if member.running?.withReplica({ $0.isLeader }) == true { coverage.reached(.fullDiskOfLeader) }
            step(member, .diskSpace(isFull: true))
        }
        events.schedule(.segmentDone(member, process: member.process, preparation), at: now + 500_000)
    }

    func handleDiskSpaceFreed(_ member: SimulatedMember) {
        guard member.isOutOfSpace else { return }
        member.isOutOfSpace = false
        if members.contains(where: { $0.isPaused && $0.isLeader }) { coverage.met(.diskFreedDuringPause) }
        step(member, .diskSpace(isFull: false))
    }

    /// Checks that a write is refused for lack of space only if some disk is full.
    func checkRefusalForSpace(by member: SimulatedMember) {
        coverage.reached(.noQuorumWithSpace)
        if !isSomeDiskFull { problem("\(member.name) refuses a write for lack of space, but no disk is full") }
    }

    // MARK: The watchdog

    /// How long a leader may take to learn that its followers have persisted more. It allows for lost heartbeats.
    private var learningMilliseconds: UInt64 { 4 * plan.raft.electionTimeoutMilliseconds }

    /// Checks that a leader steps down if its disk hangs past the timeout while all other voters' disks make progress.
    func checkWatchdog(of member: SimulatedMember) {
        let clock = member.clock.milliseconds(now)
        guard let oldest = member.unfinishedWrites.first, !plan.classes.contains(.membership),
            clock >= oldest.milliseconds + plan.raft.diskHangTimeoutMilliseconds + member.diskAllowanceMilliseconds,
            member.running?.withReplica({ $0.isLeader }) == true, now > member.disturbedAt + 3_000_000,
            invariants.othersHavePersistedMore(than: member.position)
        else { return member.diskStalledSince = nil }
        let since = member.diskStalledSince ?? clock
        member.diskStalledSince = since
        if clock > since + learningMilliseconds {
            problem("\(member.name) still leads, but its disk has hung for \(clock - oldest.milliseconds) ms")
        }
    }
}

extension StorageError {
    /// Whether this is an I/O failure rather than invalid data on disk.
    var isDiskError: Bool {
        switch self {
        case .disk, .full: true
        case .damaged, .newerFormat, .unreadableRecord, .bothVoteSlotsBad, .memberRecordMissing: false
        }
    }
}
