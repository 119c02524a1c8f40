import ConcordBytes
import ConcordRaft
import Testing

/// Tests membership changes in the Raft core: quorums, elections, learner catch-up and removal.
@Suite struct MembershipTests {
    static func configuration(_ roles: [(UInt128, Configuration.Role)], changeNumber: UInt64 = 1) -> Configuration {
        Configuration(
            members: roles.map {
                Configuration.Member(id: MemberID($0.0), name: "m\($0.0)", peerAddress: "h\($0.0):1", role: $0.1)
            }, changeNumber: changeNumber)
    }

    static func entry(_ index: UInt64, _ term: UInt64, _ configuration: Configuration) -> Entry {
        Entry(
            index: LogIndex(index), term: Term(term), clock: 0, kind: .configuration, payload: configuration.payload)
    }

    /// Returns member 1 as the leader of term 1, with its first entry committed.
    private static func leader(of members: Int = 3) -> TestNode {
        var node = TestNode(1, of: members)
        node.win(by: 2)
        node.receive(message(2, 1, 1, matched(1)))
        precondition(members < 2 || node.raft.commitIndex == LogIndex(1), "the first entry was to be committed")
        return node
    }

    // MARK: Rules

    @Test func `voters change only through a joint configuration, and learners change freely`() {
        let three = MembershipTests.configuration([(1, .voter), (2, .voter), (3, .voter)])
        let learning = MembershipTests.configuration([(1, .voter), (2, .voter), (3, .voter), (4, .learner)])
        let joint = MembershipTests.configuration([(1, .outgoing), (2, .voter), (3, .voter), (4, .incoming)])
        let final = MembershipTests.configuration([(2, .voter), (3, .voter), (4, .voter)])
        #expect(three.mayBeFollowed(by: learning) && learning.mayBeFollowed(by: three))
        #expect(learning.mayBeFollowed(by: joint) && joint.mayBeFollowed(by: final))
        #expect(!three.mayBeFollowed(by: final) && !learning.mayBeFollowed(by: final))
        #expect(!joint.mayBeFollowed(by: three) && !joint.mayBeFollowed(by: joint) && !final.mayBeFollowed(by: joint))
    }

    @Test func `proposing a configuration too early or without joint consensus traps`() async {
        await #expect(processExitsWith: .failure) {
            var node = TestNode(1)
            node.win(by: 2)
            node.turn { _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter), (3, .voter)])) }
        }
        await #expect(processExitsWith: .failure) {
            var node = MembershipTests.leader()
            node.turn { _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter)])) }
        }
    }

    // MARK: Counting

    @Test func `a joint configuration takes effect as soon as it is appended`() {
        var node = MembershipTests.leader()
        let joint = MembershipTests.configuration([
            (1, .voter), (2, .voter), (3, .outgoing), (4, .incoming), (5, .incoming),
        ])
        node.turn { _ = $0.propose(joint) }
        node.receive(message(2, 1, 1, matched(2)))
        #expect(node.raft.commitIndex == LogIndex(1), "the old half agrees, two of four of the new do not suffice")
        node.receive(message(4, 1, 1, matched(2)))
        #expect(node.raft.commitIndex == LogIndex(2))
    }

    @Test func `a learner's acknowledgement does not count toward a commit`() {
        var node = MembershipTests.leader()
        node.turn {
            _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter), (3, .voter), (4, .learner)]))
        }
        node.receive(message(4, 1, 1, matched(2)))
        #expect(node.raft.commitIndex == LogIndex(1))
        node.receive(message(2, 1, 1, matched(2)))
        #expect(node.raft.commitIndex == LogIndex(2))
    }

    @Test func `a learner never campaigns, and its vote is not counted`() {
        let four = MembershipTests.configuration([(1, .voter), (2, .voter), (3, .voter), (4, .learner)])
        var learner = TestNode(4, configuration: four)
        for _ in 0..<5 { #expect(learner.passDeadline().isEmpty) }
        #expect(learner.role == .follower && learner.term == 0)
        var voter = TestNode(1, configuration: four)
        #expect(voter.passDeadline().to(4).isEmpty)
        voter.receive(message(4, 1, 0, preVoteResponse(1, true)))
        #expect(voter.role == .preCandidate)
        voter.receive(message(2, 1, 0, preVoteResponse(1, true)))
        voter.receive(message(4, 1, 1, voteResponse(1, true)))
        #expect(voter.role == .candidate)
    }

    /// A candidate in only one half must still count its own vote in that half (docs/internals/bug-catalogue.md, row
    /// 13).
    @Test func `an outgoing voter counts its own vote in the old half and also needs the new half`() {
        let joint = MembershipTests.configuration(
            [(1, .outgoing), (2, .outgoing), (3, .voter), (4, .incoming), (5, .incoming)])
        var node = TestNode(1, term: 1, log: [MembershipTests.entry(1, 1, joint)], configuration: voters(3))
        node.passDeadline()
        for voter in [3, 4] as [UInt128] { node.receive(message(voter, 1, 1, preVoteResponse(2, true))) }
        #expect(node.role == .candidate)
        node.receive(message(3, 1, 2, voteResponse(2, true)))
        #expect(node.role == .candidate, "two of three of the old half, one of three of the new")
        node.receive(message(4, 1, 2, voteResponse(2, true)))
        #expect(node.role == .leader)
    }

    /// See docs/internals/bug-catalogue.md, row 6.
    @Test func `votes and acknowledgements from non-members are not counted`() {
        var node = TestNode(1)
        node.passDeadline()
        for stranger in 7...9 as ClosedRange<UInt128> {
            node.receive(message(stranger, 1, 0, preVoteResponse(1, true)))
        }
        #expect(node.role == .preCandidate)
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        for stranger in 7...9 as ClosedRange<UInt128> { node.receive(message(stranger, 1, 1, voteResponse(1, true))) }
        #expect(node.role == .candidate)
        node.receive(message(2, 1, 1, voteResponse(1, true)))
        #expect(node.role == .leader)
        for stranger in 7...9 as ClosedRange<UInt128> { node.receive(message(stranger, 1, 1, matched(1))) }
        #expect(node.raft.commitIndex == .zero)
    }

    @Test func `a leader that reaches only one half of a joint configuration steps down`() {
        var node = MembershipTests.leader()
        node.turn {
            _ = $0.propose(
                MembershipTests.configuration(
                    [(1, .voter), (2, .outgoing), (3, .outgoing), (4, .incoming), (5, .incoming)]))
        }
        for _ in 0..<20 where node.role == .leader {
            let rounds = node.turn(at: node.now + 50).rounds + [0]
            node.receive(message(2, 1, 1, .heartbeatResponse(.init(round: rounds.max() ?? 0))))
        }
        #expect(node.role == .follower)
    }

    // MARK: Truncation

    /// See docs/internals/bug-catalogue.md, rows 72 and 74.
    @Test func `each overwritten configuration entry is rolled back`() {
        let (first, second) = (
            MembershipTests.configuration([(1, .voter), (2, .voter), (3, .voter), (4, .learner)]),
            MembershipTests.configuration([(1, .voter), (2, .voter), (3, .outgoing), (4, .incoming)])
        )
        var node = TestNode(
            1, term: 2, log: entries([1]) + [MembershipTests.entry(2, 2, first), MembershipTests.entry(3, 2, second)])
        #expect(node.raft.configuration == second && node.raft.configurationIndex == LogIndex(3))
        node.receive(message(2, 1, 3, append(after: 2, 2, [3])))
        #expect(node.raft.configuration == first)
        node.receive(message(2, 1, 4, append(after: 1, 1, [4])))
        #expect(node.raft.configuration == voters(3) && node.raft.configurationIndex == .zero)
        // The member campaigns in the configuration that it rolled back to.
        let asked = node.turn(at: node.raft.nextDeadline + 1000)
        #expect(Set(asked.map(\.to.rawValue)) == [2, 3])
    }

    // MARK: Catching up

    @Test func `a learner is caught up once a round takes less than an election timeout`() {
        var node = MembershipTests.leader()
        node.turn {
            _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter), (3, .voter), (4, .learner)]))
        }
        func keepQuorum() {
            let round = node.turn(at: node.now + 50).rounds.max() ?? 0
            node.receive(message(2, 1, 1, matched(2, round: round)))
        }
        node.receive(message(4, 1, 1, matched(1)))
        #expect(!node.raft.isCaughtUp(MemberID(4)))
        for _ in 0..<6 { keepQuorum() }
        node.turn { _ = $0.propose([1]) }
        node.receive(message(4, 1, 1, matched(2)))
        #expect(!node.raft.isCaughtUp(MemberID(4)), "the first round took 300 ms")
        node.receive(message(4, 1, 1, matched(3)))
        #expect(node.raft.isCaughtUp(MemberID(4)), "the second one took no time")
        for _ in 0..<6 { keepQuorum() }
        #expect(!node.raft.isCaughtUp(MemberID(4)), "it fell silent")
        #expect(!node.raft.isCaughtUp(MemberID(2)), "only learners catch up")
    }

    // MARK: Removal

    @Test func `a removed leader leads until the final configuration commits, then resigns`() {
        var node = MembershipTests.leader()
        node.turn { _ = $0.propose(MembershipTests.configuration([(1, .outgoing), (2, .voter), (3, .voter)])) }
        node.receive(message(2, 1, 1, matched(2)), message(3, 1, 1, matched(2)))
        #expect(node.raft.commitIndex == LogIndex(2) && node.role == .leader)
        node.turn { _ = $0.propose(MembershipTests.configuration([(2, .voter), (3, .voter)])) }
        node.receive(message(2, 1, 1, matched(3)))
        #expect(node.raft.commitIndex == LogIndex(2) && node.role == .leader, "its own copy counts for nothing")
        let last = node.receive(message(3, 1, 1, matched(3)))
        #expect(node.raft.commitIndex == LogIndex(3) && node.role == .follower)
        for other in [2, 3] as [UInt128] {
            #expect(last.to(other).appends.last?.commit == LogIndex(3))
            #expect(last.to(other).contains { $0.body == .leaderResigned })
        }
        for _ in 0..<5 { #expect(node.passDeadline().isEmpty, "it no longer campaigns") }
    }

    /// See docs/internals/bug-catalogue.md, row 75.
    @Test func `when the leader of two members is removed, the other member takes over immediately`() {
        let cluster = SimulatedCluster(2, seed: 5)
        cluster.run(2000)
        guard let leader = cluster.leader else { Issue.record("no leader"); return }
        let other = 1 - leader
        let ids = [leader, other].map { UInt128($0 + 1) }
        cluster.turn(leader) {
            _ = $0.propose(MembershipTests.configuration([(ids[0], .outgoing), (ids[1], .voter)]))
        }
        cluster.run(50)
        cluster.turn(leader) { _ = $0.propose(MembershipTests.configuration([(ids[1], .voter)])) }
        cluster.run(60)
        #expect(cluster.leader == other && !cluster.isLeader(leader))
        let committed = cluster.committedCount
        cluster.crash(leader)
        cluster.propose(at: other)
        cluster.run(20)
        #expect(cluster.committedCount == committed + 1)
        #expect(cluster.violations == [])
    }

    @Test func `a leader replicates to a removed follower until the follower knows that its removal committed`() {
        var node = MembershipTests.leader()
        node.turn { _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter), (3, .outgoing)])) }
        node.receive(message(2, 1, 1, matched(2)), message(3, 1, 1, matched(2)))
        node.turn { _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter)])) }
        let told = node.receive(message(2, 1, 1, matched(3)), message(3, 1, 1, matched(3)))
        #expect(told.to(3).appends.last?.commit == LogIndex(3))
        let round = node.turn(at: node.now + 50).to(3).appends.last?.round ?? 0
        #expect(round > 0, "one more round confirms receipt")
        node.receive(message(3, 1, 1, matched(3, round: round)), message(2, 1, 1, matched(3, round: round)))
        let next = node.turn(at: node.now + 50) { _ = $0.propose([1]) }
        #expect(next.to(3).isEmpty && !next.to(2).isEmpty)
    }

    @Test func `a leader stops replicating to an unresponsive removed follower after ten election timeouts`() {
        var node = MembershipTests.leader()
        node.turn { _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter), (3, .outgoing)])) }
        node.receive(message(2, 1, 1, matched(2)))
        node.turn { _ = $0.propose(MembershipTests.configuration([(1, .voter), (2, .voter)])) }
        var last: UInt64 = 0
        let start = node.now
        for _ in 0..<100 {
            let sent = node.turn(at: node.now + 50)
            let round = sent.to(2).rounds.max() ?? sent.to(2).appends.map(\.round).max() ?? 0
            node.receive(message(2, 1, 1, matched(3, round: round)))
            if !sent.to(3).isEmpty { last = node.now }
        }
        #expect(node.role == .leader)
        #expect(last >= start + 2400 && last <= start + 2600, "ten election timeouts")
    }

    @Test func `a new leader replicates to members whose removal is uncommitted`() {
        let log = [
            MembershipTests.entry(1, 1, MembershipTests.configuration([(1, .voter), (2, .voter), (3, .outgoing)])),
            MembershipTests.entry(2, 1, MembershipTests.configuration([(1, .voter), (2, .voter)])),
        ]
        var node = TestNode(1, term: 1, log: log)
        let first = node.win(by: 2)
        #expect(!first.to(3).isEmpty && node.role == .leader)
    }

    /// A member that is unaware of its removal keeps campaigning. Leader stickiness makes that harmless.
    @Test func `vote requests from a removed member do not disrupt a follower`() {
        var follower = TestNode(2, term: 1, log: entries([1]))
        follower.receive(message(1, 2, 1, append(after: 1, 1, commit: 1)))
        let answers = follower.receive(
            message(9, 2, 5, preVoteRequest(9, 4)), message(9, 2, 5, voteRequest(9, 4)))
        #expect(follower.term == 1 && follower.leader == 1)
        #expect(answers.allSatisfy { $0.term == Term(1) })
        #expect(!answers.contains { $0.body == voteResponse(5, true) || $0.body == preVoteResponse(5, true) })
    }
}
