import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

// Judges progress while the world is bad, and for each member. Every member that runs gets a write and a read again and
// again, and none of them may fail.

struct Endurance {
    enum Event {
        case requests
        case step(UInt64)
        /// The victim notices that its directory is gone.
        case noticed
        case stall(SimulatedMember, microseconds: UInt64)
        /// A lease that nobody renews must be alive, or gone, at this member.
        case lease(LeaseID, SimulatedMember, isAlive: Bool)
    }

    let plan: EndurancePlan
    var victim: SimulatedMember?
    var copy: SimulatedDisk?
    /// Whether the copy was taken after a write was interrupted.
    var isCopyTorn = false
    /// Whether the victim owes no answers any more.
    var isVictimExcused = false
    var withholdsEntries = false
    /// The term in which the cluster works once its first election is over.
    var settledTerm: Term?
    /// The large messages that have been sent, to notice a second copy.
    var sent: Set<[UInt64]> = []
    /// The senders and receivers that have shaken hands in the sender's present turn.
    private var handshakes: [[UInt64]] = []

    init(plan: EndurancePlan) { self.plan = plan }

    /// After a handshake, a member cannot know what an earlier connection has lost.
    mutating func shookHands(_ one: Int, _ other: Int) {
        handshakes += [[UInt64(one), UInt64(other)], [UInt64(other), UInt64(one)]]
        sent = sent.filter { !handshakes.contains(Array($0.prefix(2))) }
    }

    /// That includes what it had queued earlier in the same turn.
    mutating func endedTurn(of position: Int) {
        guard handshakes.contains(where: { $0[0] == position }) else { return }
        sent = sent.filter { !handshakes.contains(Array($0.prefix(2))) }
        handshakes.removeAll { $0[0] == position }
    }
}

extension ClusterSimulation {
    func startEndurance(_ plan: EndurancePlan) {
        endurance = Endurance(plan: plan)
        if plan.holdsLevel { for member in members { member.build.featureLevelMax = ModelLimits.featureLevelFloor } }
        events.schedule(.endurance(.requests), at: 250_000)
        for number in 0..<EndurancePlan.stepsCount {
            events.schedule(.endurance(.step(number)), at: plan.time(ofStep: number))
        }
    }

    func run(_ event: Endurance.Event) {
        guard let plan = endurance?.plan, healing == nil else { return }
        switch event {
        case .requests:
            for member in members where owesAnswers(member) {
                demandService(of: member, timeout: plan.promiseMicroseconds / 1000)
            }
            checkTerm()
            let next = now + plan.endMicroseconds / 25
            if next <= plan.endMicroseconds { events.schedule(.endurance(.requests), at: next) }
        case .step(let number): take(step: number, of: plan)
        case .stall(let member, let microseconds): stall(member, for: microseconds, plan)
        case .lease(let lease, let member, let isAlive): check(lease, at: member, isAlive: isAlive)
        case .noticed: if let victim = endurance?.victim { step(victim, .directoryLost) }
        }
    }

    func owesAnswers(_ member: SimulatedMember) -> Bool {
        member.isUp && !(member === endurance?.victim && endurance?.isVictimExcused == true)
    }

    func demand(at member: SimulatedMember, register: UInt64, value: [UInt8]) {
        guard let promise = endurance?.plan.promiseMicroseconds else { return }
        request(at: member, key: .register(register), value: value, timeout: promise / 1000, isOwed: true)
    }

    private func checkTerm() {
        guard let plan = endurance?.plan, plan.keepsLeader, now >= plan.promiseMicroseconds / 2 else { return }
        // On slow disks, late votes can elect a first leader after a rival has begun the next election.
        let isForming = now < plan.time(ofStep: 0) && invariants.lastCommittedTerm != highestTerm
        let settled = endurance?.settledTerm ?? (isForming ? nil : invariants.lastCommittedTerm)
        endurance?.settledTerm = settled
        if let settled, highestTerm > settled { problem("a healthy leader was deposed") }
    }

    /// A link that is full already has no room for what it is still carrying.
    func checkIsNoCopy(_ message: PeerMessage, from sender: SimulatedMember, to receiver: SimulatedMember) {
        guard endurance?.plan.keepsLeader == true, healing == nil else { return }
        let name: [UInt64]
        switch message {
        case .snapshotChunk(let chunk) where !chunk.bytes.isEmpty:
            coverage.reached(.snapshotInBadWorld)
            name = [receiver.process, chunk.identity.index.rawValue, chunk.offset]
        case .forward(let command) where command.bytes.count > 100_000: name = [command.origin?.sequence ?? 0]
        default: return
        }
        guard endurance?.sent.insert([UInt64(sender.position), UInt64(receiver.position)] + name).inserted == false
        else { return }
        problem("\(sender.name) sends \(receiver.name) a large message again, although nothing was lost")
    }

    // MARK: Episodes

    private func take(step number: UInt64, of plan: EndurancePlan) {
        traceEvent("step \(number) of \(plan.episode)")
        let leader = members.filter { $0.running?.replica.isLeader == true }.max {
            $0.running?.replica.raftTerm ?? .zero < $1.running?.replica.raftTerm ?? .zero
        }
        let running = members.filter(\.isUp)
        if number == 0 {
            let choices = running.filter { $0 !== leader || plan.episode == .removedDirectory }
            endurance?.victim = faultRandom.draw(from: choices)
            if plan.episode == .limpingLeader, let leader { endurance?.victim = leader }
        }
        guard let victim = endurance?.victim else { return }
        switch (plan.episode, number) {
        case (.snapshot, 0): stop(victim)
        case (.snapshot, 4): start(victim)
        case (.largeValues, 1...3), (.snapshot, 1...3):
            let value = [UInt8](repeating: UInt8(ascii: "a") + UInt8(number), count: plan.valueBytes)
            demand(at: faultRandom.draw(from: running), register: 3 + number, value: value)
        case (.killedLeader, 0), (.killedLeader, 3):
            guard let leader else { return }
            coverage.reached(.leaderKilledInBadWorld)
            for member in members where member.isHeldDown { start(member) }
            stop(leader)
        case (.plannedStop, 0), (.plannedStop, 3): if let leader { step(leader, .stepDown) }
        case (.revertedCopy, _), (.revertedVolume, _): revert(victim, step: number, of: plan, leader: leader)
        case (.limpingLeader, _), (.allLimp, _): limp(victim, step: number, of: plan, leader: leader)
        case (.withheldEntries, _): withholdEntries(from: victim, step: number)
        case (.removedDirectory, 1):
            coverage.reached(.directoryRemoved)
            endurance?.isVictimExcused = true
            events.schedule(.endurance(.noticed), at: now + faultRandom.below(500_000))
        case (.removedDirectory, 4): markLost(victim, "its directory is gone")
        default: break
        }
    }

    private func revert(
        _ victim: SimulatedMember, step number: UInt64, of plan: EndurancePlan, leader: SimulatedMember?
    ) {
        switch number {
        case 0:
            if plan.episode == .revertedCopy { stop(victim) }
            endurance?.copy = victim.disk.copy(seed: faultRandom.next())
            endurance?.isCopyTorn = victim.wasWritingItsLog
            start(victim)
        case 2:
            stop(victim)
            victim.disk = endurance?.copy ?? victim.disk
            victim.wasWritingItsLog = endurance?.isCopyTorn == true
            invariants.recordWipe(victim.position)
            if plan.movesLeader, let leader { step(leader, .stepDown) }
        case 4:
            start(victim)
            restart(victim)
            demand(at: victim, register: 0, value: Array("reverted".utf8))
        default: break
        }
    }

    private func stop(_ member: SimulatedMember) {
        member.isHeldDown = true
        if member.isUp { crash(member, cuttingPower: false) }
    }

    private func start(_ member: SimulatedMember) {
        member.isHeldDown = false
        events.schedule(.restart(member), at: now + 1000)
    }

    // MARK: Rollbacks

    /// - Returns: whether this member's directory has gone back.
    func acceptRollback(of member: SimulatedMember) -> Bool {
        guard member === endurance?.victim, member.disk === endurance?.copy else { return false }
        coverage.reached(.rollbackNoticed)
        healing?.quorum.remove(member.position)
        markLost(member, "its directory was rolled back")
        return true
    }

    /// The peers have met the run that a reverted copy has forgotten.
    func checkEndurance() {
        guard let endurance, endurance.plan.episode == .revertedCopy,
            let victim = endurance.victim, victim.disk === endurance.copy, !victim.isLost
        else { return }
        problem("\(victim.name) goes on although its directory was rolled back")
    }
}
