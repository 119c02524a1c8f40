import ConcordRaft
import Testing

/// Tests ReadIndex: linearizable reads without log entries (dissertation §6.4).
struct ReadBarrierTests {
    private func answer(_ round: UInt64) -> Message.Body { .heartbeatResponse(.init(round: round)) }

    /// Returns a leader of term 1 whose no-op is committed.
    private func settledLeader() -> TestNode {
        var leader = TestNode(1)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(1)), message(3, 1, 1, matched(1)))
        return leader
    }

    /// The same with five voters, so that a follower's request needs a round too.
    private func settledLeaderOfFive() -> TestNode {
        var leader = TestNode(1, of: 5)
        leader.win(by: 2, 3)
        leader.receive(
            message(2, 1, 1, matched(1)), message(3, 1, 1, matched(1)), message(4, 1, 1, matched(1)),
            message(5, 1, 1, matched(1)))
        return leader
    }

    private func round(in messages: [Message]) -> UInt64 {
        (messages.rounds + messages.appends.map(\.round)).max() ?? 0
    }

    @Test func `a barrier is confirmed only by a round that began after it`() {
        var leader = settledLeader()
        let older = round(in: leader.turn(at: leader.now + 50))
        let newer = round(in: leader.turn { $0.readBarrier(id: 7) })
        #expect(newer == older + 1)
        leader.receive(message(2, 1, 1, answer(older)), message(3, 1, 1, answer(older)))
        #expect(leader.ready.isEmpty)
        leader.receive(message(2, 1, 1, answer(newer)))
        #expect(leader.ready == [ReadyBarrier(id: 7, index: LogIndex(1))])
        leader.receive(message(3, 1, 1, answer(newer)))
        #expect(leader.ready.count == 1)
    }

    @Test func `a new leader answers no barrier before an entry of its term is committed`() {
        var leader = TestNode(1, term: 1, log: entries([1, 1]))
        let left = leader.win(by: 2)
        leader.turn { $0.readBarrier(id: 1) }
        leader.receive(message(2, 1, 2, answer(round(in: left))))
        let later = leader.turn(at: leader.now + 60)
        leader.receive(message(2, 1, 2, answer(round(in: later))), message(3, 1, 2, matched(2)))
        #expect(leader.ready.isEmpty)
        let begun = leader.receive(message(2, 1, 2, matched(3)))
        #expect(leader.raft.commitIndex == LogIndex(3) && leader.ready.isEmpty)
        leader.receive(message(3, 1, 2, answer(round(in: begun))))
        #expect(leader.ready == [ReadyBarrier(id: 1, index: LogIndex(3))])
    }

    @Test func `all barriers of a turn share one round`() {
        var leader = settledLeaderOfFive()
        let left = leader.turn { raft in
            for id in UInt64(1)...50 { raft.readBarrier(id: id) }
            raft.receive(message(3, 1, 1, .barrierRequest(.init(id: 5))))
        }
        #expect(left.to(2).count == 1 && left.to(3).count == 1)
        let answers = leader.receive(
            message(2, 1, 1, answer(round(in: left))), message(4, 1, 1, answer(round(in: left))))
        #expect(leader.ready.map(\.id) == Array(1...50))
        #expect(answers == [message(1, 3, 1, .barrierResponse(.init(id: 5, index: LogIndex(1))))])
    }

    @Test func `a follower that makes a quorum with its leader is answered without a round`() {
        var leader = settledLeader()
        let request = Message.Body.barrierRequest(.init(id: 5))
        #expect(
            leader.receive(message(3, 1, 1, request)) == [
                message(1, 3, 1, .barrierResponse(.init(id: 5, index: LogIndex(1))))
            ])
        #expect(
            leader.receive(message(3, 1, 0, request)) == [message(1, 3, 1, .barrierResponse(.init(id: 5, index: nil)))],
            "a request from an earlier term shows nothing")
    }

    @Test func `a follower's request waits until an entry of the leader's term is committed`() {
        var leader = TestNode(1, term: 1, log: entries([1, 1]))
        leader.win(by: 2)
        #expect(leader.receive(message(3, 1, 2, .barrierRequest(.init(id: 5)))).isEmpty)
    }

    @Test func `a barrier's index is at least the commit index at the time of the request`() {
        var leader = settledLeader()
        leader.turn { _ = $0.propose([1]) }
        let left = leader.turn { raft in
            raft.receive(message(2, 1, 1, matched(2)))
            raft.readBarrier(id: 1)
        }
        leader.receive(message(3, 1, 1, answer(round(in: left))))
        #expect(leader.ready == [ReadyBarrier(id: 1, index: LogIndex(2))])
    }

    @Test func `a sole member answers barriers as soon as its no-op is committed`() {
        var node = TestNode(1, of: 1)
        node.diskIsHeld = true
        node.turn { $0.readBarrier(id: 1) }
        #expect(node.lost == [1], "no leader yet")
        _ = node.finishWrites()
        node.turn { $0.readBarrier(id: 2) }
        #expect(node.role == .leader && node.ready.isEmpty)
        _ = node.finishWrites()
        #expect(node.ready == [ReadyBarrier(id: 2, index: LogIndex(1))])
        node.turn { $0.readBarrier(id: 3) }
        #expect(node.ready.last == ReadyBarrier(id: 3, index: LogIndex(1)))
    }

    @Test func `a follower accepts one response per barrier, and only from its current leader and term`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 3, heartbeat()))
        #expect(node.turn { $0.readBarrier(id: 9) } == [message(1, 2, 3, .barrierRequest(.init(id: 9)))])
        let body = Message.Body.barrierResponse(.init(id: 9, index: LogIndex(4)))
        node.receive(
            message(2, 1, 2, body), message(3, 1, 3, body),
            message(2, 1, 3, .barrierResponse(.init(id: 10, index: LogIndex(4)))))
        #expect(node.ready.isEmpty)
        node.receive(message(2, 1, 3, body), message(2, 1, 3, body))
        #expect(node.ready == [ReadyBarrier(id: 9, index: LogIndex(4))] && node.lost.isEmpty)
    }

    @Test func `a change of term or leader fails pending barriers, and late responses are ignored`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 3, heartbeat()))
        node.turn { $0.readBarrier(id: 1) }
        node.receive(message(3, 1, 4, heartbeat()))
        #expect(node.lost == [1])
        node.receive(
            message(2, 1, 3, .barrierResponse(.init(id: 1, index: LogIndex(4)))),
            message(3, 1, 4, .barrierResponse(.init(id: 1, index: LogIndex(4)))))
        #expect(node.ready.isEmpty && node.lost == [1])
        node.turn { $0.readBarrier(id: 2) }
        node.receive(message(3, 1, 4, .barrierResponse(.init(id: 2, index: nil))))
        #expect(node.lost == [1, 2])
        node.turn { $0.readBarrier(id: 3) }
        node.turn { $0.leaderConnectionLost(MemberID(3)) }
        #expect(node.lost == [1, 2, 3])
        node.turn { $0.readBarrier(id: 4) }
        #expect(node.lost == [1, 2, 3, 4], "nobody to ask")
    }

    @Test func `an unanswered barrier is asked for again after an election timeout, and either answer counts`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 3, heartbeat()))
        node.turn { $0.readBarrier(id: 1) }
        node.turn(at: 200) { $0.receive(message(2, 1, 3, heartbeat())) }
        #expect(node.raft.nextDeadline == 250 && node.lost.isEmpty)
        #expect(node.turn(at: 250) == [message(1, 2, 3, .barrierRequest(.init(id: 1)))])
        for index in [4, 5] as [UInt64] {
            node.receive(message(2, 1, 3, .barrierResponse(.init(id: 1, index: LogIndex(index)))))
        }
        #expect(node.lost.isEmpty && node.ready == [ReadyBarrier(id: 1, index: LogIndex(4))])
    }

    @Test func `a leader that steps down fails its own and its followers' barriers`() {
        var leader = settledLeaderOfFive()
        leader.turn { raft in
            raft.readBarrier(id: 1)
            raft.receive(message(3, 1, 1, .barrierRequest(.init(id: 5))))
        }
        let left = leader.turn { raft in
            raft.readBarrier(id: 2)
            raft.receive(message(2, 1, 4, .newerTerm))
        }
        #expect(leader.lost == [1, 2])
        #expect(left == [message(1, 3, 4, .barrierResponse(.init(id: 5, index: nil)))])
        leader.receive(message(2, 1, 1, answer(40)), message(3, 1, 1, answer(40)))
        #expect(leader.ready.isEmpty)
    }

    @Test func `a member that is not the leader rejects barrier requests`() {
        var node = TestNode(1, term: 2)
        #expect(
            node.receive(message(3, 1, 2, .barrierRequest(.init(id: 5))))
                == [message(1, 3, 2, .barrierResponse(.init(id: 5, index: nil)))])
    }

    @Test func `barriers beyond the limit are rejected`() {
        var leader = TestNode(1)
        leader.win(by: 2)
        leader.turn { raft in
            for id in UInt64(1)...UInt64(RaftLimits.barriersMax) { raft.readBarrier(id: id) }
            #expect(raft.takeOutput().lostBarriers.isEmpty)
            raft.readBarrier(id: 0)
        }
        #expect(leader.lost == [0])
    }
}
