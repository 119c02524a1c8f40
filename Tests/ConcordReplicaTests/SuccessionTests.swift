import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

@Suite struct SuccessionTests {
    @Test(arguments: [[0, 0, 30], [0, 30, 0]], [5, 6] as [UInt16])
    func `a stopping leader hands over within its site`(places: [Int], level: UInt16) {
        let cluster = SiteCluster(places: places, level: level)
        for round in 0..<5 as Range<UInt64> {
            let stopped = cluster.leader
            cluster.members[stopped].inputs += [.endWaits, .leaveOffice]
            cluster.run(300)
            #expect(cluster.leader != stopped && places[cluster.leader] == 0)
            cluster.restart(stopped)
            cluster.run(1200 + 10 * round)
        }
        let hasCandidacies = cluster.scripted.sent.contains { if case .candidacy = $0.message { true } else { false } }
        #expect(hasCandidacies == (level == 6))
    }

    @Test func `the way to a quorum counts, and not the way from the leader`() {
        let cluster = SiteCluster(places: [0, 0, 30, 30, 30])
        cluster.scripted.send(.transferLeadership(to: nil), to: cluster.members[0])
        cluster.run(500)
        #expect(cluster.leader >= 2)
    }

    @Test func `a leader that loses its vote hands over first`() {
        let cluster = SiteCluster(places: [0, 0, 0, 0])
        cluster.assign(priorities: [100, 0, 50, 0])
        let term = cluster.term
        cluster.assign(observers: [0])
        #expect(
            cluster.leader == 2 && cluster.term == term + 1 && cluster.roles == [.observer, .voter, .voter, .voter])
    }

    @Test func `the lead goes to the highest priority once, and the lowest leads if nobody else can`() {
        let cluster = SiteCluster(places: [0, 0, 0])
        let term = cluster.term
        cluster.assign(priorities: [0, 60, 70])
        cluster.run(15_000)
        #expect(cluster.leader == 2 && cluster.term == term + 1)
        cluster.unreachable = [1]
        cluster.put()
        cluster.members[1].inputs.append(.diskSpace(isFull: true))
        cluster.cutOff([2], for: 10_000)
        #expect(cluster.leader == 0)
    }

    enum Ailment: CaseIterable { case stalls, slowDisk, fullDisk, stopping, behind, missesVoter }

    @Test(arguments: Ailment.allCases) func `an ailing member does not get the lead`(ailment: Ailment) {
        let cluster = SiteCluster(places: [0, 0, 0])
        switch ailment {
        case .stalls: break
        case .slowDisk: cluster.machines[1].syncMicroseconds = 80_000
        case .fullDisk: cluster.members[1].inputs.append(.diskSpace(isFull: true))
        case .stopping: cluster.members[1].inputs.append(.endWaits)
        case .behind: cluster.members[1].held = [.logWrites]
        case .missesVoter: cluster.loses = { from, to, _ in from + to == 3 }
        }
        cluster.put()
        for round in 0..<20 {
            if round == 5 { cluster.assign(priorities: [0, 100, 0]) }
            cluster.scripted.paused = ailment == .stalls ? [cluster.members[1]] : []
            cluster.run(300)
            cluster.scripted.paused = []
            cluster.run(500)
        }
        #expect(cluster.leader == 0)
        #expect(!cluster.members[0].notices.contains(.prefers(cluster.members[1].id, inMilliseconds: 0)))
    }

    @Test(arguments: [[0], [0, 1]]) func `a site that keeps failing gets the lead ever more rarely`(site: [Int]) {
        let cluster = SiteCluster(places: Array(repeating: 0, count: 2 * site.count + 1))
        cluster.assign(priorities: site.map { _ in 100 })
        var failures = 0
        for _ in 0..<12 {
            if site.contains(cluster.leader) { failures += 1 }
            cluster.cutOff(site, for: 2000)
            cluster.run(8000)
        }
        #expect(failures == 3 * site.count)
    }

    @Test func `a member that outlives the leader is not passed over for its earlier failures`() {
        let cluster = SiteCluster(places: [0, 0, 0])
        cluster.assign(priorities: [50, 50, 0])
        for _ in 0..<6 {
            // The other preferred member lacks an entry, so the last one wins the election.
            let failing = cluster.leader
            cluster.unreachable = [1 - failing]
            cluster.put(at: failing)
            cluster.cutOff([failing], for: 5000)
            guard cluster.leader == 1 - failing else { return #expect(cluster.leader == 1 - failing) }
            cluster.restart(failing)
            cluster.run(2200)
        }
    }

    @Test func `a planned stop is no failure, unless it keeps coming`() {
        let cluster = SiteCluster(places: [0, 0, 0])
        cluster.assign(priorities: [100])
        for round in 0..<6 {
            cluster.members[0].inputs += [.endWaits, .leaveOffice]
            cluster.run(300)
            cluster.restart(0)
            cluster.run(6000)
            #expect((cluster.leader == 0) == (round < 5))
        }
    }

    @Test func `a transfer that fails is tried ever more rarely`() {
        let cluster = SiteCluster(places: [0, 0, 0])
        cluster.loses = { _, _, sent in
            if case .raft(let message) = sent, case .timeoutNow = message.body { true } else { false }
        }
        cluster.assign(priorities: [50, 100])
        cluster.run(60_000)
        #expect(cluster.members[0].notices.count { if case .transferAbandoned = $0 { true } else { false } } == 3)
    }
}
