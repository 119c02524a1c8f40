import ConcordRaft
import Testing

/// Tests how a member that may have lost log entries votes and recovers.
struct PossibleLogLossTests {
    private func withLogLoss(
        _ terms: [UInt64], term: UInt64 = 4, claim: LastEntry? = nil, isConfirmed: Bool = false, members: Int = 3
    ) -> TestNode {
        let possibleLogLoss = PossibleLogLoss(term: Term(term), claim: claim, isConfirmed: isConfirmed)
        return TestNode(
            1,
            restored: RestoredLog(
                hardState: HardState(term: Term(term), votedFor: nil, possibleLogLoss: possibleLogLoss),
                initialConfiguration: voters(members), entries: entries(terms)))
    }

    private func last(_ term: UInt64, _ index: UInt64) -> LastEntry {
        LastEntry(term: Term(term), index: LogIndex(index))
    }

    /// Returns a last-entry response from a member with the same configuration.
    private func answer(
        of member: UInt128, _ term: UInt64, _ last: LastEntry, withLogLoss: Bool = false, to node: TestNode
    ) -> Message {
        var other = TestNode(
            member,
            restored: RestoredLog(
                hardState: HardState(term: Term(term), votedFor: nil),
                initialConfiguration: node.raft.configuration, entries: []))
        let answers = other.receive(message(1, member, term, .lastEntryRequest))
        guard case .lastEntryResponse(var answer)? = answers.first?.body else {
            Issue.record("an inquiry got no answer")
            return message(member, 1, term, .newerTerm)
        }
        (answer.last, answer.hasPossibleLogLoss) = (last, withLogLoss)
        return message(member, 1, term, .lastEntryResponse(answer))
    }

    private func grants(_ node: inout TestNode, _ candidate: UInt128, _ term: UInt64, _ last: LastEntry) -> Bool {
        let request = voteRequest(last.index.rawValue, last.term.rawValue)
        return node.receive(message(candidate, 1, term, request)).contains { $0.body == voteResponse(term, true) }
    }

    @Test func `a member with a log loss of unknown extent neither votes nor campaigns`() {
        var node = withLogLoss([1, 1, 2])
        #expect(node.raft.hasPossibleLogLoss)
        #expect(!grants(&node, 2, 5, last(4, 1000)))
        #expect(
            node.receive(message(2, 1, 6, preVoteRequest(1000, 4))).contains { $0.body == preVoteResponse(6, false) })
        for _ in 0..<20 {
            let sent = node.passDeadline()
            #expect(sent.allSatisfy { $0.body == .lastEntryRequest })
        }
        #expect(node.role == .follower)
    }

    @Test func `a member with a log loss of known extent votes as if it still had the entries`() {
        var node = withLogLoss([1, 1, 2], claim: last(3, 6))
        #expect(!grants(&node, 2, 5, last(3, 5)), "an entry that this member acknowledged may be missing there")
        #expect(!grants(&node, 2, 6, last(2, 90)))
        #expect(grants(&node, 2, 7, last(3, 6)))
        #expect(node.raft.hasPossibleLogLoss, "voting recovers no entries")
    }

    @Test func `a member does not campaign with a shorter log than it had before the loss`() {
        var node = withLogLoss([1, 1, 2], claim: last(3, 6))
        for _ in 0..<10 { node.passDeadline() }
        #expect(node.role == .follower && node.term == 4)
    }

    @Test func `a member with log loss periodically asks all peers for their last entries, in its new term`() {
        var node = withLogLoss([1, 1, 2], members: 5)
        let asked = node.turn(at: 10)
        #expect(asked.filter { $0.body == .lastEntryRequest }.map(\.to.rawValue) == [2, 3, 4, 5])
        #expect(asked.allSatisfy { $0.term == Term(4) })
        #expect(node.turn(at: 11).isEmpty, "not in every turn")
        #expect(!node.turn(at: 70).isEmpty, "the request is repeated until recovery")
    }

    @Test func `a member persists the requester's term before it reports its last entry`() {
        var leader = TestNode(2, term: 1, log: entries([1]))
        leader.win(by: 3)
        leader.diskIsHeld = true
        #expect(leader.receive(message(1, 2, 9, .lastEntryRequest)).allSatisfy { $0.term < Term(9) })
        #expect(leader.role == .follower && leader.term == 9)
        let answers = leader.finishWrites()
        #expect(
            answers.contains {
                if case .lastEntryResponse(let answer) = $0.body { answer.last == last(2, 2) } else { false }
            }
        )
    }

    @Test func `a member recovers from log loss once an entry from a later term is durable`() {
        var node = withLogLoss([1, 1, 2])
        node.diskIsHeld = true
        node.receive(message(2, 1, 5, append(after: 3, 2, [3, 3])))
        node.receive(message(2, 1, 5, append(after: 5, 3, [5])))
        #expect(node.raft.hasPossibleLogLoss)
        _ = node.finishWrites()
        #expect(!node.raft.hasPossibleLogLoss)
        node.diskIsHeld = false
        // Wait for leader stickiness to expire.
        node.turn(at: 300)
        #expect(grants(&node, 3, 7, last(5, 6)))
        #expect(
            node.allWrites.compactMap(\.hardState).last?.possibleLogLoss == nil,
            "the next vote clears the record of the loss")
    }

    @Test func `entries from earlier terms do not complete recovery from log loss`() {
        var node = withLogLoss([1, 1, 2])
        let answers = node.receive(message(2, 1, 5, append(after: 3, 2, [3, 3])))
        #expect(answers.appendResults == [.matched(LogIndex(5))], "old entries are still acknowledged")
        #expect(node.raft.hasPossibleLogLoss)
        #expect(!grants(&node, 3, 6, last(3, 9)))
        #expect(node.allWrites.compactMap(\.hardState).last?.possibleLogLoss != nil)
    }

    @Test func `once all peers have reported, a member with log loss votes for the most up-to-date log`() {
        var node = withLogLoss([1, 1, 2])
        node.receive(answer(of: 2, 4, last(3, 5), to: node))
        #expect(!grants(&node, 2, 5, last(3, 5)), "one has not answered")
        node.receive(answer(of: 3, 5, last(3, 7), to: node))
        #expect(!grants(&node, 2, 6, last(3, 6)))
        #expect(grants(&node, 3, 7, last(3, 7)))
    }

    @Test func `a peer with its own log loss cannot prove that a lost entry was uncommitted`() {
        var node = withLogLoss([1, 1, 2], claim: last(3, 6), isConfirmed: true)
        node.receive(answer(of: 2, 4, last(2, 3), withLogLoss: true, to: node))
        node.receive(answer(of: 3, 4, last(2, 4), to: node))
        #expect(!grants(&node, 3, 5, last(2, 4)), "this member and the other may have committed what both have lost")
        #expect(grants(&node, 3, 6, last(3, 6)))
    }

    @Test(arguments: [(4, true), (5, false)] as [(UInt64, Bool)])
    func `losses of the log at different times are not reported as one loss of a quorum`(term: UInt64, isLost: Bool) {
        var node = withLogLoss([1, 1, 2], claim: last(3, 6), isConfirmed: true)
        node.receive(answer(of: 2, 4, last(2, 3), withLogLoss: true, to: node))
        node.receive(answer(of: 3, term, last(2, 4), to: node))
        #expect(node.raft.isLogLossUnrecoverable == isLost)
    }

    @Test func `lost entries that no quorum could have held are abandoned`() {
        var node = withLogLoss([1, 1, 2], claim: last(3, 6), isConfirmed: true)
        node.receive(answer(of: 2, 4, last(2, 5), to: node))
        node.receive(answer(of: 3, 4, last(2, 4), to: node))
        #expect(grants(&node, 2, 5, last(2, 5)))
    }

    /// The new voters alone can commit the final configuration and any later entries.
    @Test func `lost entries that one half of a joint configuration may have committed are not abandoned`() {
        func member(_ id: UInt128, _ role: Configuration.Role) -> Configuration.Member {
            Configuration.Member(id: MemberID(id), name: "m\(id)", peerAddress: "m\(id):1", role: role)
        }
        let joint = Configuration(members: [
            member(1, .voter), member(2, .outgoing), member(3, .outgoing), member(4, .incoming), member(5, .incoming),
        ])
        let possibleLogLoss = PossibleLogLoss(term: Term(4), claim: last(3, 6), isConfirmed: true)
        for (other, isLost) in [(UInt128(4), true), (2, true), (0, false)] {
            var node = TestNode(
                1,
                restored: RestoredLog(
                    hardState: HardState(term: Term(4), votedFor: nil, possibleLogLoss: possibleLogLoss),
                    initialConfiguration: joint,
                    entries: entries([1, 1, 2])))
            for id in 2...5 as ClosedRange<UInt128> {
                node.receive(answer(of: id, 4, last(2, 4), withLogLoss: id == other, to: node))
            }
            #expect(node.raft.isLogLossUnrecoverable == isLost, "with \(other)")
            #expect(grants(&node, 3, 5, last(2, 4)) == !isLost, "with \(other)")
        }
    }

    @Test func `torn writes on all members after a power cut do not block an election`() {
        var node = withLogLoss([1, 1, 2], claim: last(3, 6))
        node.receive(answer(of: 2, 4, last(2, 3), withLogLoss: true, to: node))
        node.receive(answer(of: 3, 4, last(2, 3), withLogLoss: true, to: node))
        node.passDeadline()
        while node.role == .follower { node.passDeadline() }
        #expect(node.role == .preCandidate)
        #expect(grants(&node, 2, 5, last(2, 3)))
    }

    @Test func `a last-entry response with a different configuration does not count`() {
        var node = withLogLoss([1, 1, 2])
        node.receive(answer(of: 2, 4, last(3, 5), to: node))
        let other = Message.LastEntryResponse(last: last(3, 5), hasPossibleLogLoss: false, configuration: 1)
        node.receive(message(3, 1, 4, .lastEntryResponse(other)))
        #expect(!grants(&node, 2, 5, last(3, 9)))
    }
}
