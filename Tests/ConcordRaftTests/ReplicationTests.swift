import ConcordBytes
import ConcordRaft
import Testing

/// Tests log replication and the commit rules.
struct ReplicationTests {
    /// Dissertation figure 3.6 (paper figure 7): the leader of term 8 and six ways for a log to differ from it.
    @Test(
        arguments: [
            [1, 1, 1, 4, 4, 5, 5, 6, 6],
            [1, 1, 1, 4],
            [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
            [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
            [1, 1, 1, 4, 4, 4, 4],
            [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
        ] as [[UInt64]])
    func `every follower log in figure 7 of the Raft paper converges to the leader's`(log: [UInt64]) {
        let leaderLog: [UInt64] = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6]
        var leader = TestNode(1, term: 7, log: entries(leaderLog))
        var follower = TestNode(2, term: 7, log: entries(log))
        var towards = leader.win(by: 3).to(2)
        var exchanges = 0
        while !towards.isEmpty, exchanges < 20 {
            exchanges += 1
            let answers = towards.flatMap { follower.receive($0) }
            towards = answers.flatMap { leader.receive($0) }.to(2)
        }
        #expect(follower.terms == leaderLog + [8])
        #expect(follower.raft.commitIndex == LogIndex(11))
        #expect(exchanges <= 6, "whole terms are passed over at once")
        #expect(leader.raft.progress(now: leader.now)[1].matchIndex == LogIndex(11))
    }

    /// Dissertation figure 3.7 (paper figure 8).
    @Test func `an entry from an earlier term commits only together with an entry from the current term`() {
        var leader = TestNode(1, of: 5, term: 3, log: entries([1, 2]))
        leader.passDeadline()
        leader.receive(message(2, 1, 3, preVoteResponse(4, true)), message(3, 1, 3, preVoteResponse(4, true)))
        leader.receive(message(2, 1, 4, voteResponse(4, true)), message(3, 1, 4, voteResponse(4, true)))
        #expect(leader.terms == [1, 2, 4])
        leader.receive(message(2, 1, 4, matched(2)), message(3, 1, 4, matched(2)))
        #expect(leader.raft.commitIndex == .zero && leader.committed.isEmpty, "three of five hold index 2")
        leader.receive(message(2, 1, 4, matched(3)))
        #expect(leader.raft.commitIndex == .zero)
        leader.receive(message(3, 1, 4, matched(3)))
        #expect(leader.committed.map(\.index.rawValue) == [1, 2, 3])
    }

    @Test func `a late or repeated append never shortens the log`() {
        var node = TestNode(1)
        let first = message(2, 1, 1, append(after: 0, 0, [1, 1]))
        let second = message(2, 1, 1, append(after: 2, 1, [1, 1], commit: 4))
        for sent in [first, second, first, second, first] { node.receive(sent) }
        #expect(node.terms == [1, 1, 1, 1])
        #expect(node.committed.map(\.index.rawValue) == [1, 2, 3, 4])
        #expect(node.allWrites.flatMap(\.entries).count == 4, "nothing is written twice")
    }

    @Test func `a follower does not answer the mere news of a commit, but it answers each round`() {
        var node = TestNode(1)
        #expect(node.receive(message(2, 1, 1, append(after: 0, 0, [1]))).map(\.body) == [matched(1)])
        #expect(node.receive(message(2, 1, 1, append(after: 1, 1, commit: 1))).isEmpty)
        #expect(node.committed.count == 1)
        let nextRound = append(after: 1, 1, commit: 1, round: 2)
        #expect(node.receive(message(2, 1, 1, nextRound)).map(\.body) == [matched(1, round: 2)])
        #expect(node.receive(message(3, 1, 2, nextRound)).map(\.body) == [matched(1, round: 2)])
    }

    @Test func `a conflict removes the conflicting entry and all later ones`() {
        var node = TestNode(1, term: 3, log: entries([1, 2, 2, 2, 3]))
        node.receive(message(2, 1, 4, append(after: 1, 1, [4])))
        #expect(node.terms == [1, 4])
        #expect(node.allWrites.flatMap(\.entries).map(\.index.rawValue) == [2])
    }

    @Test func `a rejected append neither truncates the log nor advances the commit index`() {
        var node = TestNode(1, term: 3, log: entries([1, 2, 3]))
        let left = node.receive(message(2, 1, 4, append(after: 3, 4, [], commit: 3)))
        #expect(
            left.appendResults == [.conflict(previousIndex: LogIndex(3), hintIndex: LogIndex(3), hintTerm: Term(3))])
        #expect(node.terms == [1, 2, 3] && node.raft.commitIndex == .zero)
    }

    @Test func `a rejection reports the last index at which the logs may match`() {
        var node = TestNode(1, term: 6, log: entries([1, 4, 4, 4, 6, 6]))
        let behind = node.receive(message(2, 1, 7, append(after: 9, 5)))
        #expect(
            behind.appendResults == [.conflict(previousIndex: LogIndex(9), hintIndex: LogIndex(4), hintTerm: Term(4))])
        let within = node.receive(message(2, 1, 7, append(after: 5, 3)))
        #expect(
            within.appendResults == [.conflict(previousIndex: LogIndex(5), hintIndex: LogIndex(1), hintTerm: Term(1))])
        var fresh = TestNode(3, term: 6)
        #expect(
            fresh.receive(message(2, 3, 7, append(after: 5, 3))).appendResults
                == [.conflict(previousIndex: LogIndex(5), hintIndex: .zero, hintTerm: .zero)])
    }

    @Test func `a follower commits up to the lower of the leader's commit index and the append's last index`() {
        var node = TestNode(1, term: 1, log: entries([1, 1, 1, 1, 1]))
        node.receive(message(2, 1, 2, append(after: 2, 1, [], commit: 5)))
        #expect(node.raft.commitIndex == LogIndex(2), "entries after index 2 may be an old leader's")
        node.receive(message(2, 1, 2, append(after: 2, 1, [1], commit: 5)))
        #expect(node.raft.commitIndex == LogIndex(3))
        node.receive(message(2, 1, 2, append(after: 3, 1, [2, 2], commit: 4)))
        #expect(node.raft.commitIndex == LogIndex(4))
        node.receive(message(2, 1, 2, append(after: 5, 2, [], commit: 3)))
        #expect(node.raft.commitIndex == LogIndex(4), "the commit index never decreases")
        #expect(node.committed.map(\.term.rawValue) == [1, 1, 1, 2])
    }

    @Test func `a follower's commit index never passes the end of its log`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, append(after: 0, 0, [1], commit: 1_000_000)))
        #expect(node.raft.commitIndex == LogIndex(1) && node.committed.count == 1)
    }

    @Test func `heartbeats and barrier responses do not advance the commit index`() {
        var node = TestNode(1, term: 1, log: entries([1, 1]))
        node.receive(
            message(2, 1, 2, heartbeat(round: 1 << 40, clock: 99)),
            message(2, 1, 2, .barrierResponse(.init(id: 1, index: LogIndex(2)))))
        #expect(node.raft.commitIndex == .zero && node.raft.clusterClock == 99)
    }

    @Test func `no append can overwrite a committed entry`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, append(after: 0, 0, [1, 1, 1], commit: 3)))
        for body in [append(after: 1, 1, [4]), append(after: 0, 0, [4, 4, 4, 4]), append(after: 2, 4, [4])] {
            #expect(node.receive(message(3, 1, 5, body)).appendResults.isEmpty)
        }
        #expect(node.terms == [1, 1, 1] && node.raft.contradictionsCount == 3)
    }

    @Test func `an append that starts within the committed prefix is accepted`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, append(after: 0, 0, [1, 1, 1], commit: 3)))
        let left = node.receive(message(2, 1, 1, append(after: 0, 0, [1])))
        #expect(left.appendResults == [.matched(LogIndex(3))], "all that is committed equals the leader's log")
        let further = node.receive(message(2, 1, 1, append(after: 1, 1, [1, 1, 1])))
        #expect(further.appendResults == [.matched(LogIndex(4))])
        #expect(node.terms == [1, 1, 1, 1])
    }

    @Test func `appends received in one turn share one acknowledgement`() {
        var node = TestNode(1)
        let left = node.receive(
            message(2, 1, 1, append(after: 0, 0, [1])), message(2, 1, 1, append(after: 1, 1, [1, 1], round: 2)))
        #expect(left.appendResults == [.matched(LogIndex(3))])
        #expect(node.allWrites.count == 1)
    }

    @Test func `a leader pipelines appends up to the in-flight limit and resumes on acknowledgement`() {
        var leader = TestNode(1, of: 2)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(1)))
        var sent: [Message.AppendRequest] = []
        for number in 0..<(RaftLimits.inflightMessagesMax + 20) {
            sent += leader.turn { _ = $0.propose([UInt8(number)]) }.appends.filter { !$0.entries.isEmpty }
        }
        #expect(sent.count == RaftLimits.inflightMessagesMax)
        #expect(sent.map(\.previousIndex.rawValue) == (1...UInt64(sent.count)).map { $0 })
        let more = leader.receive(message(2, 1, 1, matched(UInt64(sent.count) + 1))).appends
        #expect(more.map(\.entries.count) == [20])
    }

    @Test func `an append has a byte limit, and a larger entry is sent alone`() {
        var leader = TestNode(1, of: 2)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(1)))
        let left = leader.turn { raft in
            for bytes in [400_000, 400_000, 400_000, 3_000_000, 10] {
                _ = raft.propose([UInt8](repeating: 1, count: bytes))
            }
        }
        #expect(left.appends.map(\.entries.count) == [2, 1, 1])
        #expect(left.appends.flatMap(\.entries).map(\.index.rawValue) == [2, 3, 4, 5], "the in-flight limit is hit")
        for sent in left {
            var writer = ByteWriter()
            sent.encode(into: &writer)
            var reader = ByteReader(writer.bytes)
            #expect((try? Message(decoding: &reader)) == sent)
        }
    }

    @Test func `proposals over the limit on uncommitted bytes are rejected until entries commit`() {
        var leader = TestNode(1)
        leader.win(by: 2)
        let large = [UInt8](repeating: 0, count: RaftLimits.payloadBytesMax - 100)
        var accepted = 0
        leader.turn { raft in
            while accepted < 10, case .accepted = raft.propose(large) { accepted += 1 }
            #expect(raft.propose([1]) != .overloaded)
            #expect(raft.propose(large) == .overloaded)
        }
        #expect(accepted == 4)
        leader.receive(message(2, 1, 1, matched(4)))
        leader.turn { #expect($0.propose(large) != .overloaded) }
    }

    @Test func `only a leader accepts proposals`() {
        var node = TestNode(1)
        node.turn { #expect($0.propose([1]) == .notLeader) }
        node.passDeadline()
        node.turn { #expect($0.propose([1]) == .notLeader) }
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        #expect(node.role == .candidate)
        node.turn { #expect($0.propose([1]) == .notLeader) }
        node.receive(message(2, 1, 1, voteResponse(1, true)))
        node.turn { #expect($0.propose([1]) == .accepted(index: LogIndex(2), term: Term(1))) }
        #expect(node.raft.lastIndex == LogIndex(2))
    }

    @Test func `a new commit index is sent to each follower immediately, and only once`() {
        var leader = TestNode(1)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(1)), message(3, 1, 1, matched(1)))
        leader.turn { _ = $0.propose([1]) }
        let left = leader.receive(message(2, 1, 1, matched(2)))
        #expect(left.to(2).appends.map(\.commit.rawValue) == [2] && left.to(3).appends.map(\.commit.rawValue) == [2])
        #expect(left.appends.allSatisfy { $0.entries.isEmpty } && left.count == 2)
        #expect(leader.receive(message(3, 1, 1, matched(2))).isEmpty)
    }

    @Test func `an up-to-date follower gets one message per heartbeat, which repeats the commit index`() {
        var leader = TestNode(1)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(1)), message(3, 1, 1, matched(1)))
        for _ in 0..<3 {
            let left = leader.turn(at: leader.now + 50)
            #expect(left.count == 2 && left.appends.map(\.commit.rawValue) == [1, 1])
        }
    }

    @Test func `a new commit index is piggybacked on new entries`() {
        var leader = TestNode(1)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(1)), message(3, 1, 1, matched(1)))
        leader.turn { _ = $0.propose([1]) }
        let left = leader.turn { raft in
            raft.receive(message(2, 1, 1, matched(2)))
            _ = raft.propose([2])
        }
        #expect(left.count == 2)
        #expect(left.appends.map(\.entries.count) == [1, 1] && left.appends.map(\.commit.rawValue) == [2, 2])
    }

    @Test func `a lost probe is resent at the next heartbeat`() {
        var leader = TestNode(1)
        leader.win(by: 2)
        #expect(leader.turn { _ = $0.propose([1]) }.to(2).isEmpty, "one probe at a time")
        let again = leader.turn(at: leader.now + 50).to(2).appends
        #expect(again.map(\.previousIndex.rawValue) == [0] && again[0].entries.isEmpty)
        let on = leader.receive(message(2, 1, 1, matched(0))).to(2).appends
        #expect(on.flatMap(\.entries).count == 2)
    }

    @Test func `entries and commit updates lost on a broken connection are resent`() {
        var leader = TestNode(1, of: 2)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(1)))
        var follower = TestNode(2, of: 2)
        follower.receive(message(1, 2, 1, append(after: 0, 0, [1])))
        for number in UInt8(0)..<5 { leader.turn { _ = $0.propose([number]) } }
        var rounds = 0
        while follower.raft.commitIndex < LogIndex(6), rounds < 10 {
            rounds += 1
            let left = leader.turn(at: leader.now + 50)
            for sent in left {
                for answer in follower.receive(sent) {
                    for next in leader.receive(answer) { for last in follower.receive(next) { leader.receive(last) } }
                }
            }
        }
        #expect(rounds <= 3 && follower.terms == [1, 1, 1, 1, 1, 1])
    }

    @Test func `a stale rejection does not rewind a follower's next index`() {
        var leader = TestNode(1, of: 2, term: 1, log: entries([1, 1, 1]))
        leader.win(by: 2)
        let refusal = message(
            2, 1, 2,
            .appendResponse(
                .init(
                    result: .conflict(previousIndex: LogIndex(3), hintIndex: LogIndex(1), hintTerm: Term(1)), round: 1))
        )
        #expect(leader.receive(refusal).appends.map(\.previousIndex.rawValue) == [1])
        leader.receive(message(2, 1, 2, matched(4)))
        #expect(leader.receive(refusal).isEmpty)
        #expect(leader.raft.progress(now: leader.now)[1].nextIndex == LogIndex(5))
    }

    @Test func `an acknowledgement beyond the leader's log is ignored`() {
        var leader = TestNode(1)
        leader.win(by: 2)
        leader.receive(message(2, 1, 1, matched(50)))
        #expect(leader.raft.commitIndex == .zero && leader.raft.contradictionsCount == 1)
    }

    @Test func `an old leader never sends its entries in a term that it did not win`() {
        var node = TestNode(1)
        node.win(by: 2)
        node.receive(message(2, 1, 1, matched(1)), message(3, 1, 1, matched(1)))
        let left = node.turn { raft in
            _ = raft.propose([1])
            raft.receive(message(3, 1, 2, heartbeat()))
        }
        #expect(left.appends.isEmpty && node.terms == [1, 1] && node.leader == 3)
    }

    @Test func `a configuration takes effect when appended and is rolled back when overwritten`() {
        var writer = ByteWriter()
        let wider = Configuration(members: voters(4).members, changeNumber: 7)
        wider.encode(into: &writer)
        var node = TestNode(1)
        let entry = Entry(index: LogIndex(1), term: Term(1), clock: 0, kind: .configuration, payload: writer.bytes)
        let request = Message.AppendRequest(
            previousIndex: .zero, previousTerm: .zero, commit: .zero, round: 1, clusterClock: 0, entries: [entry])
        node.receive(message(2, 1, 1, .append(request)))
        #expect(node.raft.configuration == wider)
        node.receive(message(3, 1, 2, append(after: 0, 0, [2])))
        #expect(node.raft.configuration == voters(3))
    }

    @Test func `a new leader continues the cluster clock of the leader that wrote its last entry`() {
        var node = TestNode(1, term: 1, log: entries([1]))
        node.receive(message(2, 1, 1, heartbeat(clock: 5_000)))
        node.win(by: 3)
        #expect(node.raft.clusterClock == 5_000)
        node.turn(at: node.now + 40) { _ = $0.propose([1]) }
        node.receive(message(2, 1, 2, matched(3)))
        #expect(node.committed.map(\.clock) == [0, 5_000, 5_040])
        #expect(node.raft.clusterClock == 5_040)
    }

    @Test func `a pause of a former leader does not count once its successor has written`() {
        var node = TestNode(1)
        node.win(by: 2)
        node.turn(at: node.now + 8_000)
        #expect(node.raft.clusterClock == 8_000)
        node.receive(message(2, 1, 2, append(after: 1, 1, [2])), message(2, 1, 2, heartbeat(clock: 300)))
        #expect(node.raft.clusterClock == 300)
        node.win(by: 3)
        #expect(node.raft.clusterClock == 300)
    }

    @Test(arguments: [100, 9_000] as [UInt64])
    func `a leader that has left no entry neither adds time nor takes any`(clock: UInt64) {
        var node = TestNode(1, term: 1, log: entries([1]))
        node.receive(message(2, 1, 1, heartbeat(clock: 5_000)))
        node.receive(message(3, 1, 2, heartbeat(clock: clock)), message(2, 1, 3, heartbeat(clock: clock)))
        node.win(by: 3)
        #expect(node.raft.clusterClock == 5_000)
    }
}
