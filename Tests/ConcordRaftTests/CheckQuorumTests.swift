import ConcordRaft
import Testing

/// Tests CheckQuorum, resignation and fast elections. T is the election timeout.
struct CheckQuorumTests {
    private func heartbeatResponse(_ round: UInt64) -> Message.Body {
        .heartbeatResponse(.init(round: round))
    }

    @Test func `a leader without responses steps down after an election timeout and keeps its entries`() {
        var node = TestNode(1)
        node.win(by: 2)
        let start = node.now
        node.turn { _ = $0.propose([9]) }
        node.turn(at: start + 249)
        #expect(node.role == .leader)
        let left = node.turn(at: start + 250)
        #expect(node.role == .follower && node.term == 1 && node.leader == nil)
        #expect(left == [message(1, 2, 1, .leaderResigned), message(1, 3, 1, .leaderResigned)])
        #expect(node.terms == [1, 1])
        #expect(node.raft.nextDeadline >= start + 500)
    }

    @Test func `CheckQuorum measures from the start of a round, not from the arrival of its response`() {
        var settings = RaftSettings()
        settings.marginMillisecondsMax = 0
        var node = TestNode(1, settings: settings)
        let first = node.win(by: 2).to(2).rounds[0]
        let start = node.now
        node.turn(at: start + 100)
        node.turn(at: start + 200)
        node.receive(message(2, 1, 1, heartbeatResponse(first)))
        #expect(node.role == .leader)
        node.turn(at: start + 250)
        #expect(node.role == .follower, "the answered round began T ago")
    }

    @Test func `responses from one of two followers satisfy CheckQuorum`() {
        var node = TestNode(1)
        node.win(by: 2)
        var newest: UInt64 = 0
        for _ in 0..<40 {
            newest = node.turn(at: node.now + 50).to(2).rounds.last ?? newest
            node.receive(message(2, 1, 1, heartbeatResponse(newest)))
            #expect(node.role == .leader)
        }
    }

    @Test func `requests, responses to future rounds and responses from non-members do not satisfy CheckQuorum`() {
        var node = TestNode(1)
        node.win(by: 2)
        let start = node.now
        node.turn(at: start + 200)
        node.receive(
            message(2, 1, 2, preVoteRequest(5, 1)), message(2, 1, 1, .barrierRequest(.init(id: 4))),
            message(2, 1, 1, heartbeatResponse(4_000)), message(66, 1, 1, heartbeatResponse(2)))
        node.turn(at: start + 250)
        #expect(node.role == .follower)
    }

    @Test func `a lost leader connection ends stickiness and triggers a pre-vote every 10 ms for one timeout`() {
        for seed in UInt64(0)..<50 {
            var node = TestNode(1, seed: seed)
            node.receive(message(2, 1, 1, heartbeat()))
            node.turn { $0.leaderConnectionLost(MemberID(3)) }
            #expect(node.leader == 2, "only the leader's connection matters")
            node.turn { $0.leaderConnectionLost(MemberID(2)) }
            #expect(node.leader == nil && node.role == .follower)
            #expect(node.receive(message(3, 1, 2, preVoteRequest(0, 0))).last?.body == preVoteResponse(2, true))
            #expect(node.raft.nextDeadline <= 10)
            var asked = 0
            while node.raft.nextDeadline <= 250 {
                asked += node.passDeadline().count / 2
                #expect(node.role == .preCandidate && node.term == 1)
            }
            #expect((24...27).contains(asked), "seed \(seed): asked \(asked) times")
        }
    }

    @Test func `a follower gives up a leader that campaigns, unless the request is from before its victory`() {
        for (lastTerm, isGone) in [(UInt64(1), false), (2, true)] {
            var node = TestNode(1)
            node.receive(message(2, 1, 2, heartbeat()))
            #expect(node.receive(message(3, 1, 3, preVoteRequest(4, lastTerm))).last?.body == preVoteResponse(3, false))
            let answer = node.receive(message(2, 1, 3, preVoteRequest(4, lastTerm))).last?.body
            #expect(answer == preVoteResponse(3, isGone))
            #expect(node.leader == (isGone ? nil : 2))
        }
    }

    @Test func `a heartbeat from the leader cancels a fast election`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.turn { $0.leaderConnectionLost(MemberID(2)) }
        node.receive(message(2, 1, 1, heartbeat()))
        #expect(node.leader == 2 && node.raft.nextDeadline >= 250)
    }

    @Test func `a split vote in a fast election is retried after 10 to 30 ms, with exponential backoff`() {
        for seed in UInt64(0)..<50 {
            var node = TestNode(1, seed: seed)
            node.receive(message(2, 1, 1, heartbeat()))
            node.turn { $0.leaderConnectionLost(MemberID(2)) }
            var bound: (UInt64, UInt64) = (10, 30)
            for _ in 0..<2 {
                let asked = node.passDeadline()
                #expect(asked.count == 2 && node.role == .preCandidate)
                let began = node.now
                node.receive(message(3, 1, node.term, preVoteResponse(node.term + 1, true)))
                #expect(node.role == .candidate)
                let wait = node.raft.nextDeadline - began
                #expect(wait >= bound.0 && wait <= bound.1, "seed \(seed): \(wait)")
                bound = (bound.0 * 2, bound.1 * 2)
            }
        }
    }

    @Test func `a resigning leader sends its last entries, notifies its peers and waits two timeouts to campaign`() {
        var node = TestNode(1)
        node.win(by: 2)
        node.receive(message(2, 1, 1, matched(1)), message(3, 1, 1, matched(1)))
        let start = node.now
        let left = node.turn { raft in
            _ = raft.propose([5])
            raft.readBarrier(id: 8)
            raft.resign()
            #expect(raft.propose([6]) == .notLeader)
        }
        #expect(left.to(2).appends.last?.entries.count == 1)
        #expect(left.to(2).last?.body == .leaderResigned && left.to(3).last?.body == .leaderResigned)
        #expect(node.lost == [8] && node.role == .follower && node.term == 1 && node.terms == [1, 1])
        #expect(node.raft.nextDeadline >= start + 500)
        #expect(node.receive(message(2, 1, 2, preVoteRequest(2, 1))).first?.body == preVoteResponse(2, true))
        node.receive(message(2, 1, 2, voteRequest(2, 1)))
        #expect(node.raft.nextDeadline >= start + 500)
    }

    @Test func `a resignation counts only from the leader of the current term`() {
        var node = TestNode(1, term: 1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.receive(message(3, 1, 1, .leaderResigned))
        #expect(node.leader == 2)
        node.receive(message(2, 1, 1, .leaderResigned))
        #expect(node.leader == nil && node.raft.nextDeadline <= 10)
        node.receive(message(3, 1, 2, heartbeat()))
        #expect(node.receive(message(2, 1, 1, .leaderResigned)) == [message(1, 2, 2, .newerTerm)])
        #expect(node.leader == 3)
    }

    @Test func `a sole member that resigns becomes leader again after a delay`() {
        var node = TestNode(1, of: 1)
        node.turn()
        node.turn { $0.resign() }
        #expect(node.role == .follower)
        let deadline = node.raft.nextDeadline
        #expect(deadline >= 500)
        node.turn(at: deadline)
        #expect(node.role == .leader && node.term == 2)
    }
}

extension CheckQuorumTests {
    /// Two members that have both lost their leader send each other pre-vote requests at the same time.
    @Test func `of two equally up-to-date pre-candidates in a fast election, the lower id yields once`() {
        func inFastElection(_ id: UInt128) -> TestNode {
            var node = TestNode(id, term: 1, log: entries([1]))
            node.receive(message(3, id, 1, heartbeat()))
            node.turn { $0.leaderConnectionLost(MemberID(3)) }
            node.passDeadline()
            return node
        }
        let grant = preVoteResponse(2, true)
        var lesser = inFastElection(1)
        #expect(lesser.receive(message(2, 1, 2, preVoteRequest(1, 1))) == [message(1, 2, 1, grant)])
        lesser.receive(message(2, 1, 1, grant))
        #expect(lesser.role == .follower && lesser.raft.nextDeadline == lesser.now + 10, "it withdraws its pre-vote")
        lesser.passDeadline()
        lesser.receive(message(2, 1, 2, preVoteRequest(1, 1)), message(2, 1, 1, grant))
        #expect(lesser.role == .candidate, "the other one may be unable to win")
        var greater = inFastElection(2)
        greater.receive(message(1, 2, 2, preVoteRequest(1, 1)), message(1, 2, 1, grant))
        #expect(greater.role == .candidate)
    }

    /// Without yielding, two of the four surviving members could win their pre-votes and split the vote.
    @Test func `a follower in a fast election yields once to a member whose pre-vote arrives first`() {
        for seed in UInt64(0)..<50 {
            var node = TestNode(4, of: 5, term: 1, log: entries([1]), seed: seed)
            node.receive(message(5, 4, 1, heartbeat()))
            node.turn { $0.leaderConnectionLost(MemberID(5)) }
            // Skip seeds for which this member's own pre-vote is already due.
            guard node.raft.nextDeadline > node.now else { continue }
            let answer = node.receive(message(1, 4, 2, preVoteRequest(1, 1)))
            #expect(answer == [message(4, 1, 1, preVoteResponse(2, true))])
            #expect(node.role == .follower && node.raft.nextDeadline == node.now + 10, "seed \(seed)")
            // The member yields only once, because the other candidate may be unable to win.
            node.receive(message(2, 4, 2, preVoteRequest(1, 1)))
            #expect(node.raft.nextDeadline == node.now + 10)
            node.passDeadline()
            #expect(node.role == .preCandidate, "seed \(seed)")
        }
    }
}
