import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Episodes with members that half work. The simulator knows which those are, and judges by that who leads, who says that
// it is ready, and when a lease ends.

extension ClusterSimulation {
    private static let abandonedTTLMilliseconds: UInt64 = 5000

    // MARK: Stalls

    func limp(_ victim: SimulatedMember, step number: UInt64, of plan: EndurancePlan, leader: SimulatedMember?) {
        switch number {
        case 0:
            for member in plan.episode == .allLimp ? members : [victim] {
                events.schedule(.endurance(.stall(member, microseconds: 100_000)), at: now + faultRandom.below(30_000))
            }
        case 1: abandonLease(at: faultRandom.draw(from: members), plan)
        case 4 where plan.episode == .limpingLeader:
            guard leader === victim, victim.running?.replica.transferTarget == nil else { return }
            problem("\(victim.name) still leads although it limps")
        default: break
        }
    }

    /// The member runs for 50 ms between stalls, which grow so slowly that the margins could follow them.
    func stall(_ member: SimulatedMember, for microseconds: UInt64, _ plan: EndurancePlan) {
        guard now < plan.endMicroseconds, member.isUp else { return }
        member.isPaused = true
        events.schedule(.resume(member, process: member.process), at: now + microseconds)
        let next = min(microseconds * 6 / 5, plan.stallMicroseconds)
        events.schedule(.endurance(.stall(member, microseconds: next)), at: now + microseconds + 50_000)
    }

    /// Neither slow links and disks nor stalls that all members share are a reason to change the leader.
    func checkLimps(_ leader: MemberID, saidBy member: SimulatedMember) {
        guard let endurance, healing == nil else { return }
        guard endurance.plan.episode == .limpingLeader, endurance.victim?.id == leader else {
            return problem("\(member.name) asks a leader to hand over that is no worse than itself")
        }
        coverage.reached(.leaderLimped)
    }

    private func abandonLease(at member: SimulatedMember, _ plan: EndurancePlan) {
        let ttl = ClusterSimulation.abandonedTTLMilliseconds
        let earliest = now + ttl * 1000
        let grant = ReplicaRequest.Body.write(.lease(.grant(ttlMilliseconds: ttl)), .none)
        ask(member, grant, timeout: plan.promiseMicroseconds / 1000) { simulation, reply, member in
            guard case .outcome(let outcome) = reply.result, case .applied = outcome.verdict else {
                return simulation.problem("\(member.name) grants no lease: \(reply.result)")
            }
            let lease = LeaseID(outcome.revision.rawValue)
            if simulation.now < earliest {
                simulation.events.schedule(.endurance(.lease(lease, member, isAlive: true)), at: earliest)
            }
            // A resent copy of the grant may still renew the lease, and the expiry has to commit like any write.
            let latest = simulation.now + ttl * 1000 + plan.promiseMicroseconds
            simulation.events.schedule(.endurance(.lease(lease, member, isAlive: false)), at: latest)
        }
    }

    func check(_ lease: LeaseID, at member: SimulatedMember, isAlive: Bool) {
        guard let state = member.running?.replica.state, (state.leaseTerms(lease) != nil) != isAlive else { return }
        problem(isAlive ? "a lease ended early" : "a lease outlives its holder while members stall")
    }

    // MARK: A follower that gets no entries

    func withholdEntries(from victim: SimulatedMember, step number: UInt64) {
        // The requests that the victim has got already need two steps.
        if number == 0 { endurance?.isVictimExcused = true }
        endurance?.withholdsEntries = (2...3).contains(number)
        if number == 2, let other = members.first(where: { $0 !== victim }) {
            demand(at: other, register: 0, value: Array("withheld".utf8))
        }
        if number == 2, let delay = endurance?.plan.entryDelayMicroseconds {
            keepBehind(victim, unreadyFrom: now + delay + 200_000)
        }
        if number == 4 { coverage.reached(.entriesWithheld) }
        for member in members where member !== victim || number != 3 {
            checkReads(at: member, fail: member === victim && number == 4)
        }
    }

    /// Under steady writes, every read at the victim completes, but too late.
    private func keepBehind(_ victim: SimulatedMember, unreadyFrom time: UInt64) {
        guard endurance?.withholdsEntries == true, let other = members.first(where: { $0 !== victim }) else { return }
        demand(at: other, register: 0, value: Array("\(now)".utf8))
        if now >= time { checkReads(at: victim, fail: true) }
        events.schedule(.call { [unowned self] in keepBehind(victim, unreadyFrom: time) }, at: now + 500_000)
    }

    /// Delivers a withheld message late, unless the episode loses it.
    func delay(_ message: PeerMessage, from sender: Int, _ id: MemberID, to member: SimulatedMember) {
        guard let delay = endurance?.plan.entryDelayMicroseconds else { return }
        events.schedule(.call { [unowned self] in receive(message, from: sender, id, by: member) }, at: now + delay)
    }

    /// Small messages arrive, as in an MTU black hole or when they overtake the entries on too narrow a link.
    func isWithheld(_ message: PeerMessage, from member: SimulatedMember) -> Bool {
        guard endurance?.withholdsEntries == true, member === endurance?.victim, case .raft(let inner) = message,
            case .append(let request) = inner.body
        else { return false }
        return !request.entries.isEmpty
    }

    private func checkReads(at member: SimulatedMember, fail: Bool) {
        guard member.running?.gateway.member.isHealthy == fail else { return }
        problem("\(member.name) is \(fail ? "ready although its reads fail" : "not ready although its reads work")")
    }
}
