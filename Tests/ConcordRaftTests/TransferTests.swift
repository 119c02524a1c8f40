import ConcordRaft
import Testing

/// Tests leadership transfer (dissertation §3.10).
struct TransferTests {
    /// A leader of term 1 whose followers hold its first entry.
    private static func leader(of members: Int = 3, configuration: Configuration? = nil) -> TestNode {
        var node = TestNode(1, of: members, configuration: configuration)
        node.win(by: 2)
        for follower in node.raft.configuration.members.map(\.id.rawValue) where follower != 1 {
            node.receive(message(follower, 1, 1, matched(1)))
        }
        return node
    }

    private static func configuration(_ roles: [Configuration.Role]) -> Configuration {
        var members = voters(roles.count).members
        for (position, role) in roles.enumerated() { members[position].role = role }
        return Configuration(members: members)
    }

    private static func transfer(_ node: inout TestNode, to target: UInt128?) -> (TransferResult, [Message]) {
        var result = TransferResult.notLeader
        let left = node.turn { result = $0.transferLeadership(to: target.map { MemberID($0) }) }
        return (result, left)
    }

    // MARK: The leader

    @Test func `TimeoutNow is sent only once the target has persisted the leader's last entry`() {
        var node = Self.leader()
        node.turn {
            _ = $0.propose([1])
            _ = $0.propose([2])
        }
        let (result, left) = Self.transfer(&node, to: 2)
        #expect(result == .underWay(MemberID(2)))
        #expect(left.timeoutNowIndices.isEmpty)
        #expect(node.turn(at: node.now + 50).timeoutNowIndices.isEmpty, "a round does not change that")
        #expect(node.receive(message(2, 1, 1, matched(2))).timeoutNowIndices.isEmpty)
        #expect(node.receive(message(3, 1, 1, matched(3))).timeoutNowIndices.isEmpty, "member 3 is not the target")
        let last = node.receive(message(2, 1, 1, matched(3)))
        #expect(last.timeoutNowIndices == [3] && last.to(2).timeoutNowIndices == [3])
        #expect(node.role == .leader)
    }

    @Test func `an up-to-date target gets TimeoutNow immediately and again in each round`() {
        var node = Self.leader()
        #expect(Self.transfer(&node, to: 3).1.to(3).timeoutNowIndices == [1])
        #expect(node.turn().timeoutNowIndices.isEmpty)
        #expect(node.turn(at: node.now + 50).to(3).timeoutNowIndices == [1])
    }

    @Test func `proposals are rejected during a transfer and accepted again when it times out`() {
        var node = Self.leader()
        let start = node.now
        _ = Self.transfer(&node, to: 2)
        for step in UInt64(1)...4 {
            let round = node.turn(at: start + step * 50).to(2).newestRound
            node.receive(
                message(2, 1, 1, .heartbeatResponse(.init(round: round))),
                message(3, 1, 1, .heartbeatResponse(.init(round: round))))
            node.turn { #expect($0.propose([7]) == .transferring) }
        }
        #expect(node.raft.nextDeadline <= start + 250)
        node.turn(at: start + 249) { #expect($0.propose([7]) == .transferring) }
        #expect(node.raft.transferTarget == MemberID(2) && node.abandoned.isEmpty)
        node.turn(at: start + 250)
        #expect(node.abandoned == [AbandonedTransfer(target: MemberID(2), reason: .timeIsOver)])
        #expect(node.raft.transferTarget == nil && node.role == .leader && node.term == 1)
        node.turn { #expect($0.propose([8]) == .accepted(index: LogIndex(2), term: Term(1))) }
        #expect(node.terms == [1, 1])
    }

    @Test func `a transfer is abandoned early when the target stops responding`() {
        var node = Self.leader()
        let start = node.now
        let round = node.turn(at: start + 200).to(3).newestRound
        node.receive(message(3, 1, 1, .heartbeatResponse(.init(round: round))))
        _ = Self.transfer(&node, to: 2)
        node.turn(at: start + 249)
        #expect(node.abandoned.isEmpty)
        node.turn(at: start + 250)
        #expect(node.abandoned == [AbandonedTransfer(target: MemberID(2), reason: .silent)])
        #expect(node.role == .leader)
    }

    @Test func `a transfer to a learner, an outgoing voter or a non-member is rejected`() {
        var node = Self.leader(
            of: 5, configuration: Self.configuration([.voter, .voter, .incoming, .outgoing, .learner]))
        #expect(Self.transfer(&node, to: 5).0 == .notVoter, "a learner")
        #expect(Self.transfer(&node, to: 4).0 == .notVoter, "it leaves with the next configuration")
        #expect(Self.transfer(&node, to: 9).0 == .unknownMember)
        #expect(Self.transfer(&node, to: 1).0 == .alreadyLeads)
        #expect(node.raft.transferTarget == nil)
        #expect(Self.transfer(&node, to: 3).0 == .underWay(MemberID(3)))
        var follower = TestNode(2)
        follower.receive(message(1, 2, 1, heartbeat()))
        #expect(Self.transfer(&follower, to: 3).0 == .notLeader)
    }

    @Test func `a transfer is rejected if the target is unresponsive or there is no other voter`() {
        var node = Self.leader()
        let start = node.now
        let round = node.turn(at: start + 200).to(3).newestRound
        node.receive(message(3, 1, 1, .heartbeatResponse(.init(round: round))))
        node.turn(at: start + 250)
        #expect(Self.transfer(&node, to: 2).0 == .unresponsive)
        #expect(Self.transfer(&node, to: nil).0 == .underWay(MemberID(3)))
        var amongLearners = TestNode(1, configuration: Self.configuration([.voter, .learner, .learner]))
        amongLearners.passDeadline()
        #expect(Self.transfer(&amongLearners, to: nil).0 == .noCandidate)
        var alone = TestNode(1, of: 1)
        alone.passDeadline()
        #expect(Self.transfer(&alone, to: nil).0 == .noCandidate)
        #expect(alone.role == .leader)
    }

    @Test func `the default target is the most up-to-date voter, with ties going to the latest contact`() {
        for (later, chosen) in [(matched(2), UInt128(2)), (.heartbeatResponse(.init(round: 1)), 3)] {
            var node = Self.leader(
                of: 5, configuration: Self.configuration([.voter, .voter, .voter, .learner, .learner]))
            node.turn {
                _ = $0.propose([1])
                _ = $0.propose([2])
            }
            let now = node.now + 5
            node.turn(at: now)
            node.receive(message(3, 1, 1, matched(2)))
            node.turn(at: now + 5)
            node.receive(message(2, 1, 1, later))
            node.turn(at: now + 9)
            node.receive(message(4, 1, 1, matched(3)))
            #expect(Self.transfer(&node, to: nil).0 == .underWay(MemberID(chosen)))
        }
    }

    @Test func `a second transfer request joins the first for the same target and is otherwise rejected`() {
        var node = Self.leader()
        #expect(Self.transfer(&node, to: 2).1.timeoutNowIndices == [1])
        let (again, left) = Self.transfer(&node, to: 2)
        #expect(again == .underWay(MemberID(2)) && left.timeoutNowIndices.isEmpty)
        #expect(Self.transfer(&node, to: nil).0 == .underWay(MemberID(2)))
        #expect(Self.transfer(&node, to: 3).0 == .busy(MemberID(2)))
    }

    @Test func `read barriers are answered during a transfer`() {
        var node = Self.leader()
        let first = node.turn { $0.readBarrier(id: 1) }.to(3).newestRound
        _ = Self.transfer(&node, to: 2)
        node.receive(message(3, 1, 1, .heartbeatResponse(.init(round: first))))
        #expect(node.ready.map(\.id) == [1])
        let second = node.turn { $0.readBarrier(id: 2) }.to(3).newestRound
        #expect(second > first)
        node.receive(message(3, 1, 1, .heartbeatResponse(.init(round: second))))
        #expect(node.ready.map(\.id) == [1, 2])
    }

    @Test func `the leader votes for the transfer target and fails its pending barriers`() {
        var node = Self.leader()
        _ = Self.transfer(&node, to: 2)
        node.turn { $0.readBarrier(id: 4) }
        let left = node.receive(message(2, 1, 2, voteRequestByTransfer(1, 1)))
        #expect(left.to(2).map(\.body).contains(voteResponse(2, true)))
        #expect(node.role == .follower && node.term == 2 && node.raft.transferTarget == nil)
        #expect(node.lost == [4] && node.ready.isEmpty)
        #expect(node.abandoned.isEmpty)
    }

    // MARK: The target

    /// Returns member 2, which has just received the entire log of leader 1.
    private static func target() -> TestNode {
        var node = TestNode(2)
        node.receive(message(1, 2, 1, append(after: 0, 0, [1, 1])))
        return node
    }

    @Test func `the target campaigns immediately, without a pre-vote and with the transfer flag`() {
        var node = Self.target()
        let asked = node.receive(message(1, 2, 1, timeoutNow(2)))
        #expect(node.role == .candidate && node.term == 2 && node.leader == nil)
        #expect(asked == [1, 3].map { message(2, $0, 2, voteRequestByTransfer(2, 1)) })
        node.receive(message(1, 2, 2, voteResponse(2, true)))
        #expect(node.role == .leader)
    }

    @Test func `the target persists its own vote before it requests votes`() {
        var node = Self.target()
        node.diskIsHeld = true
        #expect(node.receive(message(1, 2, 1, timeoutNow(2))).isEmpty)
        #expect(node.finishWrites().count == 2)
    }

    @Test(arguments: [
        message(3, 2, 1, timeoutNow(2)), message(1, 2, 1, timeoutNow(1)), message(1, 2, 1, timeoutNow(3)),
    ])
    func `TimeoutNow from a non-leader or with a different last index is ignored`(order: Message) {
        var node = Self.target()
        #expect(node.receive(order).isEmpty)
        #expect(node.role == .follower && node.term == 1 && node.leader == 1)
    }

    @Test func `TimeoutNow from an earlier term is answered with the current term`() {
        var node = Self.target()
        node.receive(message(3, 2, 4, heartbeat()))
        #expect(node.receive(message(1, 2, 1, timeoutNow(2))) == [message(2, 1, 4, .newerTerm)])
        #expect(node.role == .follower && node.term == 4)
    }

    @Test func `learners and non-members ignore TimeoutNow`() {
        for roles: [Configuration.Role] in [[.voter, .learner, .voter], [.voter]] {
            var node = TestNode(2, configuration: Self.configuration(roles))
            node.receive(message(1, 2, 1, append(after: 0, 0, [1])))
            #expect(node.receive(message(1, 2, 1, timeoutNow(1))).isEmpty)
            #expect(node.role == .follower && node.term == 1)
        }
    }

    @Test func `a failed transfer election is retried quickly, with a pre-vote and without the transfer flag`() {
        var node = Self.target()
        node.receive(message(1, 2, 1, timeoutNow(2)))
        let start = node.now
        let asked = node.passDeadline()
        #expect(node.now <= start + 30)
        #expect(asked == [1, 3].map { message(2, $0, 3, preVoteRequest(2, 1)) })
        let stood = node.receive(message(3, 2, 2, preVoteResponse(3, true)))
        #expect(stood == [1, 3].map { message(2, $0, 3, voteRequest(2, 1)) })
    }

    // MARK: The voters

    @Test func `only a vote request with the transfer flag overrides leader stickiness`() {
        for (request, granted) in [(voteRequest(2, 1), false), (voteRequestByTransfer(2, 1), true)] {
            var node = TestNode(3)
            node.receive(message(1, 3, 1, append(after: 0, 0, [1, 1])))
            #expect(node.raft.hasActiveLeader)
            #expect(node.receive(message(2, 3, 2, request)).map(\.body) == [voteResponse(2, granted)])
            #expect(node.term == (granted ? 2 : 1))
        }
    }

    @Test func `a transfer election still requires an up-to-date log and allows one vote per term`() {
        var node = TestNode(3)
        node.receive(message(1, 3, 1, append(after: 0, 0, [1, 1])))
        #expect(node.receive(message(2, 3, 2, voteRequestByTransfer(1, 1))).map(\.body) == [voteResponse(2, false)])
        #expect(node.receive(message(4, 3, 2, voteRequestByTransfer(2, 1))).map(\.body) == [voteResponse(2, true)])
        #expect(node.receive(message(2, 3, 2, voteRequestByTransfer(2, 1))).map(\.body) == [voteResponse(2, false)])
    }

    @Test func `a pre-vote with the transfer flag is ignored`() {
        var node = TestNode(3)
        node.receive(message(1, 3, 1, heartbeat()))
        let request = Message.VoteRequest(lastIndex: .zero, lastTerm: .zero, isByTransfer: true)
        #expect(node.receive(message(2, 3, 2, .preVoteRequest(request))).isEmpty)
    }

    // MARK: Clusters

    @Test func `a transfer to an unreachable target pauses writes for one timeout and keeps the leader`() {
        let cluster = SimulatedCluster(3, seed: 3)
        cluster.run(1500)
        guard let leader = cluster.leader else {
            Issue.record("no leader")
            return
        }
        let (target, term) = ((leader + 1) % 3, cluster.term(of: leader))
        cluster.propose(at: leader)
        cluster.run(20)
        cluster.links[leader * 3 + target] = false
        cluster.propose(at: leader)
        let (id, start) = (cluster.members[target].id, cluster.now)
        cluster.turn(leader) { #expect($0.transferLeadership(to: id) == .underWay(id)) }
        let before = cluster.committedCount
        cluster.run(400) {
            cluster.propose(at: leader)
            return cluster.committedCount > before + 1
        }
        #expect(cluster.now <= start + cluster.electionTimeout + 20)
        #expect(cluster.isLeader(leader) && cluster.term(of: leader) == term)
        #expect(cluster.violations.isEmpty)
    }

    /// A new leader's commit index may be stale until its first entry commits (docs/internals/bug-catalogue.md, row
    /// 32).
    @Test(arguments: 0..<Sweep.scaled(UInt64(20)))
    func `reads during repeated transfers see all previously committed entries`(seed: UInt64) {
        let cluster = SimulatedCluster(3, seed: seed)
        cluster.conditions.diskDelay = 0...20
        cluster.run(1500)
        for step in 0..<400 {
            if step % 40 == 0, let leader = cluster.leader {
                let id = cluster.members[(leader + 1 + Int(seed % 2)) % 3].id
                cluster.turn(leader) { _ = $0.transferLeadership(to: id) }
            }
            for member in 0..<3 {
                cluster.propose(at: member)
                cluster.readBarrier(at: member)
            }
            cluster.run(1)
        }
        cluster.run(500)
        #expect(cluster.violations.isEmpty)
        #expect(cluster.checker.electionsCount >= 6)
        #expect(cluster.members.allSatisfy { $0.barriersReady > 50 && $0.barriers.isEmpty })
    }
}

extension [Message] {
    /// The latest round in any heartbeat or append.
    var newestRound: UInt64 { (rounds + appends.map(\.round)).max() ?? 0 }
}
