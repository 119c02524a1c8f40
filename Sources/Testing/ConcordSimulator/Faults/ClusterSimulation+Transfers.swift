import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Leadership transfers. Under faults they use random members and targets, including invalid ones, and may fail. After
// healing they must end as expected.

/// A pending leadership transfer request.
struct TransferRequest {
    enum Target {
        case anyone
        case member(SimulatedMember)
        case nobody
    }

    /// The result that the request must have.
    enum Expectation {
        case anything
        case success
        case abandonment
    }

    var target: Target
    var askedAt: UInt64
    var expected: Expectation
}

/// A leadership transfer in the healed quorum. Every request sent after `since` must succeed.
struct HealthyTransfer {
    var since: UInt64
    /// The target, if it is deliberately prevented from taking over.
    var target: SimulatedMember?
    var cut: (from: Int, to: Int)?
}

extension ClusterSimulation {
    // MARK: Under faults

    func moveLeadership(_ random: inout SeededRandom) {
        let target = drawTarget(&random)
        hinder(target, &random)
        // Some of these writes are still in flight when the leader stops accepting proposals.
        for member in members { burst(at: member, requests: random.below(4), writePercent: 80) }
        requestTransfer(
            target, of: anyone(&random), timeout: 5 + random.below(1000), byName: random.chance(percent: 60))
        if random.chance(percent: 30) {
            let other = random.chance(percent: 50) ? target : drawTarget(&random)
            requestTransfer(other, of: anyone(&random), timeout: 5 + random.below(1000), byName: true)
        }
        for _ in 0..<random.below(8) {
            let member = anyone(&random)
            events.schedule(
                .perform(.burst(member, process: member.process, requests: 1 + random.below(3))),
                at: now + random.below(random.chance(percent: 50) ? 3000 : 300_000))
        }
    }

    private func anyone(_ random: inout SeededRandom) -> SimulatedMember {
        members[Int(random.below(UInt64(members.count)))]
    }

    private func drawTarget(_ random: inout SeededRandom) -> TransferRequest.Target {
        switch random.below(10) {
        case 0: .nobody
        case 1, 2, 3: .anyone
        default: .member(anyone(&random))
        }
    }

    /// Half of the time, obstructs the target's incoming messages, its outgoing messages or its disk.
    private func hinder(_ target: TransferRequest.Target, _ random: inout SeededRandom) {
        guard case .member(let target) = target, random.chance(percent: 50) else { return }
        let others = members.indices.filter { $0 != target.position }
        let until = now + 20_000 + random.below(800_000)
        let links =
            random.chance(percent: 50)
            ? others.map { (from: $0, to: target.position) } : others.map { (from: target.position, to: $0) }
        switch random.below(3) {
        case 0: events.schedule(.perform(.delayedPartition(cut: links, until: until)), at: now + random.below(2000))
        case 1:
            for (from, to) in links { network.slow(from: from, to: to, byMicroseconds: random.below(150_000)) }
            events.schedule(.perform(.slowLinks(links)), at: until)
        default: target.diskDelay = (1000 + random.below(200_000), until)
        }
    }

    private func requestTransfer(
        _ target: TransferRequest.Target, of member: SimulatedMember, timeout: UInt64, byName: Bool,
        expected: TransferRequest.Expectation = .anything
    ) {
        guard member.isUp, !member.isPaused else { return }
        let text: String? =
            switch target {
            case .anyone: nil
            case .member(let member): byName ? member.name : member.id?.description ?? member.name
            case .nobody: byName ? "member-0" : MemberID(7).description
            }
        let request = TransferRequest(target: target, askedAt: now, expected: expected)
        traceEvent("\(member.name) is asked to transfer leadership to \(text ?? "another one")")
        ask(member, .transferLeadership(to: text), timeout: timeout) { $0.finish(request, with: $1, by: $2) }
    }

    private func finish(_ request: TransferRequest, with reply: ReplicaReply, by member: SimulatedMember) {
        traceEvent("\(member.name) answers the transfer request: \(reply.result)")
        if request.expected != .anything, now > request.askedAt + ClusterSimulation.moveMicroseconds {
            problem("a transfer took \(now - request.askedAt) µs in a healed cluster")
        }
        switch reply.result {
        case .leader(let view):
            coverage.reached(.leadershipMoved)
            if invariants.leader(of: view.term) != view.id {
                problem("\(member.name) says that \(view.name) leads term \(view.term.rawValue), and it never did")
            }
            if case .member(let wanted) = request.target, wanted.name != view.name {
                problem("\(wanted.name) was to lead, and \(member.name) answers that \(view.name) does")
            }
            if request.expected == .abandonment { problem("\(view.name) took over although it was obstructed") }
        case .failed(let failure):
            switch request.expected {
            case .anything: break
            case .success: problem("leadership did not move in a healed cluster: \(failure)")
            case .abandonment where failure == .transferRefused(.abandoned): break
            case .abandonment: problem("a transfer that cannot succeed ended in \(failure)")
            }
            if case .transferRefused(let refusal) = failure { check(refusal, of: request, by: member) }
        case .outcome, .answer, .cluster, .backup, .leases, .watch:
            problem("a transfer request was answered with \(reply.result)")
        }
    }

    private func check(_ refusal: TransferRefusal, of request: TransferRequest, by member: SimulatedMember) {
        switch (refusal, request.target) {
        case (.abandoned, _): coverage.reached(.transferGivenUp)
        case (.busy, _), (.unresponsive, _), (.unknownMember, .nobody): break
        case (.noCandidate, .anyone) where members.count == 1: break
        // The target was wiped, so the cluster does not know its new ID.
        case (.unknownMember, .member(let wanted)) where wipedMembers.contains(wanted.position): break
        // Membership changes can leave a transfer without a valid target.
        case (.unknownMember, .member) where plan.classes.contains(.membership): break
        case (.notVoter, .member) where plan.classes.contains(.membership): break
        case (.noCandidate, .anyone) where plan.classes.contains(.membership): break
        case (.noCandidate, _), (.unknownMember, _), (.notLeader, _), (.ambiguousName, _), (.notVoter, _):
            problem("\(member.name) refuses to move leadership: \(refusal)")
        }
    }

    /// Checks that a leader appends nothing during a transfer. The next leader might lack such entries, and they would
    /// be lost silently.
    func checkTransfer(of member: SimulatedMember, _ position: ConsensusPosition) {
        guard let target = position.transferTarget else { return member.handover = nil }
        let (term, last) = (position.term, position.lastIndex)
        let before = member.handover
        member.handover = SimulatedMember.Handover(target: target, term: term, lastIndex: last)
        guard let before, before.target == target, before.term == term else {
            if healing == nil { coverage.count(.transfers) }
            if member.isOutOfSpace { coverage.reached(.fullLeaderTransfers) }
            return
        }
        if last > before.lastIndex { problem("\(member.name) appended to its log while it handed over") }
    }

    // MARK: After healing

    /// One election timeout on the slowest healed clock, plus the time for an election.
    private static let moveMicroseconds: UInt64 = 350_000

    /// Returns the leader of the healed quorum and a random transfer target within it.
    private func drawMove(_ random: inout SeededRandom) -> (leader: SimulatedMember, target: SimulatedMember)? {
        guard let leader = leaderOfQuorum, let voters = settledVoters?.healed, voters.contains(leader.position) else {
            return nil
        }
        let others = voters.filter { $0 != leader.position }
        return others.isEmpty ? nil : (leader, members[others[Int(random.below(UInt64(others.count)))]])
    }

    var leaderOfQuorum: SimulatedMember? {
        guard let quorum = healing?.quorum.sorted() else { return nil }
        let leaders = quorum.filter { members[$0].running?.withReplica { $0.isLeader } == true }
        return leaders.max { term(of: $0) < term(of: $1) }.map { members[$0] }
    }

    /// The healed voters and the total number of voters, or `nil` without a leader or during a membership change.
    var settledVoters: (healed: [Int], count: Int)? {
        guard let quorum = healing?.quorum.sorted(), let leader = leaderOfQuorum?.running else { return nil }
        let membership = leader.withReplica { $0.state.members }
        guard membership.change == nil, membership.members.allSatisfy({ $0.role == .voter }) else { return nil }
        let healed = quorum.filter { position in
            guard members[position].running?.withReplica({ $0.isFormed }) == true else { return false }
            return membership.members.contains { $0.id == members[position].id?.rawValue }
        }
        return (healed, membership.members.count)
    }

    private func term(of position: Int) -> Term { members[position].running?.withReplica { $0.raftTerm } ?? .zero }

    /// Requests a transfer to a target that is cut off from the leader or has a hung disk, while the others still form
    /// a quorum. The leader must abandon it after one election timeout and complete the requests received meanwhile.
    func attemptImpossibleTransfer() {
        var random = SeededRandom(seed: plan.seed ^ 0x5641_494E)
        guard let voters = settledVoters, voters.healed.count - 1 > voters.count / 2,
            let (leader, target) = drawMove(&random)
        else { return enter(.moved) }
        let until = now + 600_000
        if random.chance(percent: 50) {
            network.cut(from: leader.position, to: target.position)
            healthyTransfer = HealthyTransfer(since: now, target: target, cut: (leader.position, target.position))
        } else {
            target.diskIsBusy = true
            target.diskWork += 1
            events.schedule(.diskDone(target, process: target.process, work: target.diskWork), at: until - 1000)
            healthyTransfer = HealthyTransfer(since: now, target: target)
        }
        traceEvent("\(leader.name) shall hand over to \(target.name), which cannot take over")
        // Append an entry that the target cannot persist.
        burst(at: leader, requests: 1, writePercent: 100)
        endTurn(of: leader)
        requestTransfer(
            .member(target), of: leader, timeout: 2000, byName: random.chance(percent: 50), expected: .abandonment)
        sendRequestsDuringTransfer()
        events.schedule(.stage(.targetHealed), at: until)
    }

    /// Requests a transfer within the healed quorum, which must keep serving requests throughout.
    func attemptHealthyTransfer() {
        var random = SeededRandom(seed: plan.seed ^ 0x4D4F_5645)
        guard let healed = settledVoters?.healed, let (_, target) = drawMove(&random) else {
            healthyTransfer = nil
            return enter(.served)
        }
        healthyTransfer = HealthyTransfer(since: now)
        sendRequestsDuringTransfer()
        // Name the target. Otherwise the leader might pick an isolated member that it heard from recently.
        requestTransfer(
            .member(target), of: members[healed[Int(random.below(UInt64(healed.count)))]], timeout: 2000,
            byName: random.chance(percent: 50), expected: .success)
        events.schedule(.stage(.served), at: now + 1_500_000)
    }

    /// Sends a request to every healed voter except an obstructed target.
    func sendRequestsDuringTransfer() {
        guard let healthyTransfer, now < healthyTransfer.since + 60_000 else { return }
        for position in settledVoters?.healed ?? [] where members[position] !== healthyTransfer.target {
            burst(at: members[position], requests: 1, writePercent: 80)
        }
        events.schedule(.stage(.offeredMeanwhile), at: now + 2000)
    }
}
