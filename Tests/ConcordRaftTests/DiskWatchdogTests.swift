import ConcordRaft
import Testing

/// Tests a leader that keeps its quorum while its own disk, or a follower's, hangs.
struct DiskWatchdogTests {
    /// Returns a leader of term 1 whose disk hangs on the write of entry 2.
    private static func hungLeader(of members: Int = 3) -> TestNode {
        var node = TestNode(1, of: members)
        node.win(by: 2)
        if members > 3 { node.receive(message(3, 1, 1, voteResponse(1, true))) }
        node.diskIsHeld = true
        node.turn { _ = $0.propose([1]) }
        return node
    }

    /// Runs heartbeat rounds until `time`. Members in `answering` respond, and those in `persisting` also acknowledge
    /// all entries.
    @discardableResult
    private static func runRounds(
        _ node: inout TestNode, until time: UInt64, answering: [UInt128], persisting: [UInt128]
    ) -> [Message] {
        var left: [Message] = []
        while node.now < time, node.role == .leader {
            left = node.turn(at: min(time, node.now + 50))
            guard node.role == .leader else { break }
            for follower in answering {
                let round = left.to(follower).newestRound
                node.receive(message(follower, 1, 1, .heartbeatResponse(.init(round: round))))
            }
            let last = node.raft.lastIndex.rawValue
            for follower in persisting { node.receive(message(follower, 1, 1, matched(last))) }
        }
        return left
    }

    @Test func `a leader whose disk hangs for two seconds steps down and notifies its followers`() {
        var node = Self.hungLeader()
        let start = node.now
        Self.runRounds(&node, until: start + 1999, answering: [2, 3], persisting: [2, 3])
        #expect(node.role == .leader)
        let left = node.turn(at: start + 2000)
        #expect(node.role == .follower && node.term == 1 && node.leader == nil)
        #expect(left == [message(1, 2, 1, .leaderResigned), message(1, 3, 1, .leaderResigned)])
        #expect(node.hungWrites == [2000])
        #expect(node.raft.commitIndex == LogIndex(2), "the followers alone committed the entry")
    }

    @Test func `a leader with a hung disk steps down even if only one follower has persisted more`() {
        var node = Self.hungLeader()
        Self.runRounds(&node, until: node.now + 2000, answering: [2], persisting: [2])
        #expect(node.role == .follower && node.raft.commitIndex < LogIndex(2))
    }

    @Test func `a leader with a hung disk stays if no follower has persisted more`() {
        var node = Self.hungLeader()
        Self.runRounds(&node, until: node.now + 10_000, answering: [2, 3], persisting: [])
        #expect(node.role == .leader)
    }

    @Test func `a learner that has persisted more does not trigger the disk watchdog`() {
        var members = voters(3).members
        members[1].role = .learner
        var node = TestNode(1, configuration: Configuration(members: members))
        node.win(by: 3)
        node.diskIsHeld = true
        node.turn { _ = $0.propose([1]) }
        Self.runRounds(&node, until: node.now + 3000, answering: [2, 3], persisting: [2])
        #expect(node.role == .leader)
        Self.runRounds(&node, until: node.now + 100, answering: [2, 3], persisting: [3])
        #expect(node.role == .follower)
    }

    @Test func `a slow disk that finishes each write in time does not trigger the disk watchdog`() {
        var node = Self.hungLeader()
        for _ in 0..<20 {
            Self.runRounds(&node, until: node.now + 1900, answering: [2, 3], persisting: [2, 3])
            node.turn { _ = $0.propose([2]) }
            _ = node.finishWrites(1)
        }
        #expect(node.role == .leader && node.hungWrites.isEmpty)
    }

    @Test func `a member does not campaign, even on TimeoutNow, until its hung write completes`() {
        var node = Self.hungLeader()
        Self.runRounds(&node, until: node.now + 2000, answering: [2, 3], persisting: [2, 3])
        #expect(node.role == .follower)
        for _ in 0..<20 {
            #expect(node.passDeadline().isEmpty)
            #expect(node.role == .follower, "it does not campaign")
        }
        #expect(node.receive(message(2, 1, 1, heartbeat())).count == 1)
        #expect(node.receive(message(2, 1, 1, timeoutNow(2))).isEmpty && node.role == .follower)
        _ = node.finishWrites()
        node.passDeadline()
        #expect(node.role == .preCandidate)
    }

    /// Returns a leader of term 1 with a working disk and an uncommitted entry.
    private static func leader(of members: UInt128) -> TestNode {
        var node = TestNode(1, of: Int(members))
        node.passDeadline()
        for voter in 2...members { node.receive(message(voter, 1, 0, preVoteResponse(1, true))) }
        for voter in 2...members { node.receive(message(voter, 1, 1, voteResponse(1, true))) }
        return node
    }

    /// Like `runRounds`, while member 2 keeps reporting that others campaign.
    private static func runContested(
        _ node: inout TestNode, for milliseconds: UInt64, answering: [UInt128], persisting: [UInt128]
    ) {
        for _ in 0..<milliseconds / 50 where node.role == .leader {
            node.receive(message(2, 1, 2, preVoteRequest(1, 1)))
            runRounds(&node, until: node.now + 50, answering: answering, persisting: persisting)
        }
    }

    @Test func `a leader that has a quorum only with a hung follower steps down while others campaign`() {
        var node = Self.leader(of: 5)
        Self.runContested(&node, for: 2000, answering: [2, 3], persisting: [2])
        #expect(node.role == .leader && node.raft.commitIndex == .zero)
        Self.runContested(&node, for: 150, answering: [2, 3], persisting: [2])
        #expect(node.role == .follower && node.hungFollowers == [MemberID(3)])
    }

    @Test func `a leader with a hung follower goes on serving reads if the other voters are down`() {
        var node = Self.leader(of: 5)
        Self.runRounds(&node, until: node.now + 6000, answering: [2, 3], persisting: [2])
        #expect(node.role == .leader)
    }

    /// With their links to the leader cut, they would follow it for ever (seed 4119679071).
    @Test(arguments: [(1500, true), (3000, false), (5000, true), (5500, false)] as [(UInt64, Bool)])
    func `a leader that a hung follower holds up lets silent voters campaign`(time: UInt64, isHeard: Bool) {
        var node = Self.leader(of: 5)
        Self.runRounds(&node, until: time - (time - node.now) % 50, answering: [2, 3], persisting: [2])
        let sent = node.turn(at: node.now + 50)
        #expect(!sent.to(2).isEmpty && !sent.to(3).isEmpty)
        #expect([4, 5].allSatisfy { sent.to($0).isEmpty != isHeard })
    }

    @Test(arguments: [(249, false), (250, true)] as [(UInt64, Bool)])
    func `a follower reports a campaign to a leader that has committed nothing for an election timeout`(
        clock: UInt64, reports: Bool
    ) {
        var node = TestNode(2, of: 5)
        node.receive(message(1, 2, 1, append(after: 0, 0, [1])), message(1, 2, 1, heartbeat(clock: clock)))
        let sent = node.receive(message(4, 2, 2, preVoteRequest(1, 1)))
        #expect(sent.to(4) == [message(2, 4, 1, preVoteResponse(2, false))])
        #expect(sent.to(1) == (reports ? [message(2, 1, 2, preVoteRequest(1, 1))] : []))
        node.receive(message(1, 2, 1, preVoteResponse(2, false)))
        #expect(node.role == .follower && node.leader == 1 && node.term == 1)
    }

    @Test(
        arguments: [
            (5, [2, 3, 4], [2, 4], "it commits without the hung follower"),
            (3, [2], [], "it holds no follower that could vote for another"),
            (5, [2, 3, 4, 5], [2], "too few disks work for any leader"),
        ] as [(UInt128, [UInt128], [UInt128], String)])
    func `a leader stays with a hung follower if stepping down cannot help`(
        members: UInt128, answering: [UInt128], persisting: [UInt128], reason: String
    ) {
        var node = Self.leader(of: members)
        Self.runContested(&node, for: 6000, answering: answering, persisting: persisting)
        #expect(node.role == .leader, "\(reason)")
    }

    @Test func `the time for which a follower was silent does not count as a hung disk`() {
        var node = Self.leader(of: 5)
        Self.runContested(&node, for: 100, answering: [2, 3, 4], persisting: [2, 4])
        Self.runContested(&node, for: 3000, answering: [2, 4], persisting: [2, 4])
        Self.runContested(&node, for: 1500, answering: [2, 3], persisting: [2])
        #expect(node.role == .leader)
    }

    @Test func `the disk watchdog waits four election timeouts, and at least two seconds`() {
        #expect(RaftSettings().diskHangTimeoutMilliseconds == 2000)
        #expect(RaftSettings(electionTimeoutMilliseconds: 500).diskHangTimeoutMilliseconds == 2000)
        #expect(RaftSettings(electionTimeoutMilliseconds: 1500).diskHangTimeoutMilliseconds == 6000)
    }
}
