import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordStorage
import Testing

/// Data directories that go back in time, or are removed.
@Suite struct RollbackTests {
    private struct Copy {
        let log: MemoryLog
        let boot: UInt64

        init(of member: ScriptedMember) {
            log = member.log
            boot = member.start.record.boot
        }
    }

    private func restart(_ member: Int, of cluster: LeaseHarness, from copy: Copy? = nil) throws {
        let now = cluster.now
        if let copy { cluster.members[member].log = copy.log }
        try cluster.members[member].restart(now: now) { start in
            start.seed += 100
            if let copy { start.record.boot = copy.boot + 1 }
        }
        cluster.settle()
    }

    private func moveLeader(of cluster: LeaseHarness, without member: Int) {
        cluster.unreachable = [member]
        cluster.members[cluster.leader].inputs.append(.resign)
        _ = cluster.electAnother()
        cluster.pass(100)
        cluster.unreachable = []
    }

    private func evidence(at member: Int, of cluster: LeaseHarness) -> RollbackEvidence? {
        if case .rolledBack(let evidence) = cluster.halts[member] { evidence } else { nil }
    }

    @Test(arguments: [false, true])
    func `a reverted member halts, and gives no write the outcome of a forgotten one`(moves: Bool) throws {
        let cluster = LeaseHarness()
        let member = (cluster.leader + 1) % 3
        let copy = Copy(of: cluster.members[member])
        try restart(member, of: cluster)
        cluster.connect()
        cluster.pass(100)
        #expect(cluster.outcome(cluster.write(.putting("/forgotten"), at: member)) != nil)
        if moves { moveLeader(of: cluster, without: member) }
        try restart(member, of: cluster, from: copy)
        let write = cluster.request(.write(.putting("/new"), .none), at: member)
        cluster.connect()
        cluster.pass(200)
        #expect(cluster.reply(to: write)?.failure != nil)
        let found = evidence(at: member, of: cluster)
        if case .laterRun = found {} else { Issue.record("the evidence is \(found as Any)") }
        #expect(cluster.halts.count == 1)
    }

    @Test func `a member that is reverted with its memory takes no forgotten write for a new one`() throws {
        let cluster = LeaseHarness()
        let member = (cluster.leader + 1) % 3
        let (memory, log) = (cluster.members[member].replica, cluster.members[member].log)
        cluster.write(.putting("/forgotten"), at: member)
        moveLeader(of: cluster, without: member)
        cluster.members[member].replica = memory
        cluster.members[member].log = log
        cluster.unreachable = [member]
        cluster.pass(1)
        let write = cluster.write(.putting("/new"), at: member)
        cluster.unreachable = []
        cluster.pass(500)
        #expect(cluster.reply(to: write)?.failure == .outcomeUnknown)
        #expect(evidence(at: member, of: cluster) == .forgottenWrites)
    }

    @Test func `a crash that loses unsynced entries is no rollback`() throws {
        let cluster = LeaseHarness()
        let member = (cluster.leader + 1) % 3
        for _ in 0..<3 {
            cluster.members[member].held = [.logWrites]
            #expect(cluster.outcome(cluster.write(.putting("/unsynced"), at: member)) != nil)
            try restart(member, of: cluster)
            cluster.members[member].held = []
            cluster.connect()
            cluster.pass(1500)
            cluster.connect()
        }
        #expect(cluster.halts.isEmpty)
    }

    @Test func `a leader whose directory is gone makes way, and takes no further part`() {
        let cluster = LeaseHarness()
        let former = cluster.leader
        cluster.members[former].inputs.append(.directoryLost)
        _ = cluster.electAnother()
        let last = cluster.members[former].log.lastIndex
        #expect(cluster.leader != former && cluster.outcome(cluster.write(.putting("/a"))) != nil)
        cluster.pass(2000)
        #expect(cluster.members[former].log.lastIndex == last)
        #expect(cluster.members[former].status.leaderlessReason == "this member's data directory is gone")
    }

    @Test func `a leader reports a follower that stays behind, and repeats that once a minute`() {
        let cluster = LeaseHarness()
        let (leader, stuck) = (cluster.members[cluster.leader], cluster.members[(cluster.leader + 1) % 3])
        func reports() -> Int {
            leader.notices.count { if case .memberStalled(let member, _) = $0 { member.id == stuck.id } else { false } }
        }
        stuck.held = [.logWrites]
        cluster.write(.putting("/a"))
        for (wait, count) in [(9900, 0), (2200, 1), (50_000, 1), (11_000, 2)] as [(UInt64, Int)] {
            cluster.pass(wait)
            #expect(reports() == count)
        }
        #expect(leader.notices.count { if case .memberStalled = $0 { true } else { false } } == 2)
    }
}
