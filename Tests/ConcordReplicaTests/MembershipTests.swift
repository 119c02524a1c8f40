import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Testing

/// End-to-end membership changes in a cluster of replicas.
@Suite struct MembershipTests {
    private func change(add: [Int] = [], remove: [Int] = []) -> ReplicaRequest.Body {
        let added = add.map { MemberAddition(id: UInt128($0), name: "m\($0)", peerAddress: "m\($0):1") }
        return .write(.changeMembers(.init(add: added, remove: remove.map { UInt128($0) })), .none)
    }

    private func voters(_ harness: MemberHarness, at member: Int) -> [Int] {
        harness.replicas[member].state.members.members.filter { $0.role == .voter }.map { Int($0.id) }
    }

    /// Advances time until `member` has no membership change in progress. Returns false on timeout.
    private func finish(_ harness: MemberHarness, at member: Int) -> Bool {
        for _ in 0..<200 {
            harness.connect()
            harness.pass(10)
            if harness.replicas[member].state.members.change == nil { return true }
        }
        return false
    }

    @Test func `any member tells a former member that campaigns that it was removed`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        let (gone, other) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.unreachable = [gone]
        harness.request(1, at: leader, change(remove: [gone + 1]))
        harness.pass(3000)
        #expect(voters(harness, at: other).count == 2 && harness.halts.isEmpty)
        harness.unreachable = [leader]
        harness.pass(3000)
        #expect(harness.halts[gone] == .removed(harness.replicas[other].appliedIndex))
    }

    @Test func `a removal notice for an already applied index is ignored`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        let follower = (leader + 1) % 3
        let applied = harness.replicas[follower].appliedIndex
        harness.replicas[follower].step(.peerMessage(from: MemberID(9), .removed(applied)))
        harness.settle()
        #expect(harness.halts.isEmpty)
        harness.replicas[follower].step(.peerMessage(from: MemberID(9), .removed(LogIndex(applied.rawValue + 1))))
        harness.settle()
        #expect(harness.halts.count == 1)
    }

    @Test func `all members can be replaced in one change`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        harness.request(1, at: leader, harness.put("/a", "1"))
        for _ in 0..<3 { harness.addJoiner() }
        harness.request(2, at: leader, change(add: [4, 5, 6], remove: [1, 2, 3]))
        for _ in 0..<100 {
            harness.connect()
            harness.pass(50)
        }
        #expect(Set(harness.halts.keys) == [0, 1, 2])
        #expect(voters(harness, at: 4) == [4, 5, 6])
        harness.request(3, at: 4, harness.get("/a"))
        harness.pass(500)
        #expect(harness.reply(to: 3)?.value == "1")
    }

    @Test func `a learner that missed its removal finds out by asking`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        harness.addJoiner()
        harness.addJoiner()
        // The second joiner never catches up, so the first stays a learner.
        harness.unreachable = [4]
        harness.request(1, at: leader, change(add: [4, 5]))
        harness.pass(5)
        harness.connect()
        harness.pass(300)
        #expect(harness.replicas[3].isFormed)
        harness.unreachable = [3, 4]
        harness.request(2, at: leader, .write(.cancelMemberChange, .none))
        harness.pass(4000)
        #expect(harness.replicas[leader].state.members.former == [4, 5] && harness.halts.isEmpty)
        harness.unreachable = []
        harness.pass(1500)
        #expect(harness.halts[3] != nil)
    }

    /// Simulator seed 20343: the removed member knew the only remaining member just as a learner.
    @Test func `a voter without a leader asks learners whether it was removed`() {
        let harness = MemberHarness(members: 2)
        let leader = harness.elect()
        let other = 1 - leader
        harness.addJoiner()
        harness.unreachable = [2]
        harness.request(1, at: leader, change(add: [3], remove: [1, 2]))
        harness.pass(300)
        #expect(harness.replicas[other].state.members.members.last?.role == .learner)
        // Cut off the leader, then drive `other` directly to inspect the messages it sends.
        let teller = harness.replicas[2].record.id
        harness.unreachable = [leader]
        harness.pass(3000)
        var asked = false
        for _ in 0..<300 {
            harness.now += 10
            harness.replicas[other].step(.tick(now: harness.now, wallMilliseconds: 1))
            let messages = harness.replicas[other].takeEffects().messages
            asked = asked || messages.contains { $0.to == teller && $0.message == .membershipRequest }
        }
        #expect(asked)
    }

    @Test func `a new leader continues a membership change`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        harness.addJoiner()
        harness.unreachable = [3]
        harness.request(1, at: leader, change(add: [4], remove: [leader + 1]))
        harness.pass(300)
        #expect(harness.replicas[leader].state.members.change != nil)
        harness.unreachable = [leader]
        let next = harness.elect()
        #expect(finish(harness, at: next))
        #expect(voters(harness, at: next).count == 3 && voters(harness, at: next).contains(4))
        #expect(!voters(harness, at: next).contains(leader + 1))
    }

    @Test func `a joint configuration is not proposed until the new members have a live quorum`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        let (dead, asked) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.unreachable = [dead]
        harness.pass(400)
        harness.request(1, at: leader, change(remove: [asked + 1]))
        harness.pass(2000)
        #expect(harness.replicas[leader].state.members.change != nil)
        #expect(harness.replicas[leader].state.members.isJoint == false)
        harness.request(2, at: leader, harness.put("/a", "1"))
        harness.pass(100)
        #expect(harness.reply(to: 2)?.isApplied == true, "the old configuration still commits")
        harness.unreachable = []
        #expect(finish(harness, at: leader))
    }

    /// Otherwise no member with a healthy state would be left to send a snapshot.
    @Test func `a joint configuration is not proposed while the remaining members have diverged`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        let (wrong, other) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.intercept = { from, _, message in
            guard from == wrong, case .stateReport = message else { return message }
            return .stateReport(StateReport(points: [], isStateDiverged: true))
        }
        harness.pass(1500)
        harness.request(1, at: leader, change(remove: [leader + 1, other + 1]))
        harness.pass(2000)
        #expect(harness.replicas[leader].state.members.change != nil)
        #expect(harness.replicas[leader].state.members.isJoint == false)
        harness.intercept = { $2 }
        harness.pass(3000)
        #expect(voters(harness, at: wrong) == [wrong + 1])
    }

    @Test func `a member halts on loading a snapshot in which it is removed`() throws {
        let harness = MemberHarness(members: 3, snapshots: SnapshotSettings(logBytes: 2000))
        let leader = harness.elect()
        let gone = (leader + 1) % 3
        harness.unreachable = [gone]
        harness.request(1, at: leader, change(remove: [gone + 1]))
        harness.pass(100)
        for number in 0..<100 {
            harness.request(UInt64(number + 10), at: leader, harness.put("/a", "value \(number)"))
            harness.settle()
        }
        let (stored, state) = try #require(harness.newestSnapshot(of: leader))
        try #require(state.members.wasMember(UInt128(gone + 1)))
        let start = ReplicaStart(
            record: harness.replicas[gone].record,
            hardState: HardState(term: stored.header.base.position.term, votedFor: nil),
            released: stored.header.base.position, entries: [],
            snapshot: RestoredSnapshot(snapshot: stored, state: state, older: nil), listed: [], clientURL: "http://m",
            build: "test", raft: RaftSettings(), seed: 1, now: harness.now)
        var again = Replica(start)
        #expect(again.takeEffects().halt == .removed(stored.identity.index))
        harness.replicas[gone].step(.snapshot(.installed(stored, state)))
        harness.settle()
        #expect(harness.halts[gone] == .removed(stored.identity.index))
    }

    @Test func `a member that restarts while joining still becomes a voter`() {
        let harness = MemberHarness(members: 1)
        #expect(harness.elect() == 0)
        harness.addJoiner()
        harness.request(1, at: 0, change(add: [2]))
        harness.pass(5)
        harness.connect()
        #expect(harness.replicas[1].isFormed)
        harness.restart(1)
        #expect(finish(harness, at: 0))
        harness.pass(100)
        #expect(voters(harness, at: 1) == [1, 2])
    }
}
