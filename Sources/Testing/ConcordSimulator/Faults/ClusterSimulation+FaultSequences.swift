import ConcordBytes
import ConcordGateway
import ConcordReplica

// Multi-step faults in which each step reacts to the previous one. Independent random faults would rarely produce them.

/// A phase in which each new leader is isolated soon after its election, and the previous one is reconnected.
struct LeaderChurn {
    /// The longest time from a leader's election to its isolation.
    var leadershipMaxMicroseconds: UInt64
    var isolatedLinks: [(from: Int, to: Int)] = []
}

/// A temporary stream of requests: mostly reads on a member that may be stale, and writes on the others.
struct BackgroundLoad {
    var reader: SimulatedMember
    var until: UInt64
    var intervalMicroseconds: UInt64
    /// The percentage of the requests to `reader` that are writes.
    var writesAtReaderPercent: UInt64
}

extension ClusterSimulation {
    // MARK: Leader churn

    /// Each isolated leader keeps unreplicated entries that conflict with its successor's. This is how a quorum comes
    /// to hold uncommitted entries of an earlier term (dissertation figure 3.7).
    func startLeaderChurn(_ random: inout SeededRandom) {
        guard leaderChurn == nil, members.count > 1 else { return }
        let patience: UInt64 = [1000, 5000, 60_000, 400_000][Int(random.below(4))]
        let until = now + 1_000_000 + random.below(5_000_000)
        leaderChurn = LeaderChurn(leadershipMaxMicroseconds: patience)
        events.schedule(.perform(.leaderChurn), at: until)
        traceEvent("leader churn: each leader is isolated within \(patience) µs")
        if let leader = members.first(where: { $0.running?.replica.isLeader == true }) {
            scheduleLeaderIsolation(leader)
        }
    }

    func scheduleLeaderIsolation(_ leader: SimulatedMember) {
        guard let leaderChurn, healing == nil else { return }
        // Sometimes isolate the leader before it sends its first message.
        if faultRandom.chance(percent: 25) { return isolateLeader(leader) }
        let moment = now + faultRandom.below(leaderChurn.leadershipMaxMicroseconds)
        events.schedule(.perform(.leaderIsolation(leader, process: leader.process)), at: moment)
        // Forward writes to the leader just before its isolation, so that it cannot replicate them.
        let other = members[Int(faultRandom.below(UInt64(members.count)))]
        let before = 100 + faultRandom.below(800)
        events.schedule(
            .perform(.burst(other, process: other.process, requests: 3)), at: max(now + 1, moment - min(before, moment))
        )
    }

    /// Isolates the leader, keeps sending it writes, and reconnects its predecessor.
    func isolateLeader(_ leader: SimulatedMember) {
        if plan.classes.contains(.plannedStop), faultRandom.chance(percent: 60) { return giveUp(leader) }
        guard let isolatedLinks = leaderChurn?.isolatedLinks else { return }
        for (from, to) in isolatedLinks { network.heal(from: from, to: to) }
        reconnect(isolatedLinks)
        let alone = leader.position
        let isOnlyMute = faultRandom.chance(percent: 20)
        let others = members.indices.filter { $0 != alone }
        let links = others.map { (from: alone, to: $0) } + (isOnlyMute ? [] : others.map { (from: $0, to: alone) })
        for (from, to) in links { network.cut(from: from, to: to) }
        leaderChurn?.isolatedLinks = links
        coverage.count(.isolations)
        traceEvent("leader \(leader.name) is isolated")
        reboot(members[others[Int(faultRandom.below(UInt64(others.count)))]])
        let writes = faultRandom.below(4) == 0 ? 30 : faultRandom.below(4)
        for number in 0..<writes {
            events.schedule(.perform(.burst(leader, process: leader.process, requests: 1)), at: now + number * 1500)
        }
    }

    /// Makes the leader resign with forwarded writes in flight. It refuses them, possibly after the next leader has
    /// accepted them.
    private func giveUp(_ leader: SimulatedMember) {
        traceEvent("\(leader.name) resigns")
        coverage.count(.plannedStops)
        for other in members.indices where other != leader.position && faultRandom.chance(percent: 50) {
            network.slow(from: other, to: leader.position, byMicroseconds: faultRandom.below(20_000))
        }
        for other in members where other !== leader {
            burst(at: other, requests: faultRandom.below(3), writePercent: 100)
        }
        events.schedule(
            .perform(.resignation(leader, process: leader.process)), at: now + 200 + faultRandom.below(5000))
    }

    /// Restarts a member that has just forwarded writes. Its new writes reuse the same sequence numbers and must not be
    /// answered with the outcomes of the old ones.
    private func reboot(_ member: SimulatedMember) {
        guard plan.classes.contains(.kill), faultRandom.chance(percent: 30), member.isUp, !member.isPaused else {
            return
        }
        burst(at: member, requests: 3, writePercent: 100)
        events.schedule(.perform(.stopping(member, process: member.process)), at: now + 200 + faultRandom.below(2000))
        startBackgroundLoad(
            BackgroundLoad(
                reader: member, until: now + 1_500_000, intervalMicroseconds: 60_000, writesAtReaderPercent: 80))
    }

    func stopLeaderChurn() {
        guard let isolatedLinks = leaderChurn?.isolatedLinks else { return }
        leaderChurn = nil
        for (from, to) in isolatedLinks { network.heal(from: from, to: to) }
        reconnect(isolatedLinks)
    }

    // MARK: Stale leaders

    /// Injects the worst clock fault: the leader's clock nearly stops while the others replace it. Its incoming
    /// messages are delayed, so it keeps receiving responses from the time when it was still the leader.
    func slowLeaderClock(_ random: inout SeededRandom) {
        guard let leader = members.first(where: { $0.running?.replica.isLeader == true }) else { return }
        let late = 50_000 + random.below(800_000)
        let until = now + late + random.below(2_000_000)
        leader.clock.setRate(20_000 + random.below(500_000), now: now)
        rescheduleTick(of: leader)
        let alone = leader.position
        let others = members.indices.filter { $0 != alone }
        for other in others { network.slow(from: other, to: alone, byMicroseconds: late) }
        let outward = others.map { (from: alone, to: $0) }
        events.schedule(.perform(.delayedPartition(cut: outward, until: until)), at: now + random.below(late))
        events.schedule(.perform(.slowLinks(others.map { (from: $0, to: alone) })), at: until)
        events.schedule(.perform(.wrongRate(leader)), at: until)
        let interval: UInt64 = 5000 << random.below(8)
        startBackgroundLoad(
            BackgroundLoad(reader: leader, until: until, intervalMicroseconds: interval, writesAtReaderPercent: 0))
    }

    // MARK: Disruptive and unfinished elections

    /// Disconnects one follower from the leader only, while no client writes. Its log stays up to date, yet the others
    /// must refuse to vote for it.
    func disconnectFollower(_ random: inout SeededRandom) {
        guard let leader = members.first(where: { $0.running?.replica.isLeader == true }), members.count > 2 else {
            return
        }
        let others = members.indices.filter { $0 != leader.position }
        let follower = others[Int(random.below(UInt64(others.count)))]
        quietUntil = now + 1_500_000 + random.below(1_000_000)
        var links = [(from: leader.position, to: follower)]
        if random.chance(percent: 50) { links.append((from: follower, to: leader.position)) }
        events.schedule(
            .perform(.delayedPartition(cut: links, until: quietUntil)), at: now + 100_000 + random.below(200_000))
    }

    /// Sometimes drops a candidate's outgoing messages, so that the others do not learn of its higher term.
    func maybeSilenceCandidate(_ candidate: SimulatedMember) {
        guard healing == nil, plan.classes.contains(.closedConnection) || plan.classes.contains(.partition),
            faultRandom.chance(percent: 15)
        else { return }
        let links = members.indices.filter { $0 != candidate.position }.map { (from: candidate.position, to: $0) }
        for (from, to) in links { network.cut(from: from, to: to) }
        events.schedule(.perform(.cuts(links)), at: now + 10_000 + faultRandom.below(300_000))
    }

    // MARK: Background load

    func startBackgroundLoad(_ backgroundLoad: BackgroundLoad) {
        events.schedule(.perform(.backgroundLoad(backgroundLoad)), at: now + backgroundLoad.intervalMicroseconds)
    }

    /// Sometimes adds load during a network fault, when stale reads are most likely.
    func maybeStartBackgroundLoad(_ random: inout SeededRandom) {
        guard random.chance(percent: 40) else { return }
        startBackgroundLoad(
            BackgroundLoad(
                reader: members[Int(random.below(UInt64(members.count)))], until: now + random.below(800_000),
                intervalMicroseconds: 500 << random.below(7),
                writesAtReaderPercent: random.chance(percent: 50) ? 30 : 0))
    }

    func sendBackgroundLoad(_ backgroundLoad: BackgroundLoad) {
        guard now < backgroundLoad.until, now >= quietUntil, healing == nil else { return }
        burst(at: backgroundLoad.reader, requests: 1, writePercent: backgroundLoad.writesAtReaderPercent)
        let other = members[Int(faultRandom.below(UInt64(members.count)))]
        if other !== backgroundLoad.reader { burst(at: other, requests: 1, writePercent: 85) }
        startBackgroundLoad(backgroundLoad)
    }
}
