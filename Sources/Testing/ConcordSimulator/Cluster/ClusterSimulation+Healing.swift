import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// The last phase of a run: a quorum is healed and must make progress while the other members stay faulty.

enum HealingStage {
    /// The quorum's members are healthy and connected. Links to the other members are cut at random.
    case quorumHealed
    /// A write is sent to every member of the quorum. This stage repeats.
    case offered
    /// The members outside the quorum are fully isolated.
    case restCutOff
    /// Each member of the quorum must serve a write and a read, before a new leader could cure one that is stuck.
    case eachServes
    /// Leadership is transferred to a member that cannot take over, so the transfer must be abandoned.
    case failedTransfer
    /// The target of the failed transfer is healthy again.
    case targetHealed
    /// Leadership is transferred to a healthy member of the quorum.
    case moved
    /// Writes and reads are sent during a transfer. This stage repeats.
    case offeredMeanwhile
    /// Every request to a member of the quorum must be served.
    case served
    /// An operator stops the former members that cannot learn of their removal, since clients keep waiting for them.
    case strandedStopped
    /// The deadline by which the run must have settled. Reaching it is a failure.
    case over
}

struct Healing {
    var stage = HealingStage.quorumHealed
    /// The positions of the healed members.
    var quorum: Set<Int>
    /// The number of writes that got an outcome since healing.
    var writes = 0
    /// Whether all members that a pending membership change may need were healed. If so, the change must complete.
    var includesAll = false
    /// From when the promised time counts, if a leader outside the quorum was left with a slow disk or a slow clock.
    var delayedUntil: UInt64 = 0
    /// How far a leader with a slow disk has read its log back.
    var slowlyRead = LogIndex.zero
}

extension ClusterSimulation {
    func enter(_ stage: HealingStage) {
        if stage != .offered, stage != .offeredMeanwhile { traceEvent("stage: \(stage)") }
        switch stage {
        case .quorumHealed: healQuorum()
        case .offered: offerWrites()
        case .restCutOff: isolateOthers()
        case .eachServes:
            for position in settledVoters?.healed ?? [] { demandService(of: members[position], timeout: 250) }
            // Priorities would compete with the transfers of the next stages.
            events.schedule(.stage(plan.hasSites ? .served : .failedTransfer), at: now + 320_000)
        case .failedTransfer: attemptImpossibleTransfer()
        case .targetHealed:
            if let cut = healthyTransfer?.cut { network.heal(from: cut.from, to: cut.to) }
            events.schedule(.stage(.moved), at: now + 400_000)
        case .moved: attemptHealthyTransfer()
        case .offeredMeanwhile: sendRequestsDuringTransfer()
        case .served:
            healing?.stage = .served
            healthyTransfer = nil
            mustServeSince = now
            checkDeadlines()
            checkNoneDiverged(healing?.quorum ?? [])
            for member in members where member.running?.replica.isLeader == true {
                // A leader that has been isolated for ten election timeouts must have stepped down.
                guard healing?.quorum.contains(member.position) == false, !member.isPaused else { continue }
                problem("\(member.name) still leads, and has reached nobody for ten election timeouts")
            }
            if !strandedMembers.isEmpty, !wire.clients.isEmpty { coverage.met(.clientsAtStrandedMember) }
            for member in usableMembers { demandService(of: member, timeout: 3000) }
            if plan.hasHealthChecks { beginHealthFinale() }
            events.schedule(.stage(.over), at: now + ClusterSimulation.lastStageMicroseconds)
            events.schedule(.stage(.strandedStopped), at: now + ClusterSimulation.lastStageMicroseconds / 2)
        case .strandedStopped:
            for member in strandedMembers { markLost(member, "it cannot learn that it was removed") }
        case .over where now < leadWatch.dueAt: events.schedule(.stage(.over), at: leadWatch.dueAt + 10_000_000)
        case .over:
            problem("not settled \(ClusterSimulation.lastStageMicroseconds) µs into the last stage: \(raftStatuses)")
        }
    }

    /// Ten election timeouts of 250 ms on the slowest permitted clock, plus disk latency.
    private static let promiseMicroseconds: UInt64 = 2_600_000
    /// How long a leader with a hung disk may stay leader, including the time it needs to notice.
    private static let patienceMicroseconds: UInt64 = 2_200_000
    private static let lastStageMicroseconds: UInt64 = 60_000_000

    private func healQuorum() {
        var random = SeededRandom(seed: plan.seed ^ 0x4845_414C)
        checkDeadlines()
        checkEndurance()
        for member in members {
            member.disk.disarm()
            member.disk.capacityBytes = nil
            member.diskDelay = (0, 0)
            resume(member)
        }
        let (quorum, includesAll) =
            plan.classes.contains(.membership) ? drawChangingQuorum(&random) : (drawQuorum(&random), false)
        healing = Healing(quorum: quorum, includesAll: includesAll)
        for member in members { setWriteLimit(of: member) }
        traceEvent("healed: \(quorum.sorted().map { members[$0].name }.joined(separator: ", "))")
        if members.contains(where: { $0.running?.replica.isLeader == true && !quorum.contains($0.position) }) {
            coverage.reached(.leaderOutsideQuorum)
        }
        if network.carriesDelayedMessage(now: now) { coverage.met(.delayedMessageAtHealing) }
        network.healAll(now: now)
        if plan.hasFixedLatency { network.conditions.delayMicroseconds = 70...70 }
        for member in members {
            if quorum.contains(member.position) { heal(member, &random) } else { keepBroken(member, &random) }
        }
        // Only what is asked from now on shows progress.
        for member in members { member.waiting = [:] }
        reconnectAll()
        events.schedule(.stage(.offered), at: now + 10_000)
        let hung = members.filter { $0.isUp && $0.diskIsBusy && !quorum.contains($0.position) }
        let patience =
            hung.map { ClusterSimulation.patienceMicroseconds + $0.diskAllowanceMilliseconds * 1000 }.max() ?? 0
        // The promise counts the recent syncs of a bad world, as the members do.
        let slowness = 12 * (plan.world?.syncMicroseconds.upperBound ?? 0)
        events.schedule(.stage(.restCutOff), at: now + ClusterSimulation.promiseMicroseconds + patience + slowness)
    }

    private func offerWrites() {
        guard let healing, healing.stage == .quorumHealed else { return }
        for position in healing.quorum.sorted() { burst(at: members[position], requests: 1, writePercent: 100) }
        events.schedule(.stage(.offered), at: now + 300_000)
    }

    /// Picks a quorum from the members that can still work, or all of them if the cluster may not have formed yet.
    private func drawQuorum(_ random: inout SeededRandom) -> Set<Int> {
        var able = members.filter { !$0.isLost && !$0.hasBitRot }.map(\.position)
        if !isFormedAnywhere { return Set(able) }
        able = able.filter { !wipedMembers.contains($0) }
        guard members.allSatisfy({ isFormed($0) || !able.contains($0.position) }) else { return Set(able) }
        // The members with a correct state hash must form a majority by themselves.
        let wrong = able.count { members[$0].damage != nil }
        let least = min(able.count, members.count / 2 + 1 + wrong)
        let size = least + Int(random.below(UInt64(max(1, able.count - least + 1))))
        while able.count > size { able.remove(at: Int(random.below(UInt64(able.count)))) }
        return Set(able)
    }

    private var isFormedAnywhere: Bool { members.contains { isFormed($0) } }

    func isFormed(_ member: SimulatedMember) -> Bool {
        formedMembers.contains(member.position)
    }

    private func heal(_ member: SimulatedMember, _ random: inout SeededRandom) {
        member.isHeldDown = false
        member.build.supports(atLeast: featureLevelInForce)
        let rate = 995_000 + random.below(10_001)
        member.clock.setRate(plan.hasFixedLatency ? 1_000_000 : rate, now: now)
        if member.isUp {
            rescheduleTick(of: member)
            // Release a hung disk.
            if member.diskIsBusy { finishDiskWork(of: member, member.diskWork) }
        } else {
            events.schedule(.restart(member), at: now + 1000)
        }
    }

    private func keepBroken(_ member: SimulatedMember, _ random: inout SeededRandom) {
        noteGone(member)
        switch random.below(5) {
        case 0:
            member.isHeldDown = true
            if member.isUp { crash(member, cuttingPower: random.chance(percent: 50)) }
        case 1: member.isPaused = member.isUp
        case 2: member.diskDelay = (500_000, .max)
        case 3 where member.isUp: beginHang(of: member)
        default: if member.isUp, member.diskIsBusy { finishDiskWork(of: member, member.diskWork) }
        }
        // Reset the clock rate: with a nearly stopped clock, a faulty leader would never step down.
        setRate(of: member, &random)
        if member.isUp, member.diskIsBusy { member.clock.setRate(990_000 + random.below(20_001), now: now) }
        if member.isUp { rescheduleTick(of: member) }
        if member.isLeader, plan.classes.contains(.wildDrift) { allowForClock(of: member) }
        for other in members where other !== member {
            if random.chance(percent: 50) { network.cut(from: member.position, to: other.position) }
            if random.chance(percent: 50) { network.cut(from: other.position, to: member.position) }
        }
    }

    private func delayPromise(until time: UInt64) {
        guard let healing else { return }
        self.healing?.delayedUntil = max(healing.delayedUntil, time)
    }

    /// A cut-off leader keeps the followers that still hear it until its margin has passed on its own clock.
    private func allowForClock(of leader: SimulatedMember) {
        let margin = RaftLimits.marginTimeoutsMax * 250
        let end = leader.clock.time(ofMilliseconds: leader.clock.milliseconds(now) + margin)
        guard end > now + margin * 1000 else { return }
        coverage.met(.leaderWithSlowClock)
        delayPromise(until: end - margin * 1000)
    }

    /// No leader can commit before its follower has caught up, so the bound counts from the last part.
    func noteSnapshotChunk(at member: SimulatedMember) {
        guard healing?.quorum.contains(member.position) == true,
            members.contains(where: { $0.diskDelay.until == .max && $0.isLeader })
        else { return }
        traceEvent("\(member.name) gets a part of a snapshot from a slow disk")
        coverage.met(.catchUpFromSlowDisk)
        delayPromise(until: now)
    }

    /// Only a read that gets further counts.
    func noteLogRead(of entries: [Entry], at member: SimulatedMember) {
        guard let healing, member.diskDelay.until == .max, member.isLeader, let last = entries.last?.index,
            last > healing.slowlyRead, last <= member.running?.replica.appliedIndex ?? .zero
        else { return }
        traceEvent("\(member.name) reads entries up to \(last.rawValue) from a slow disk")
        self.healing?.slowlyRead = last
        coverage.met(.catchUpFromSlowDisk)
        delayPromise(until: now)
    }

    private func isolateOthers() {
        guard let healing else { return }
        if healing.writes == 0 {
            let due = healing.delayedUntil + ClusterSimulation.promiseMicroseconds
            if due > now { return events.schedule(.stage(.restCutOff), at: due) }
            return problem("no write was committed within ten election timeouts of healing a quorum: \(raftStatuses)")
        }
        self.healing?.stage = .restCutOff
        for member in members where !healing.quorum.contains(member.position) {
            for other in members where other !== member {
                network.cut(from: member.position, to: other.position)
                network.cut(from: other.position, to: member.position)
            }
        }
        events.schedule(.stage(.eachServes), at: now + ClusterSimulation.promiseMicroseconds)
    }

    private func reconnectAll() {
        for dialer in members {
            for acceptor in members[(dialer.position + 1)...] {
                events.schedule(.connect(dialer, acceptor), at: now + jitter(of: dialer, below: 5000))
            }
        }
    }

    private var raftStatuses: String {
        members.map { "\($0.name): \($0.running.map { "\($0.replica.status)" } ?? "down")" }.joined(separator: "; ")
    }

    // MARK: Final checks

    /// Whether all clients have finished and the quorum's members have applied the same log.
    var isAtRest: Bool {
        guard let healing, healing.stage == .served, library?.isDone != false, wire.clients.allSatisfy(\.isDone),
            usableMembers.allSatisfy(\.waiting.isEmpty),
            membershipChangesAreSettled, healthIsSettled, !plan.hasSites || leadWatch.isSettled
        else { return false }
        let quorum = remainingMembers(healing.quorum)
        let running = quorum.map { members[$0].running }
        guard let first = running.first??.replica.appliedIndex, first > .zero else { return false }
        return running.allSatisfy { $0?.replica.appliedIndex == first && $0?.replica.lastIndex == first }
    }

    func checkTheEnd() {
        for violation in invariants.violations { problem(violation) }
        guard let quorum = healing.map({ remainingMembers($0.quorum) }) else {
            return problem("the run ended before it was healed")
        }
        checkChanges(at: quorum)
        checkFeatureLevels()
        checkResources()
        checkLeaderURLs()
        let first = members[quorum[0]].running
        for member in quorum.map({ members[$0] }) {
            guard let running = member.running else { return problem("\(member.name) is down at the end") }
            if running.replica.state.stateHash != first?.replica.state.stateHash {
                problem("\(member.name) ends with a different state")
            }
            if running.replica.state.recomputedHash() != running.replica.state.stateHash {
                problem("\(member.name)'s state hash does not match its records")
            }
            if running.replica.state.image != first?.replica.state.image {
                problem("\(member.name) would write a different snapshot")
            }
        }
        if let state = first?.replica.state { checkImage(of: state) }
        if let state = first?.replica.state { checkLibrary(against: state) }
        checkMessages()
        checkRegisters()
        checkWireClients()
        if plan.hasHealthChecks { checkHealth(at: quorum) }
    }

    /// Checks that the state survives a round trip through its snapshot image.
    func checkImage(of state: StateMachine) {
        do throws(StateImageError) {
            var reader = StateImageReader(featureLevelMax: .max)
            for piece in state.image { try reader.read(piece) }
            let copy = try reader.finish()
            if copy.recomputedHash() != state.stateHash || copy.image != state.image {
                problem("the state restored from an image differs from the original")
            }
        } catch {
            problem("the image of a state cannot be read: \(error)")
        }
    }

    func recordCoverage() {
        noteRareEnd()
        let losses = members.reduce(into: SectorLosses()) { $0.add($1.disk.losses) }
        coverage.count(.lostSectors, losses.lost)
        coverage.count(.tornSectors, losses.torn)
        coverage.count(.diskErrors, members.reduce(0) { $0 + $1.disk.injectedIOErrors })
        coverage.count(.fullDisks, members.reduce(0) { $0 + $1.disk.injectedFullErrors })
        coverage.count(.reorderedSectors, losses.reordered)
        coverage.count(.truncatedEntries, invariants.truncatedCount)
        if invariants.truncatedCount > 0 { coverage.reached(.uncommittedTailLost) }
        if plan.classes.contains(.drift) { coverage.count(.drifts) }
        if plan.classes.contains(.wildDrift) { coverage.count(.wildDrifts) }
        if highestTerm.rawValue >= 20 { coverage.reached(.termTwenty) }
        if plan.members == 7 { coverage.reached(.sevenMembers) }
        if plan.members == 1 { coverage.reached(.oneMember) }
        if plan.classes.isEmpty { coverage.reached(.noFault) }
        if plan.classes.count == 8 { coverage.reached(.allClassesEight) }
        if members.contains(where: { $0.running?.replica.status.clusterClock ?? 0 >= 600_000 }) {
            coverage.reached(.tenMinutes)
        }
    }
}

extension StateMachine {
    fileprivate var image: [[UInt8]] {
        var writer = StateImageWriter(self)
        var pieces: [[UInt8]] = []
        while let piece = writer.next(bytes: 4096) { pieces.append(piece) }
        return pieces
    }
}
