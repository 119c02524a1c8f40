import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// The life cycle of processes and connections: startup, normal operation and crashes.

extension ClusterSimulation {
    // MARK: Processes

    func restart(_ member: SimulatedMember) {
        guard !member.isUp, !member.isLost, !member.isHeldDown else { return }
        member.disk.restart()
        member.disk.disarm()
        maybeChangeAddress(member)
        if healing == nil, plan.classes.contains(.crashInDiskOperation), member.random.chance(percent: 30) {
            armCrash(member, within: 30, &member.random)
        }
        let id = MemberID(UInt128(member.random.next()) << 64 | UInt128(member.random.next()))
        do throws(StorageError) {
            let data = try DataDirectory.open(
                member.disk, newMember: id, name: member.name, segmentBytes: plan.segmentBytes,
                payloadBytes: plan.raft.cachedLogBytes < RaftLimits.cachedLogBytes ? plan.raft.cachedLogBytes : nil)
            try start(member, data)
        } catch {
            handleOpenFailure(member, error)
        }
    }

    private func start(_ member: SimulatedMember, _ data: DataDirectory<SimulatedDisk>) throws(StorageError) {
        for note in data.recovered.notes {
            traceEvent("\(member.name): \(note)")
            check(note, of: member)
        }
        member.wasWritingItsLog = false
        invariants.recordStart(
            member.position, hardState: data.recovered.hardState, snapshot: data.snapshot?.header.base.position,
            released: data.recovered.released, entries: try wholeLog(in: data))
        checkNoTemporaryFiles(of: member)
        if let index = data.snapshot?.identity.index, index == data.recovered.released.index {
            member.rot.recordLogGap(upTo: index)
        }
        member.runningBuild = member.build
        let restored = try restoredSnapshot(of: member, data)
        guard restored != nil || data.snapshot == nil else { return }
        member.log = LogWorker(data)
        member.snapshots = SnapshotWorker(
            data.snapshots, on: member.disk, featureLevel: member.build.featureLevel)
        let listed = members.prefix(plan.members).map { ListedMember(name: $0.name, peerAddress: $0.listedAddress) }
        var start = ReplicaStart(
            data, snapshot: restored, listed: listed, peerAddress: member.address, clientURL: "http://\(member.name)",
            build: "simulated", seed: member.random.next(), now: member.clock.milliseconds(now))
        start.snapshots = plan.snapshots
        if plan.neighbours == nil { start.stateChecks = SimulationPlan.stateChecks }
        start.joins = member.position >= plan.members
        start.featureLevel = member.build.featureLevel
        start.advertisedFeatureLevel = min(member.build.featureLevel, member.build.featureLevelMax ?? .max)
        start.raft = plan.raft
        start.appliedCommandsPerTurn = plan.appliedCommandsPerTurn
        start.jobThreshold = plan.jobThreshold
        // Opening a simulated directory takes no time.
        var random = SeededRandom(seed: start.seed)
        start.startupWriteMilliseconds = (network.world?.microseconds(ofSyncs: 2, &random) ?? 0) / 1000
        let replica = Replica(start)
        if member.hasBitRot, replica.hasPossibleLogLoss { coverage.reached(.startWithLogLoss) }
        member.hasBitRot = replica.hasPossibleLogLoss
        member.targets = Set(replica.targets)
        member.running = Member(replica, environment: environment(of: member), now: start.now)
        member.loop = SimulatedLoop(self, member)
        startIngress(of: member)
        setWriteLimit(of: member)
        member.knownID = data.member.record.id
        member.highestAnnouncedLevel = max(member.highestAnnouncedLevel, replica.advertisedFeatureLevel)
        checkDivergenceMark(member)
        registerIdentity(of: member)
        // A crash may have come between the formation and its notice.
        if replica.isFormed, formedMembers.insert(member.position).inserted { wipedMembers.remove(member.position) }
        traceEvent("\(member.name) starts, boot \(data.member.record.boot), \(data.recovered.entries.count) entries")
        runLogWorker(of: member)
        endTurn(of: member)
        for other in members where other !== member {
            events.schedule(.connect(member, other), at: now + 100 + member.random.below(2000))
        }
        recordLogEnd(of: member)
    }

    /// Returns the recovered entries, with the evicted ones read back from disk.
    private func wholeLog(in data: DataDirectory<SimulatedDisk>) throws(StorageError) -> [Entry] {
        var (log, read) = (data.log, ArraySlice<Entry>())
        var entries = data.recovered.entries
        for (position, entry) in entries.enumerated() where entry.isEvicted {
            read = read.drop { $0.index < entry.index }
            if read.isEmpty { read = try log.entries(from: entry.index)[...] }
            entries[position] = read.first ?? entry
        }
        if entries.contains(where: \.isEvicted) { problem("a recovered entry cannot be read back from disk") }
        return entries
    }

    /// Checks that recovery reports an unfinished group or data loss only after an interrupted write or bit rot.
    private func check(_ note: RecoveryNote, of member: SimulatedMember) {
        switch note {
        case .voteSlotRepaired: coverage.reached(.voteSlotRepaired)
        case .unfinishedGroupCut:
            coverage.reached(.unfinishedGroupCut)
            guard !member.wasWritingItsLog, !member.hasBitRot else { return }
            problem("\(member.name) found an unfinished group, but no write was interrupted: \(note)")
        case .corruptGroupTruncated:
            coverage.reached(.corruptGroupTruncated)
            if !member.hasBitRot { problem("\(member.name) suspects log loss without bit rot: \(note)") }
        case .recordedEndLost:
            coverage.reached(.recordedEndLost)
            if !member.hasBitRot { problem("\(member.name) misses the end of its log without bit rot: \(note)") }
        case .damageCut:
            coverage.reached(.damageCut)
            if !member.hasBitRot { problem("\(member.name) reports damage without bit rot: \(note)") }
        case .supersededDamage, .snapshotUnusable, .logReset, .stateDiverged: break
        }
    }

    /// Handles the notice that a member's log loss is resolved or unrecoverable.
    func observeLogLoss(_ notice: Notice, of member: SimulatedMember) {
        guard notice == .logLossResolved else { return problem("\(member.name) says that entries are lost everywhere") }
        traceEvent("\(member.name) has regained the entries that its disk lost")
        coverage.reached(.logLossResolved)
        member.hasBitRot = false
        invariants.recordRepair(member.position)
    }

    private func handleOpenFailure(_ member: SimulatedMember, _ error: StorageError) {
        traceEvent("\(member.name) cannot open its directory: \(error)")
        if member.disk.isOff {
            coverage.reached(.crashWhileOpening)
            coverage.count(.crashesInDiskOperations)
            return crash(member, cuttingPower: member.random.chance(percent: 50))
        }
        switch error {
        case .disk(let cause), .full(let cause): handleDiskError(member, cause)
        case .damaged, .newerFormat, .unreadableRecord, .bothVoteSlotsBad, .memberRecordMissing:
            guard member.hasBitRot else { return problem("\(member.name) cannot open its data: \(error)") }
            guard member.rot.explains(error, snapshots: member.disk.snapshotIndices) else {
                return problem("\(member.name) refuses to start, and its bit rot does not explain why: \(error)")
            }
            coverage.reached(.damageRefused)
            markLost(member, "its directory is damaged")
        }
    }

    /// Terminates the process after a disk error. It keeps restarting until the disk works.
    func handleDiskError(_ member: SimulatedMember, _ error: DiskError) {
        guard member.disk.claimInjectedError(error), healing?.quorum.contains(member.position) != true else {
            return problem("\(member.name) hit a disk error that was not injected: \(error)")
        }
        crash(member, cuttingPower: false)
    }

    func markLost(_ member: SimulatedMember, _ reason: String) {
        traceEvent("\(member.name) is lost: \(reason)")
        member.isLost = true
        if member.isUp { crash(member, cuttingPower: false) }
    }

    func handleHalt(_ member: SimulatedMember, _ halt: HaltReason) {
        if case .notAMember = halt, wipedMembers.contains(member.position) {
            if !member.wasWipedAfterAnnouncing {
                problem("\(member.name) is refused by a cluster that it never announced")
            }
            coverage.reached(.wipedMemberRefused)
            // If the cluster formed only after the healing, this member was still counted on.
            healing?.quorum.remove(member.position)
            return markLost(member, "it is no longer a member")
        }
        if case .rolledBack = halt, acceptRollback(of: member) { return }
        if case .removed = halt { return handleRemoval(member) }
        if case .buildTooOld(let level) = halt {
            handleOutdatedBuild(of: member, for: level)
            return crash(member, cuttingPower: false)
        }
        problem("\(member.name) halted: \(halt)")
    }

    func finishShutdown(of member: SimulatedMember) {
        traceEvent("\(member.name) has shut down")
        coverage.reached(.stopEnded)
        for link in wire.links where link.member === member && link.process == member.process { checkOwesNothing(link) }
        crash(member, cuttingPower: false)
    }

    /// Terminates the process. Unsynced writes survive a kill but may be lost in a power cut.
    func crash(_ member: SimulatedMember, cuttingPower: Bool) {
        let id = member.id
        if let running = member.running {
            if running.replica.isLeader { coverage.count(.crashesOfLeaders) }
            if !running.replica.isFormed { coverage.reached(.formationWithCrash) }
            if running.replica.state.members.isJoint { coverage.reached(.crashInJoint) }
        }
        if !member.disk.isOff {
            leaveWorkHalfDone(member)
            if cuttingPower { member.disk.cutPower() } else { member.disk.kill() }
        }
        traceEvent("\(member.name) \(cuttingPower ? "loses power" : "is killed")")
        forgetDamageOfMemory(member)
        member.resetProcess()
        noteGone(member)
        for other in members where other.isUp {
            network.close(member.position, other.position)
            guard let id, !network.isCut(from: member.position, to: other.position) else { continue }
            events.schedule(
                .lost(id, at: other, process: other.process), at: now + 50 + jitter(of: member, below: 2000))
        }
        // Some restarts are so quick that the new process receives responses meant for the old one.
        let longest: UInt64 =
            healing != nil ? 1000 : [500, 3000, 300_000, 300_000, 3_000_000][Int(member.random.below(5))]
        events.schedule(.restart(member), at: now + 500 + member.random.below(longest))
    }

    /// Runs some or all of the disk work in flight at a crash, without reporting its completion.
    private func leaveWorkHalfDone(_ member: SimulatedMember) {
        let isWorking = member.diskIsBusy || member.snapshots?.isBusy == true
        guard isWorking, member.random.chance(percent: 75) else { return }
        member.disk.disarm()
        member.disk.arm(.kill, at: member.disk.operations + 1 + Int(member.random.below(6)))
        do throws(StorageError) {
            while member.log?.isBusy == true { _ = try member.stepLogWorker() }
            if member.random.chance(percent: 50) { _ = try member.snapshots?.step() }
        } catch {
            traceEvent("\(member.name) was in the middle of a disk operation")
        }
    }

    /// Arms the disk to kill the process or cut the power during one of its next operations.
    func armCrash(_ member: SimulatedMember, within operations: UInt64, _ random: inout SeededRandom) {
        let moments = SimulatedDisk.CrashPoint.allCases
        let moment = moments[Int(random.below(UInt64(moments.count)))]
        let fault: SimulatedDisk.Fault = random.chance(percent: 50) ? .powerCut(moment) : .kill
        member.disk.arm(fault, at: member.disk.operations + 1 + Int(random.below(operations)))
    }

    func resume(_ member: SimulatedMember) {
        guard member.isPaused else { return }
        traceEvent("\(member.name) resumes")
        member.isPaused = false
        member.disturbedAt = now
        if member.isInTurn { endTurn(of: member) }
        // Requests come first, while the member does not know yet what it has missed.
        for input in exchange(&member.unreadInputs, with: []) { step(member, input) }
        for event in exchange(&member.deferredEvents, with: []) { events.schedule(event, at: now) }
        rescheduleTick(of: member)
    }

    // MARK: Connections

    /// Completes the handshake if both members are up and can reach each other. Otherwise the dialer retries.
    func connect(_ dialer: SimulatedMember, _ acceptor: SimulatedMember) {
        guard dialer.targets.contains(acceptor.address) || acceptor.targets.contains(dialer.address) else { return }
        guard dialer.isUp, !dialer.isPaused else { return retryConnect(dialer, acceptor) }
        guard acceptor.isUp, !acceptor.isPaused, network.isConnected(dialer.position, acceptor.position),
            let dialerIdentity = dialer.identity, let acceptorIdentity = acceptor.identity
        else { return retryConnect(dialer, acceptor) }
        endurance?.shookHands(dialer.position, acceptor.position)
        noteReconnect(of: dialer, to: acceptor)
        noteReconnect(of: acceptor, to: dialer)
        step(dialer, .peerConnected(acceptorIdentity))
        step(acceptor, .peerConnected(dialerIdentity))
        guard healing == nil, plan.classes.contains(.wipe), formedMembers.isEmpty, faultRandom.chance(percent: 5) else {
            return
        }
        events.schedule(.perform(.wipeBeforeFormation(acceptor)), at: now + faultRandom.below(1000))
    }

    private func retryConnect(_ dialer: SimulatedMember, _ acceptor: SimulatedMember) {
        guard dialer.isUp, !acceptor.isLost else { return }
        events.schedule(.connect(dialer, acceptor), at: now + 100_000)
    }
}
