import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

// Injects the planned faults and ends them.

/// A later step of a fault. Cases without a comment end the fault that they name.
enum ScheduledAction {
    case cuts([(from: Int, to: Int)])
    case slowLinks([(from: Int, to: Int)])
    case fullDisk(SimulatedMember)
    /// Terminates the process, for example after the grace period of a planned stop.
    case stopping(SimulatedMember, process: UInt64)
    /// Checks a member that began to stop at this time.
    case exit(SimulatedMember, process: UInt64, since: UInt64)
    /// Sends many requests at once, mostly writes.
    case burst(SimulatedMember, process: UInt64, requests: UInt64)
    /// Lists the whole tree, which may take a job.
    case listing(SimulatedMember)
    /// Isolates the leader during leader churn.
    case leaderIsolation(SimulatedMember, process: UInt64)
    case leaderChurn
    /// Makes the leader resign.
    case resignation(SimulatedMember, process: UInt64)
    /// Cuts these links until the given time.
    case delayedPartition(cut: [(from: Int, to: Int)], until: UInt64)
    case wrongRate(SimulatedMember)
    /// Sends the next requests of a background load.
    case backgroundLoad(BackgroundLoad)
    /// Wipes a member after it has met its peers but before the cluster has formed.
    case wipeBeforeFormation(SimulatedMember)
    /// Requests a membership change, or a cancellation if the operation is `nil`.
    case membershipRequest(SimulatedMember, process: UInt64, ChangeMembersOperation?)
    /// Checks that the member has detected the corruption of its memory.
    case memory(SimulatedMember, process: UInt64, since: UInt64)
}

extension ClusterSimulation {
    func inject(_ fault: PlannedFault) {
        var random = SeededRandom(seed: fault.seed)
        let member = target(&random)
        traceEvent("fault: \(fault.faultClass) (\(member.name))")
        switch fault.faultClass {
        case .loss, .duplication, .delay, .drift: break
        case .wildDrift: slowLeaderClock(&random)
        case .partition:
            if random.chance(percent: 20) { return disconnectFollower(&random) }
            partition(&random)
            maybeStartBackgroundLoad(&random)
        case .isolation:
            if random.chance(percent: 30) { return startLeaderChurn(&random) }
            isolate(member, &random)
            maybeStartBackgroundLoad(&random)
        case .slowLink:
            slowLinks(&random)
            maybeStartBackgroundLoad(&random)
        case .closedConnection: closeConnections(&random)
        case .diskError:
            guard member.isUp else { return }
            member.disk.arm(.ioError, at: member.disk.operations + 1 + Int(random.below(6)))
        case .diskFull: fillUp(member, &random)
        case .slowDisk:
            coverage.count(.slowDisks)
            member.diskDelay = (10_000 + random.below(300_000), now + 200_000 + random.below(3_000_000))
        case .hungDisk: hang(member, &random)
        case .bitRot: rot(member, &random)
        case .kill: if member.isUp { counted(.kills) { crash(member, cuttingPower: false) } }
        case .powerCut: if member.isUp { counted(.powerCuts) { cutPower(of: member, &random) } }
        case .powerCutOfAll:
            counted(.powerCutsOfAll) { for member in members where member.isUp { crash(member, cuttingPower: true) } }
        case .crashInDiskOperation: if member.isUp { armCrash(member, within: 8, &random) }
        case .plannedStop: stop(members.first { $0.holdsWaits && random.chance(percent: 50) } ?? member, &random)
        case .transfer: moveLeadership(&random)
        case .wipe: wipe(member)
        case .badMemory: damageMemory(of: member, &random)
        case .membership: changeMembers(&random)
        case .upgrade: changeBuild(of: member, &random)
        case .clockJump: leap(member, &random)
        case .pause: pause(member, &random)
        }
    }

    /// Cuts the power immediately or during one of the next disk operations.
    private func cutPower(of member: SimulatedMember, _ random: inout SeededRandom) {
        guard random.chance(percent: 50) else { return crash(member, cuttingPower: true) }
        let moments = SimulatedDisk.CrashPoint.allCases
        let moment = moments[Int(random.below(UInt64(moments.count)))]
        member.disk.arm(.powerCut(moment), at: member.disk.operations + 1 + Int(random.below(6)))
    }

    /// Stresses a new leader at random with immediate requests, isolation or a crash.
    func handleElectionWin(_ member: SimulatedMember) {
        guard healing == nil, !plan.classes.isEmpty else { return }
        scheduleLeaderIsolation(member)
        if faultRandom.chance(percent: 30) { burst(at: member, requests: 1 + faultRandom.below(4), writePercent: 30) }
        let ends = plan.classes.contains(.kill) || plan.classes.contains(.powerCut)
        guard ends, faultRandom.chance(percent: 20) else { return }
        events.schedule(.perform(.stopping(member, process: member.process)), at: now + faultRandom.below(5000))
    }

    private func counted(_ occurrence: CountedEvent, _ body: () -> Void) {
        coverage.count(occurrence)
        body()
    }

    /// Picks a random member, favouring the leader.
    private func target(_ random: inout SeededRandom) -> SimulatedMember {
        let leader = members.first { $0.running?.replica.isLeader == true }
        let anyone = members[Int(random.below(UInt64(members.count)))]
        return random.chance(percent: 40) ? leader ?? anyone : anyone
    }

    func duration(_ random: inout SeededRandom) -> UInt64 {
        if plan.outlastsReserves, random.chance(percent: 60) { return 4_000_000 + random.below(10_000_000) }
        let longest: UInt64 = [100_000, 600_000, 3_000_000][Int(random.below(3))]
        return 10_000 + random.below(longest)
    }

    // MARK: The network

    private var pairs: [(from: Int, to: Int)] {
        members.indices.flatMap { from in members.indices.filter { $0 != from }.map { (from, $0) } }
    }

    private func partition(_ random: inout SeededRandom) {
        let percent = 15 + random.below(50)
        cut(pairs.filter { _ in random.chance(percent: percent) }, .partialPartitions, &random)
    }

    /// Isolates one member or splits the cluster in two, sometimes with a bridge member that reaches both sides.
    private func isolate(_ member: SimulatedMember, _ random: inout SeededRandom) {
        let alone = member.position
        // An isolated leader keeps accepting writes for a while but cannot replicate them.
        if member.running?.replica.isLeader == true, random.chance(percent: 50) {
            events.schedule(
                .perform(.burst(member, process: member.process, requests: 5 + random.below(60))),
                at: now + random.below(50_000))
        }
        // Among five or more, a follower that goes with it acknowledges entries that a later leader replaces.
        if members.count >= 5, member.isLeader, random.chance(percent: 50) {
            let minority = [alone, (alone + 1) % members.count]
            for delay in (0..<6).map({ _ in random.below(200_000) }) {
                events.schedule(.perform(.burst(member, process: member.process, requests: 1)), at: now + delay)
            }
            return cut(pairs.filter { minority.contains($0.from) != minority.contains($0.to) }, .isolations, &random)
        }
        if random.chance(percent: 50) {
            return cut(pairs.filter { $0.from == alone || $0.to == alone }, .isolations, &random)
        }
        let bridge = random.chance(percent: 40) ? alone : nil
        let left = Set(members.indices.filter { _ in random.chance(percent: 50) })
        let parted = pairs.filter {
            left.contains($0.from) != left.contains($0.to) && $0.from != bridge && $0.to != bridge
        }
        cut(parted, .isolations, &random)
    }

    private func cut(_ links: [(from: Int, to: Int)], _ kind: CountedEvent, _ random: inout SeededRandom) {
        guard !links.isEmpty else { return }
        coverage.count(kind)
        for (from, to) in links { network.cut(from: from, to: to) }
        events.schedule(.perform(.cuts(links)), at: now + duration(&random))
    }

    private func slowLinks(_ random: inout SeededRandom) {
        let percent = 20 + random.below(60)
        let links = pairs.filter { _ in random.chance(percent: percent) }
        guard !links.isEmpty else { return }
        coverage.count(.slowLinks)
        for (from, to) in links {
            network.slow(
                from: from, to: to,
                byMicroseconds: 5000 + random.below(random.chance(percent: 20) ? 3_000_000 : 400_000))
        }
        events.schedule(.perform(.slowLinks(links)), at: now + duration(&random))
    }

    private func closeConnections(_ random: inout SeededRandom) {
        let percent = 30 + random.below(70)
        for dialer in members {
            for acceptor in members[(dialer.position + 1)...] where random.chance(percent: percent) {
                coverage.count(.closedConnections)
                network.close(dialer.position, acceptor.position)
                // A redial may fail, so that a live peer is reported as lost.
                if random.chance(percent: 20), let id = dialer.id, acceptor.isUp {
                    events.schedule(.lost(id, at: acceptor, process: acceptor.process), at: now + 100)
                }
                events.schedule(.connect(dialer, acceptor), at: now + 200 + random.below(20_000))
            }
        }
    }

    func perform(_ action: ScheduledAction) {
        switch action {
        case .cuts(let links):
            for (from, to) in links { network.heal(from: from, to: to) }
            reconnect(links)
        case .slowLinks(let links):
            for (from, to) in links { network.slow(from: from, to: to, byMicroseconds: 0) }
        case .fullDisk(let member): member.disk.capacityBytes = nil
        case .stopping(let member, let process):
            if member.process == process, member.isUp { crash(member, cuttingPower: faultRandom.chance(percent: 50)) }
        case .exit(let member, let process, let since): checkIsGone(member, process: process, since: since)
        case .burst(let member, let process, let requests):
            if member.process == process { burst(at: member, requests: requests, writePercent: 95) }
        case .listing(let member): requestListing(at: member)
        case .leaderIsolation(let leader, let process):
            if leader.process == process, leader.running?.replica.isLeader == true { isolateLeader(leader) }
        case .leaderChurn: stopLeaderChurn()
        case .resignation(let leader, let process):
            guard leader.process == process, !leader.isPaused else { return }
            step(leader, .resign)
        case .delayedPartition(let links, let until):
            for (from, to) in links { network.cut(from: from, to: to) }
            events.schedule(.perform(.cuts(links)), at: max(until, now))
        case .wrongRate(let member):
            member.clock.setRate(1_000_000, now: now)
            setRate(of: member, &faultRandom)
            if member.isUp { rescheduleTick(of: member) }
        case .backgroundLoad(let backgroundLoad): sendBackgroundLoad(backgroundLoad)
        case .membershipRequest(let member, let process, let operation):
            if member.process == process, !member.isPaused { requestMembershipChange(operation, at: member) }
        case .memory(let member, let process, let time): checkCorruptionFound(member, process: process, since: time)
        case .wipeBeforeFormation(let member): if !formedMembers.contains(member.position) { wipe(member) }
        }
    }

    /// Repeats the handshake on healed links, because either side may have closed a connection that stayed silent.
    func reconnect(_ links: [(from: Int, to: Int)]) {
        for (from, to) in links where from < to {
            events.schedule(.connect(members[from], members[to]), at: now + members[from].random.below(5000))
        }
    }

    // MARK: Disks

    /// Whether a quorum would remain if one more member failed permanently.
    var mayLoseAnother: Bool {
        // All listed members are needed to form a cluster.
        guard formedMembers.isEmpty || formedMembers.count == members.count else { return false }
        return lostCount < (members.count - 1) / 2
    }

    /// The number of members that are lost, wiped or corrupted.
    var lostCount: Int {
        members.count { $0.isLost || $0.hasBitRot || wipedMembers.contains($0.position) || $0.damage != nil }
    }

    private func rot(_ member: SimulatedMember, _ random: inout SeededRandom) {
        guard mayLoseAnother, !member.isLost, member.running?.replica.isFormed == true else { return }
        // Forming a cluster needs every listed member, or one that has formed and can pass on the configuration.
        guard members.contains(where: { $0 !== member && !$0.isLost && !$0.hasBitRot && isFormed($0) }) else { return }
        if zeroesSectors, random.chance(percent: 70) { return zeroSectors(of: member, &random) }
        crash(member, cuttingPower: random.chance(percent: 50))
        let isAtEnd = random.chance(percent: 40)
        guard
            let place = isAtEnd
                ? member.disk.rotEnd(of: "log-", using: &random) : member.disk.rot(using: &random)
        else { return }
        coverage.count(.rottenBits)
        traceEvent("\(member.name): bit rot in \(place.file) at \(place.offset)")
        member.hasBitRot = true
        member.rot.recordRot(in: place.file)
    }

    // MARK: Processes and clocks

    private func stop(_ member: SimulatedMember, _ random: inout SeededRandom) {
        guard member.running?.shutdown.isUnderWay == false, !member.isPaused else { return }
        coverage.count(.plannedStops)
        // Unless it has exited by then, the process is killed. Most get all the time that the faults leave.
        let end = random.chance(percent: 30) ? now + random.below(400_000) : plan.faultyMicroseconds - 1
        if random.chance(percent: 75), now <= end, end < plan.faultyMicroseconds {
            events.schedule(.perform(.stopping(member, process: member.process)), at: end)
            for delay in [Self.stopMicroseconds.idle, Self.stopMicroseconds.limit] {
                events.schedule(.perform(.exit(member, process: member.process, since: now)), at: now + delay)
            }
            beginShutdown(of: member)
        } else {
            step(member, random.chance(percent: 70) ? .stepDown : .resign)
        }
        endTurn(of: member)
    }

    private func wipe(_ member: SimulatedMember) {
        guard mayLoseAnother, !member.isLost else { return }
        coverage.count(.wipes)
        if member.isUp { crash(member, cuttingPower: false) }
        member.wasWipedAfterAnnouncing = member.wasWipedAfterAnnouncing || member.hasAnnounced
        member.hasAnnounced = false
        member.disk.erase()
        (member.damage, member.hasDivergenceMark) = (nil, false)
        invariants.recordWipe(member.position)
        wipedMembers.insert(member.position)
    }

    private func leap(_ member: SimulatedMember, _ random: inout SeededRandom) {
        coverage.count(.clockJumps)
        if random.chance(percent: 50) {
            member.disturbedAt = now
            member.clock.leap(byMicroseconds: 10_000 + random.below(5_000_000))
            rescheduleTick(of: member)
        } else {
            member.clock.setWall(byMilliseconds: Int64(random.below(7_200_000)) - 3_600_000)
        }
    }

    private func pause(_ member: SimulatedMember, _ random: inout SeededRandom) {
        guard member.isUp, !member.isPaused else { return }
        coverage.count(.pauses)
        // Pause the process with requests pending, often in the middle of a turn.
        burst(at: member, requests: random.below(6), writePercent: 40)
        if member.running?.replica.isLeader == true { coverage.reached(.pausedLeader) }
        member.isPaused = true
        events.schedule(.resume(member, process: member.process), at: now + duration(&random))
    }

    /// Sets a random clock rate within the drift that the plan allows.
    func setRate(of member: SimulatedMember, _ random: inout SeededRandom) {
        let (small, wild) = (990_000 + random.below(20_001), 500_000 + random.below(1_500_001))
        if plan.classes.contains(.wildDrift) {
            member.clock.setRate(wild, now: now)
        } else if plan.classes.contains(.drift) {
            member.clock.setRate(small, now: now)
        }
    }
}
