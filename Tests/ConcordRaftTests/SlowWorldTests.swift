import ConcordRaft
import Testing

/// Tests how elections and timeouts follow slow disks and links.
struct SlowWorldTests {
    private func answer(_ round: UInt64) -> Message.Body { .heartbeatResponse(.init(round: round)) }

    /// A candidate of term 1, to which member 2 has granted its pre-vote. Its own vote takes `milliseconds` to store.
    private func candidate(_ number: UInt128 = 1, storing milliseconds: UInt64) -> TestNode {
        var node = TestNode(number)
        node.passDeadline()
        node.diskIsHeld = true
        node.receive(message(2, number, 0, preVoteResponse(1, true)))
        node.turn(at: node.now + milliseconds)
        _ = node.finishWrites()
        node.diskIsHeld = false
        return node
    }

    /// A follower of member 2 whose second heartbeat comes `gap` milliseconds after the first.
    private func follower(afterGap gap: UInt64) -> TestNode {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.turn(at: gap) { $0.receive(message(2, 1, 1, heartbeat(round: 2))) }
        return node
    }

    // MARK: Elections

    @Test(arguments: [(0, 10), (60, 60), (200, 125)] as [(UInt64, UInt64)])
    func `a member with a slow disk gives a longer head start in a fast election`(write: UInt64, headStart: UInt64) {
        var node = TestNode(1)
        node.diskIsHeld = true
        node.receive(message(3, 1, 1, heartbeat()))
        node.turn(at: write)
        _ = node.finishWrites()
        node.turn { $0.leaderConnectionLost(MemberID(3)) }
        node.receive(message(2, 1, 2, preVoteRequest(0, 0)))
        #expect(node.role == .follower && node.raft.nextDeadline == node.now + headStart)
    }

    @Test func `a vote that arrives after the candidate has asked for pre-votes again still elects it`() {
        var node = candidate(storing: 0)
        node.passDeadline()
        #expect(node.role == .preCandidate)
        node.receive(message(3, 1, 1, voteResponse(1, true)))
        #expect(node.role == .leader && node.term == 1)
    }

    @Test func `a member neither starts nor supports an election while its vote waits for the disk`() {
        var node = TestNode(1)
        node.diskIsHeld = true
        node.receive(message(2, 1, 1, voteRequest(0, 0)))
        node.turn(at: 3000) { $0.receive(message(3, 1, 2, preVoteRequest(0, 0))) }
        #expect(node.finishWrites().map(\.body) == [voteResponse(1, true), preVoteResponse(2, false)])
        #expect(node.role == .follower && node.raft.nextDeadline >= 3250)
    }

    @Test func `a candidate gives those who encouraged it the time that its own disk took`() {
        var node = candidate(storing: 2000)
        let storedAt = node.now
        var repeated: [Message] = []
        while node.now < storedAt + 2500 { repeated += node.passDeadline() }
        #expect(node.role == .candidate && repeated.suffix(2) == [2, 3].map { message(1, $0, 1, voteRequest(0, 0)) })
        #expect(node.receive(message(3, 1, 2, preVoteRequest(0, 0))).map(\.body) == [preVoteResponse(2, false)])
        node.receive(message(2, 1, 1, voteResponse(1, false)))
        node.passDeadline()
        #expect(node.role == .preCandidate)
    }

    @Test func `a candidate that gives way is not elected by a late vote`() {
        var node = candidate(storing: 2000)
        node.receive(message(3, 1, 1, voteResponse(1, false)))
        #expect(node.receive(message(3, 1, 2, preVoteRequest(0, 0))).map(\.body) == [preVoteResponse(2, true)])
        node.receive(message(2, 1, 1, voteResponse(1, true)))
        #expect(node.role == .follower)
    }

    /// Seed 2119680150.
    @Test(arguments: [false, true])
    func `a candidate stops waiting for a disk when a rival with an older log asks for a pre-vote`(asks: Bool) {
        var node = TestNode(1, term: 1, log: entries([1]))
        node.passDeadline()
        node.diskIsHeld = true
        node.receive(message(2, 1, 1, preVoteResponse(2, true)))
        node.turn(at: node.now + 2000)
        _ = node.finishWrites()
        let start = node.now
        node.receive(message(3, 1, 2, voteResponse(2, false)))
        if asks { node.receive(message(3, 1, 3, preVoteRequest(0, 0))) }
        while node.role == .candidate { node.passDeadline() }
        #expect(node.role == .preCandidate && (node.now - start <= 500) == asks)
    }

    /// Otherwise the loser of a split vote deposes the winner, which costs eight syncs (seed 12011032451).
    @Test(arguments: [(2000, 3, 0, false), (2000, 3, 750, true), (2000, 2, 0, true), (10, 3, 0, true)])
    func `a voter with a slow disk lets its candidate announce a win`(write: Int, asker: Int, after: Int, grants: Bool)
    {
        var node = TestNode(1)
        node.diskIsHeld = true
        node.receive(message(2, 1, 1, voteRequest(0, 0)))
        node.turn(at: node.now + UInt64(write))
        _ = node.finishWrites()
        node.diskIsHeld = true
        node.receive(message(2, 1, 2, voteRequest(0, 0)))
        node.turn(at: node.now + UInt64(write))
        _ = node.finishWrites()
        let sent = node.turn(at: node.now + UInt64(after)) {
            $0.receive(message(UInt128(asker), 1, 3, preVoteRequest(0, 0)))
        }
        #expect(sent.contains { $0.body == preVoteResponse(3, grants) })
    }

    @Test func `a voter starts no election while its candidate repeats the request`() {
        var node = TestNode(1)
        for _ in 0..<20 { node.turn(at: node.now + 200) { $0.receive(message(2, 1, 1, voteRequest(0, 0))) } }
        #expect(node.raftStatuses.allSatisfy { $0.role == .follower })
    }

    @Test(arguments: [(1, 3, true), (3, 1, false)] as [(UInt128, UInt128, Bool)])
    func `after a split vote only the better candidate tries again at once`(own: UInt128, rival: UInt128, waits: Bool) {
        var node = candidate(own, storing: 0)
        let start = node.now
        node.receive(message(rival, own, 1, voteRequest(0, 0)))
        while node.role == .candidate { node.passDeadline() }
        #expect((waits ? 750...1000 : 250...500).contains(node.now - start))
    }

    /// A candidate of term 2 with a quick disk, which hangs once, while it stores the vote.
    private func candidateAfterHang() -> TestNode {
        var node = follower(afterGap: 50)
        node.passDeadline()
        node.diskIsHeld = true
        node.receive(message(2, 1, 1, preVoteResponse(2, true)))
        node.turn(at: node.now + 5000)
        _ = node.finishWrites()
        node.diskIsHeld = false
        return node
    }

    @Test(arguments: [(false, 0, 250...1000), (true, 0, 750...1500), (true, 1, 10_000...12_000), (true, 2, 750...1500)])
    func `one hang prolongs no wait for a member that may be gone`(
        hasRival: Bool, attemptsOfRival: Int, wait: ClosedRange<Int>
    ) {
        var node = candidateAfterHang()
        let start = node.now
        node.receive(message(3, 1, 2, voteResponse(2, false)))
        if hasRival { node.receive(message(3, 1, 2, voteRequest(0, 0))) }
        for _ in 0..<attemptsOfRival { node.receive(message(3, 1, 3, preVoteRequest(0, 0))) }
        while node.role != .preCandidate { node.passDeadline() }
        #expect(wait.contains(Int(node.now - start)))
    }

    @Test func `a stalled process is not taken for a slow disk`() {
        var node = TestNode(1)
        node.passDeadline()
        node.diskIsHeld = true
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        let start = node.now + 5000
        node.raft.allowForStall(now: start)
        node.turn(at: start)
        _ = node.finishWrites()
        while node.role == .candidate { node.passDeadline() }
        #expect(node.now - start <= 1000)
    }

    @Test func `a member names what keeps it from having a leader`() {
        var node = TestNode(1)
        node.passDeadline()
        #expect(node.raft.leaderlessCause == .noQuorum)
        node.receive(message(3, 1, 0, preVoteResponse(1, false)))
        #expect(node.raft.leaderlessCause == .refused)
        node.diskIsHeld = true
        node.receive(message(2, 1, 0, preVoteResponse(1, true)))
        #expect(node.raft.leaderlessCause == .ownDisk)
        _ = node.finishWrites()
        #expect(node.raft.leaderlessCause == .votes)
        node.receive(message(2, 1, 1, voteResponse(1, true)))
        #expect(node.raft.leaderlessCause == nil)
        while node.role == .leader { node.passDeadline() }
        #expect(node.raft.leaderLoss == .quorumSilent)
    }

    // MARK: Margins

    @Test(arguments: [(50, 250), (75, 250), (150, 625), (900, 1750), (1751, 250)] as [(UInt64, UInt64)])
    func `the timeout grows with late heartbeats up to a cap, and not with an outage`(gap: UInt64, timeout: UInt64) {
        let node = follower(afterGap: gap)
        #expect(node.raft.electionTimeoutMilliseconds == timeout)
        #expect((timeout...timeout + 250).contains(node.raft.nextDeadline - gap))
    }

    @Test func `the margin halves every thirty seconds of punctual heartbeats`() {
        var node = follower(afterGap: 900)
        for expected in [1000, 625, 437] as [UInt64] {
            for _ in 0..<600 { node.turn(at: node.now + 50) { $0.receive(message(2, 1, 1, heartbeat())) } }
            #expect(node.raft.electionTimeoutMilliseconds == expected)
        }
    }

    @Test func `the wait for a new leader adds no margin, and a dead leader is replaced without one`() {
        var node = TestNode(1)
        node.receive(message(2, 1, 1, heartbeat()))
        node.turn(at: 400) { $0.receive(message(3, 1, 2, heartbeat())) }
        #expect(node.raft.electionTimeoutMilliseconds == 250)
        node = follower(afterGap: 900)
        node.turn { $0.leaderConnectionLost(MemberID(2)) }
        #expect(node.raft.nextDeadline <= 910 && node.raft.leaderLoss == .leaderStopped)
    }

    @Test func `a leader whose votes took long waits as long for its first responses`() {
        var node = candidate(storing: 0)
        node.turn(at: node.now + 300) { $0.receive(message(2, 1, 1, voteResponse(1, true))) }
        let start = node.now
        while node.role == .leader { node.passDeadline() }
        #expect(node.now - start == 250 + 5 * (300 - 25))
    }

    // MARK: Large messages

    @Test func `a follower keeps its leader while a large message arrives, and says so`() {
        var node = follower(afterGap: 50)
        var sent: [Message] = []
        for _ in 0..<500 { sent += node.turn(at: node.now + 10) { $0.receivingMessage(from: MemberID(2)) } }
        #expect(node.leader == 2 && sent == Array(repeating: message(1, 2, 1, answer(0)), count: 100))
        #expect(
            node.turn(at: node.now + 2000) { $0.receivingMessage(from: MemberID(3)) }.allSatisfy {
                $0.body != answer(0)
            })
        #expect(node.leader == nil)
    }

    @Test func `data of a leader that has resigned is no sign of life`() {
        var node = follower(afterGap: 50)
        node.receive(message(2, 1, 1, .leaderResigned))
        node.turn { $0.receivingMessage(from: MemberID(2)) }
        #expect(node.leader == nil)
    }

    @Test(arguments: [true, false]) func `moving data keeps a leader in office, but confirms no read`(isOwn: Bool) {
        var node = TestNode(1)
        node.win(by: 2)
        node.receive(message(2, 1, 1, matched(1)))
        node.turn { $0.readBarrier(id: 1) }
        for _ in 0..<100 {
            node.turn(at: node.now + 50) {
                if isOwn { $0.receive(message(2, 1, 1, answer(0))) } else { $0.receivingMessage(from: MemberID(2)) }
            }
        }
        #expect(node.role == .leader && node.ready.isEmpty)
        let end = node.now
        while node.role == .leader { node.passDeadline() }
        #expect(node.now - end == 1750)
    }

    // MARK: Slow disks

    @Test func `a transfer has the time that slow disks need`() {
        var node = candidate(storing: 1000)
        node.receive(message(2, 1, 1, voteResponse(1, true)), message(2, 1, 1, matched(1, round: 0)))
        node.turn { _ = $0.transferLeadership(to: MemberID(2)) }
        let start = node.now
        while node.abandoned.isEmpty {
            let round = node.passDeadline().to(2).appends.last?.round ?? 0
            node.receive(message(2, 1, 1, matched(1, round: round)))
        }
        #expect(node.abandoned.first?.reason == .timeIsOver && node.now - start >= 900)
    }
}
