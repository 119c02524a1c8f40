import ConcordRaft
import Testing

/// Tests terms, pre-votes and votes.
struct ElectionTests {
    @Test func `a sole member becomes leader immediately and commits on its own`() {
        var node = TestNode(1, of: 1)
        node.turn()
        #expect(node.role == .leader)
        #expect(node.committed.map(\.kind) == [.noop])
        node.turn { _ = $0.propose([1]) }
        #expect(node.committed.map(\.kind) == [.noop, .commands])
    }

    @Test func `a follower starts a pre-vote after one to two election timeouts, without raising its term`() {
        for seed in UInt64(0)..<200 {
            var node = TestNode(1, seed: seed)
            #expect(node.raft.nextDeadline >= 250 && node.raft.nextDeadline <= 500, "seed \(seed)")
            let asked = node.passDeadline()
            #expect(node.role == .preCandidate && node.term == 0, "seed \(seed)")
            #expect(asked.map(\.term) == [Term(1), Term(1)], "seed \(seed)")
            #expect(asked.map(\.to) == [MemberID(2), MemberID(3)], "seed \(seed)")
            #expect(node.allWrites.isEmpty, "seed \(seed)")
        }
    }

    @Test func `a member that wins the pre-vote and the vote becomes leader and appends a no-op`() {
        var node = TestNode(1, term: 4, log: entries([1, 4]))
        let left = node.win(by: 2)
        #expect(node.role == .leader && node.term == 5 && node.leader == 1)
        #expect(node.terms == [1, 4, 5])
        #expect(left.to(3).appends.first?.entries.first?.kind == .noop)
        #expect(left.to(3).appends.first?.previousIndex == LogIndex(2))
        #expect(node.raftStatuses.map(\.role) == [.preCandidate, .candidate, .leader])
    }

    @Test func `a member votes for one candidate per term, even across a restart`() {
        var node = TestNode(1, term: 2)
        #expect(node.receive(message(2, 1, 3, voteRequest(0, 0))) == [message(1, 2, 3, voteResponse(3, true))])
        #expect(node.receive(message(3, 1, 3, voteRequest(9, 2))) == [message(1, 3, 3, voteResponse(3, false))])
        #expect(node.receive(message(2, 1, 3, voteRequest(0, 0))) == [message(1, 2, 3, voteResponse(3, true))])
        let written = node.allWrites.compactMap(\.hardState)
        #expect(written.last == HardState(term: Term(3), votedFor: MemberID(2)))

        var again = TestNode(1, term: 3, votedFor: 2)
        #expect(again.receive(message(3, 1, 3, voteRequest(9, 2))) == [message(1, 3, 3, voteResponse(3, false))])
        #expect(again.receive(message(2, 1, 3, voteRequest(0, 0))) == [message(1, 2, 3, voteResponse(3, true))])
    }

    @Test func `term and vote are persisted in one write before the response is sent`() {
        var node = TestNode(1, term: 2)
        node.diskIsHeld = true
        #expect(node.receive(message(2, 1, 3, voteRequest(0, 0))).isEmpty)
        #expect(node.writes.map(\.hardState) == [HardState(term: Term(3), votedFor: MemberID(2))])
        #expect(node.finishWrites() == [message(1, 2, 3, voteResponse(3, true))])
    }

    @Test func `a candidate that becomes a follower in the same term keeps its vote`() {
        var node = TestNode(1)
        node.passDeadline()
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        #expect(node.role == .candidate)
        node.receive(message(3, 1, 1, heartbeat()))
        #expect(node.role == .follower && node.leader == 3)
        node.turn(at: node.now + 600)
        #expect(node.receive(message(2, 1, 1, voteRequest(9, 0))).isEmpty, "the request is malformed")
        #expect(node.receive(message(2, 1, 1, voteRequest(0, 0))) == [message(1, 2, 1, voteResponse(1, false))])
    }

    @Test func `a candidate's own vote counts only when it is durable`() {
        var node = TestNode(1, of: 2)
        node.passDeadline()
        node.diskIsHeld = true
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        node.receive(message(2, 1, 1, voteResponse(1, true)))
        #expect(node.role == .candidate)
        _ = node.finishWrites()
        #expect(node.role == .leader)
    }

    @Test func `completing an earlier write does not make a candidate's own vote count`() {
        var node = TestNode(1)
        node.diskIsHeld = true
        node.receive(message(3, 1, 1, heartbeat()))
        node.passDeadline()
        node.receive(message(2, 1, 1, preVoteResponse(2, true)))
        node.receive(message(2, 1, 2, voteResponse(2, true)))
        #expect(node.role == .candidate && node.writes.count == 2)
        _ = node.finishWrites(1)
        #expect(node.role == .candidate)
        _ = node.finishWrites(1)
        #expect(node.role == .leader)
    }

    @Test func `duplicate votes and votes from non-members are not counted`() {
        var node = TestNode(1, of: 5)
        node.passDeadline()
        for voter: UInt128 in [2, 2, 77, 78, 79] { node.receive(message(voter, 1, 0, preVoteResponse(1, true))) }
        #expect(node.role == .preCandidate)
        node.receive(message(3, 1, 0, preVoteResponse(1, true)))
        #expect(node.role == .candidate)
        for voter: UInt128 in [2, 2, 77, 78, 79] { node.receive(message(voter, 1, 1, voteResponse(1, true))) }
        #expect(node.role == .candidate)
        node.receive(message(5, 1, 1, voteResponse(1, true)))
        #expect(node.role == .leader)
    }

    @Test func `a response from an earlier election is not counted`() {
        var node = TestNode(1)
        node.passDeadline()
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        node.passDeadline()
        node.receive(message(2, 1, 0, preVoteResponse(1, true)), message(3, 1, 0, preVoteResponse(1, true)))
        #expect(node.role == .preCandidate && node.term == 1)
        node.receive(message(2, 1, 1, preVoteResponse(2, true)))
        node.receive(message(2, 1, 1, voteResponse(1, true)), message(3, 1, 2, voteResponse(2, false)))
        node.receive(message(2, 1, 2, voteResponse(1, true)))
        #expect(node.role == .candidate && node.term == 2)
    }

    @Test func `a candidate that times out starts over with a pre-vote`() {
        var node = TestNode(1)
        node.passDeadline()
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        #expect(node.role == .candidate && node.term == 1)
        let asked = node.passDeadline()
        #expect(node.role == .preCandidate && node.term == 1)
        #expect(asked == [message(1, 2, 2, preVoteRequest(0, 0)), message(1, 3, 2, preVoteRequest(0, 0))])
    }

    @Test(arguments: [([1, 2], 3, 1, false), ([1, 2], 1, 2, false), ([1, 2], 2, 2, true), ([1, 1, 1], 1, 2, true)])
    func `only an up-to-date log gets a vote`(log: [UInt64], index: UInt64, term: UInt64, granted: Bool) {
        var node = TestNode(1, term: 2, log: entries(log))
        #expect(node.receive(message(2, 1, 3, preVoteRequest(index, term))).first?.body == preVoteResponse(3, granted))
        #expect(node.term == 2)
        #expect(node.receive(message(2, 1, 3, voteRequest(index, term))).first?.body == voteResponse(3, granted))
        #expect(node.term == 3)
    }

    @Test func `a leader refuses pre-votes and votes`() {
        var node = TestNode(1)
        node.win(by: 2)
        #expect(node.receive(message(3, 1, 9, preVoteRequest(9, 8))) == [message(1, 3, 1, preVoteResponse(9, false))])
        #expect(node.receive(message(3, 1, 9, voteRequest(9, 8))) == [message(1, 3, 1, voteResponse(9, false))])
        #expect(node.role == .leader && node.term == 1)
    }

    @Test func `a follower rejects votes for exactly one election timeout after hearing from its leader`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.turn(at: 249)
        #expect(node.receive(message(3, 1, 2, preVoteRequest(0, 0))) == [message(1, 3, 1, preVoteResponse(2, false))])
        #expect(node.receive(message(3, 1, 2, voteRequest(0, 0))) == [message(1, 3, 1, voteResponse(2, false))])
        #expect(node.term == 1 && node.leader == 2)
        node.turn(at: 250)
        #expect(node.receive(message(3, 1, 2, preVoteRequest(0, 0))) == [message(1, 3, 1, preVoteResponse(2, true))])
    }

    /// Regression test for simulator seed 20001: a voter with a slow disk and a higher term rejects a pre-vote long
    /// after the requester has found its leader again.
    @Test(arguments: [preVoteResponse(2, false), voteResponse(3, false)])
    func `a late vote response with a higher term does not make a follower drop its leader`(answer: Message.Body) {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.receive(message(3, 1, 3, answer))
        #expect(node.term == 1 && node.leader == 2)
        node.turn(at: 250)
        node.receive(message(3, 1, 3, answer))
        #expect(node.term == 3 && node.leader == nil, "without a leader, the member adopts the term")
    }

    @Test func `followers of one leader time out at different moments`() {
        let deadlines = (1...50).map { seed in
            var node = TestNode(1, seed: UInt64(seed))
            node.receive(message(2, 1, 1, heartbeat()))
            node.turn(at: RaftSettings().electionTimeoutMilliseconds - 1)
            return node.raft.nextDeadline
        }
        #expect(Set(deadlines).count > 25)
    }

    @Test func `granting a pre-vote neither resets the election timer nor clears the leader`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.turn(at: 250)
        let deadline = node.raft.nextDeadline
        node.receive(message(3, 1, 2, preVoteRequest(0, 0)))
        #expect(node.raft.nextDeadline == deadline && node.leader == 2 && node.allWrites.count == 1)
    }

    @Test func `granting a vote resets the election timer, and rejecting one does not`() {
        var node = TestNode(1, term: 1, log: entries([1]))
        let deadline = node.raft.nextDeadline
        node.turn(at: 200)
        node.receive(message(3, 1, 2, voteRequest(0, 0)))
        #expect(node.raft.nextDeadline == deadline)
        node.receive(message(3, 1, 3, voteRequest(1, 1)))
        #expect(node.raft.nextDeadline >= 450)
    }

    @Test func `a pre-candidate forgets its leader and grants pre-votes`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.passDeadline()
        #expect(node.role == .preCandidate && node.leader == nil)
        #expect(node.receive(message(3, 1, 2, preVoteRequest(0, 0))).first?.body == preVoteResponse(2, true))
    }

    @Test func `a request from a lower term is answered with the current term`() {
        var node = TestNode(1, term: 7)
        let newer = [message(1, 2, 7, .newerTerm)]
        #expect(node.receive(message(2, 1, 6, heartbeat())) == newer)
        #expect(node.receive(message(2, 1, 6, append(after: 0, 0, [1]))) == newer)
        #expect(node.receive(message(2, 1, 6, .leaderResigned)) == newer)
        #expect(node.receive(message(2, 1, 6, voteRequest(5, 5))) == [message(1, 2, 7, voteResponse(6, false))])
        #expect(node.receive(message(2, 1, 7, preVoteRequest(5, 5))) == [message(1, 2, 7, preVoteResponse(7, false))])
        #expect(
            node.receive(message(2, 1, 6, .barrierRequest(.init(id: 3))))
                == [message(1, 2, 7, .barrierResponse(.init(id: 3, index: nil)))])
        #expect(node.raft.lastIndex == .zero)
    }

    @Test func `a response from a lower term is ignored`() {
        var node = TestNode(1, term: 7)
        for body in [voteResponse(6, true), preVoteResponse(7, true), matched(3), .newerTerm] {
            #expect(node.receive(message(2, 1, 6, body)).isEmpty)
        }
        #expect(node.term == 7 && node.allWrites.isEmpty)
    }

    /// Dropping the grant would delay the election by a timeout, until the voter itself campaigned.
    @Test func `a pre-vote granted by a member with a lower term is counted`() {
        var node = TestNode(1, term: 5)
        node.passDeadline()
        #expect(node.role == .preCandidate)
        node.receive(message(2, 1, 3, preVoteResponse(5, true)))
        #expect(node.role == .preCandidate)
        node.receive(message(2, 1, 3, preVoteResponse(6, true)))
        #expect(node.role == .candidate && node.term == 6)
    }

    @Test(arguments: [voteResponse(3, false), preVoteResponse(3, false), matched(0), .newerTerm])
    func `a leader that sees a higher term steps down immediately`(body: Message.Body) {
        var node = TestNode(1)
        node.win(by: 2)
        node.receive(message(3, 1, 8, body))
        #expect(node.role == .follower && node.term == 8 && node.leader == nil)
        #expect(node.allWrites.last?.hardState == HardState(term: Term(8), votedFor: nil))
    }

    /// The leader is partitioned away. One follower has the higher term, and the other has the longer log. To win, the
    /// second must forget the old leader and learn the higher term from a rejected pre-vote.
    @Test func `PreVote and CheckQuorum do not deadlock after a partition`() {
        var behind = TestNode(2, term: 3, log: entries([1]), seed: 5)
        var ahead = TestNode(3, term: 2, log: entries([1, 2]), seed: 6)
        ahead.receive(message(1, 3, 2, heartbeat()))
        behind.passDeadline()
        let refused = ahead.turn(at: ahead.raft.nextDeadline) { _ in }
        #expect(ahead.role == .preCandidate && ahead.leader == nil)
        #expect(refused.to(2).map(\.term) == [Term(3)])
        let answers = behind.receive(refused.to(2)[0])
        #expect(answers == [message(2, 3, 3, preVoteResponse(3, false))])
        ahead.receive(answers[0])
        #expect(ahead.term == 3 && ahead.role == .follower)
        let again = ahead.passDeadline()
        let granted = behind.receive(again.to(2)[0])
        #expect(granted == [message(2, 3, 3, preVoteResponse(4, true))])
        let asks = ahead.receive(granted[0])
        #expect(ahead.role == .candidate && ahead.term == 4)
        ahead.receive(behind.receive(asks.to(2)[0])[0])
        #expect(ahead.role == .leader)
    }

    @Test func `a restarted member with an old term helps to form a quorum`() {
        var stale = TestNode(3, term: 1)
        #expect(stale.receive(message(2, 3, 9, preVoteRequest(4, 8))) == [message(3, 2, 1, preVoteResponse(9, true))])
        #expect(stale.receive(message(2, 3, 9, voteRequest(4, 8))) == [message(3, 2, 9, voteResponse(9, true))])
        stale.receive(message(2, 3, 9, heartbeat()))
        #expect(stale.term == 9 && stale.leader == 2)
    }

    @Test func `learners and non-members do not campaign`() {
        var members = voters(3).members
        members[0].role = .learner
        var learner = TestNode(1, configuration: Configuration(members: members))
        #expect(learner.passDeadline().isEmpty && learner.role == .follower)
        var outsider = TestNode(9)
        #expect(outsider.passDeadline().isEmpty && outsider.role == .follower)
    }

    @Test(arguments: [Configuration.Role.incoming, .outgoing])
    func `a voter in only one half of a joint configuration can be elected by both halves`(role: Configuration.Role) {
        var members = voters(4).members
        members[0].role = role
        var node = TestNode(1, configuration: Configuration(members: members))
        node.passDeadline()
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        #expect(node.role == .preCandidate, "two of four and one of three are no majorities")
        node.receive(message(3, 1, 0, preVoteResponse(1, true)))
        #expect(node.role == .candidate)
        node.receive(message(2, 1, 1, voteResponse(1, true)), message(4, 1, 1, voteResponse(1, true)))
        #expect(node.role == .leader)
        node.receive(message(2, 1, 1, matched(1)))
        #expect(node.committed.isEmpty)
        node.receive(message(3, 1, 1, matched(1)))
        #expect(node.committed.count == 1)
    }

    @Test func `a second leader in the same term is ignored`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        #expect(node.receive(message(3, 1, 1, append(after: 0, 0, [1]))).isEmpty)
        #expect(node.raft.contradictionsCount == 1 && node.raft.lastIndex == .zero && node.leader == 2)
        var leader = TestNode(1)
        leader.win(by: 2)
        #expect(leader.receive(message(3, 1, 1, heartbeat())).isEmpty)
        #expect(leader.role == .leader && leader.raft.contradictionsCount == 1)
    }
}
