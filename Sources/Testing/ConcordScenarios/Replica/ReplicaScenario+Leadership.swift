import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// Transfers of leadership on request, at a shutdown and for lack of disk space.

extension ReplicaScenario {
    var leadershipEpisodes: [Episode] {
        [
            Episode("a transfer in a single-member cluster is refused", transferAlone),
            Episode(also: "any member moves leadership to a responsive voter, by name or id", transfer),
            Episode("writes wait during a transfer and are applied once it is abandoned", failTransfer),
            Episode("a leader that shuts down transfers leadership, or else resigns", stepDown),
            Episode(
                also: "the end of the leader's connection starts an election without the usual wait", loseConnection),
            Episode("a leader with a full disk makes way, and writes need a quorum with space", fillDisks),
            Episode(also: "a leader with a full disk tries another member when a transfer fails", tryCandidates),
            Episode(also: "after its own stall, a leader asks before it refuses for lack of space", stallWithFullDisk),
            Episode(also: "a report of a full disk ends with the leadership that got it", leadAgain),
            Episode("a leader whose disk hangs steps down", hangDisk),
            Episode("the pause of a former leader does not count against a lock's wait", pauseLeader),
            Episode("nothing of a transfer outlives the term in which it began", transferAgain),
            Episode("a member gets its lost entries back, unless a majority has lost some", loseEntries),
        ]
    }

    private func transferAlone() throws {
        let (alone, _) = try form(1)
        try expect(cluster.send(.transferLeadership(to: nil), to: alone), "noCandidate")
    }

    private func transfer() throws {
        let (leader, followers) = try form()
        let (asked, target) = (fork(among: cluster.members), followers[0])
        for name in ["m9", "M1", "", "\(MemberID(9))", String(repeating: "m", count: 70_000)] {
            try expect(cluster.send(.transferLeadership(to: name), to: asked), "unknownMember")
        }
        let longest = cluster.send(.transferLeadership(to: String(repeating: "m", count: 512)), to: followers[1])
        try cluster.turn(followers[1])
        try expect(longest.kind, "none", "the follower's own answer about a name that a member may have")
        let term = leader.replica.raftTerm
        try expect(cluster.send(.transferLeadership(to: leader.name), to: asked), leads(leader))
        let calls = [.transferLeadership(to: fork(among: [target.name, "\(target.id)"])), put()].map {
            cluster.send($0, to: asked)
        }
        try expect(calls[0], leads(target))
        guard case .leader(let view) = calls[0].reply?.result, view.id == target.id, view.term == term.next else {
            throw Violation("a transfer after \(term) gets \(calls[0].reply as Any)")
        }
        try expect(calls[1], "applied", after: 0...20)
        for member in cluster.members { try expect(member.status.leaderClientURL, target.start.clientURL, "the URL") }
        try isolate(leader)
        try cluster.pass(250)
        try expect(leader.status.leaderClientURL, nil, "the URL without a leader")
        try expect(cluster.send(.transferLeadership(to: leader.name), to: target), "unresponsive")
        try expect(
            cluster.send(.transferLeadership(to: nil), to: asked === target ? target : followers[1]),
            leads(followers[1]))
    }

    private func failTransfer() throws {
        let (leader, followers) = try form()
        cluster.lose("timeoutNow")
        let body = Body.transferLeadership(to: followers[0].name)
        var calls = cluster.members.map { cluster.send(body, to: $0) }
        let impatient = cluster.send(body, to: followers[1], timeout: 100)
        try cluster.settle()
        // A request without a target joins the transfer, and reads need no new leader.
        calls.append(cluster.send(.transferLeadership(to: nil), to: leader))
        let gone = try sendSingly([body], to: followers[1])[0]
        followers[1].inputs.append(.abandon(gone.id))
        try expect(cluster.send(read(), to: leader), "notFound")
        let hasty = cluster.send(put("/hasty"), to: leader, timeout: 50)
        let write = cluster.send(put(), to: fork(among: cluster.members))
        try expect(cluster.send(.transferLeadership(to: followers[1].name), to: leader), "busy")
        try expect(impatient, "outcomeUnknown", after: 100...150)
        try expect(hasty, "timeout", after: 50...100)
        for call in calls { try expect(call, "abandoned", after: 250...250) }
        try expect(write, "applied", after: 250...250)
        try expectNotices(
            [.transferAbandoned(AbandonedTransfer(target: followers[0].id, reason: .timeIsOver))], of: leader)
        try require(leader.replica.isLeader, "the leader has resigned")
        try expect(gone.kind, "none", "the answer to a client that has left")
        try expect(cluster.send(read("/hasty"), to: leader), "notFound")
        cluster.lose()
        try makeLeader(followers[1])
    }

    private func stepDown() throws {
        let (leader, followers) = try form()
        try feed(.stepDown, to: followers[0])
        try require(leader.replica.isLeader, "a follower's shutdown has moved the leader")
        try shutDown(leader, with: .stepDown, resignsAfter: 0, answersIn: 0...20)
        let next = try awaitLeader(within: 0)
        cluster.lose("timeoutNow")
        try shutDown(next, with: .stepDown, resignsAfter: 250, answersIn: 0...2500)
        try shutDown(try awaitLeader(), with: .resign, resignsAfter: 0, answersIn: 0...2500)
    }

    /// No request is lost, whether it comes before or after the input.
    private func shutDown(
        _ leader: ScriptedMember, with input: ReplicaInput, resignsAfter time: UInt64, answersIn range: Times
    ) throws {
        var calls = [cluster.send(put(), to: leader)]
        leader.inputs.append(input)
        calls += [put(), read("/b")].map { cluster.send($0, to: leader) }
        try expect("the resignation", in: time...time) { !leader.replica.isLeader }
        for (call, kind) in zip(calls, ["applied", "applied", "notFound"]) { try expect(call, kind, after: range) }
    }

    private func loseConnection() throws {
        let (lost, _) = try form()
        cluster.cutOff = [lost]
        for member in cluster.members where member !== lost { member.inputs.append(.peerLost(lost.id)) }
        _ = try awaitLeader(within: 200)
    }

    private func fillDisks() throws {
        let (first, followers) = try form()
        let (full, free, start) = (followers[rotate(0, 1)], followers[rotate(1, 0)], cluster.now)
        full.inputs.append(.diskSpace(isFull: true))
        try cluster.pass(1300)
        try expect(times(of: "diskFull", from: full, to: first, since: start), [0, 300, 600, 900, 1200], "the reports")
        try write(at: full)
        first.inputs.append(.diskSpace(isFull: true))
        try expect("the transfer", in: 0...0) { free.replica.isLeader }
        for member in cluster.members { try expect(cluster.send(put(), to: member), "noSpace") }
        for member in cluster.members { try expect(cluster.send(read(), to: member), "answer") }
        try apply(.delete(DeleteOperation(key: key("/a"))), at: full)
        // With all disks full, leadership does not go round.
        free.inputs.append(.diskSpace(isFull: true))
        try cluster.pass(1100)
        try expect(free.status.termNumber, first.status.epoch.rawValue, "the term")
        try require(free.replica.isLeader, "a member with a full disk has taken over")
        free.inputs.append(.diskSpace(isFull: false))
        try feed(.diskSpace(isFull: false), to: full)
        try write(at: first)
        // A report ends by itself if the one that revokes it is lost.
        try feed(.diskSpace(isFull: true), to: full)
        cluster.lose("diskFree")
        full.inputs.append(.diskSpace(isFull: false))
        try cluster.pass(999)
        try expect(cluster.send(put(), to: free), "noSpace")
        try cluster.pass(1)
        try write(at: free)
        // A member that cannot be reached does not count as having space.
        cluster.cutOff = [full]
        try cluster.pass(400)
        try expect(cluster.send(put(), to: free), "noSpace")
    }

    private func leadAgain() throws {
        let (leader, followers) = try form()
        for member in followers { try feed(.diskSpace(isFull: true), to: member) }
        try makeLeader(followers[0])
        for member in followers { try feed(.diskSpace(isFull: false), to: member) }
        try makeLeader(leader)
        try write(at: leader)
    }

    private func stallWithFullDisk() throws {
        let (leader, _) = try form()
        cluster.stall(1000)
        leader.inputs.append(.diskSpace(isFull: true))
        try expect(cluster.send(put(), to: leader), "applied", after: 0...2500)
    }

    /// A new leader first waits for the reports. Then each candidate gets its turn, a second apart.
    private func tryCandidates() throws {
        let next = try form(4).followers[0]
        next.inputs.append(.diskSpace(isFull: true))
        try makeLeader(next)
        cluster.lose("timeoutNow")
        for count in 1...5 {
            try expect("a failed transfer", in: count == 1 ? 550...550 : 1000...1000) { next.notices.count == count }
        }
        let notices = next.notices.map { "\($0)" }
        try require(Set(notices.prefix(3)).count == 3 && notices[3] != notices[4], "the candidates do not take turns")
    }

    private func transferAgain() throws {
        let (leader, followers) = try form()
        try makeLeader(followers[0])
        try makeLeader(leader)
        try feed(.stepDown, to: leader)
        try makeLeader(leader)
        cluster.lose("timeoutNow")
        cluster.sent = []
        try expect(cluster.send(.transferLeadership(to: nil), to: leader), "abandoned", after: 250...250)
        try require(leader.replica.isLeader, "the leader has resigned")
        try expect(times(of: "response", from: leader, since: 0), [], "the answers to earlier requests")
    }

    /// One member gets its lost entries back. If a majority has lost some, the operator must step in.
    private func loseEntries() throws {
        let (leader, followers) = try form()
        let losers = rotate([followers[0]], followers)
        for member in losers {
            try member.restart(now: cluster.now) {
                $0.hardState.term = Term($0.hardState.term.rawValue + 1)
                $0.hardState.possibleLogLoss = PossibleLogLoss(term: $0.hardState.term, claim: nil, isConfirmed: true)
            }
        }
        try cluster.pass(2000)
        for member in losers { try expectNotices([rotate(.logLossResolved, .logLossUnrecoverable)], of: member) }
        try expectNotices([], of: leader)
    }

    private func hangDisk() throws {
        let (leader, _) = try form()
        leader.held = [.logWrites]
        try write(at: leader)
        try expect("the step-down", in: 250...10_000) { !leader.replica.isLeader }
        guard case .diskHangs = leader.notices.first else { throw Violation("the notices are \(leader.notices)") }
        leader.held = []
    }

    /// The others have no leader while the leader is paused, so that time must not count.
    private func pauseLeader() throws {
        let (leader, followers) = try form()
        cluster.paused = [leader, followers[0]]
        cluster.cutOff = [leader]
        try cluster.pass(3000)
        cluster.paused = [leader]
        let next = try awaitLeader()
        (cluster.paused, cluster.cutOff) = ([], [])
        try cluster.pass(100)
        let (lease, waiter) = (try grant(at: next), try grant(at: next))
        try expect(cluster.send(claim(lease, wait: 0), to: next), "applied")
        let call = try sendSingly([claim(waiter, wait: 1000)], to: next)[0]
        try makeLeader(leader)
        try expect(call, "lockTimeout", after: 1000...1050)
    }
}
