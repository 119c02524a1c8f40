import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage

// How requests time out, are sent again, are refused and are dropped.

extension ReplicaScenario {
    typealias Episode = (name: String, run: () throws -> Void)

    var requestEpisodes: [Episode] {
        [
            ("no leader", waitWithoutLeader),
            ("overload", overload), ("waits", endWaits), ("positions", showPositions), ("feature level", holdLevel),
            ("backup of the log", backUpLog), ("local read", readAfterRestart),
        ]
    }

    /// One request of each kind that changes nothing and is answered at once.
    func questions(_ lease: LeaseID) -> [ReplicaRequest.Body] {
        [
            read(), poll(wait: 0), .watch([WatchRequest(subject: .node(key("/a")), after: nil, isInitial: false)]),
            .cluster, .backup(.linearizable, minimum: .zero), renewal(lease),
            .transferLeadership(to: "nobody"),
        ]
    }

    private func waitWithoutLeader() throws {
        let (leader, followers) = try form()
        let (member, lease, timeout) = (followers[0], try grant(at: leader), 100 + random.below(1500))
        try isolate(member)
        try expect(cluster.send(read("/a", .local), to: member), "notFound")
        var calls = (questions(lease) + [put()]).map { cluster.send($0, to: member, timeout: timeout) }
        try cluster.settle()
        let gauges = member.replica.gauges
        try expect([gauges.writes, gauges.reads, gauges.keepAlives, gauges.peers.count], [1, 5, 1, 0], "the gauges")
        let abandoned = try sendSingly(questions(lease), to: member)
        member.inputs += abandoned.map { .abandon($0.id) }
        // The tables are searched before the next input of another kind, or at the end of the turn.
        if rotate(true, false) { calls.append(cluster.send(read(), to: member, timeout: timeout)) }
        try cluster.turn(member)
        try expect(member.status.waitingRequests, calls.count, "the waiting requests")
        for call in calls { try expect(call, "noLeader", after: timeout...timeout + Self.slack) }
        cluster.cutOff = []
        try expect("the return of the leader", in: 0...500) { member.replica.hasLeader }
        let crossed = cluster.send(renewal(lease), to: member)
        try cluster.turn(member)
        member.inputs.append(.abandon(crossed.id))
        cluster.paused = [member]
        try cluster.settle()
        cluster.paused = []
        try cluster.settle()
        try require((abandoned + [crossed]).allSatisfy { $0.reply == nil }, "a client that has left gets an answer")
    }

    /// A restarted member serves local reads by itself once one read barrier has passed.
    private func readAfterRestart() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        try write(at: leader)
        member.restart(now: cluster.now) { _ in }
        cluster.cutOff = [member]
        try expect(cluster.send(read("/a", .local), to: member, timeout: 100), "noLeader", after: 100...150)
        try require(
            member.gate.isCatchingUp && member.replica.accessGate.isCatchingUp, "a stale gate counts as current")
        cluster.cutOff = []
        try expect("the catch-up", in: 0...500) { member.status.appliedIndex == leader.status.appliedIndex }
        try expect(cluster.send(read("/a", .local), to: member), "answer")
        try require(!member.gate.isCatchingUp, "the gate does not catch up")
        try expect(member.status.leaderClientURL, leader.start.clientURL, "the leader's URL from the log")
        cluster.cutOff = [member]
        try expect(cluster.send(read("/a", .local), to: member), "answer")
    }

    private func overload() throws {
        let (leader, followers) = try form()
        let (member, lease) = (followers[0], try grant(at: leader))
        try isolate(member)
        var calls = [cluster.send(put(bytes: 100), to: member, timeout: 100)]
        try cluster.settle()
        member.replica.pendingWriteBytesMax = 2 * member.replica.gauges.writeBytes
        calls.append(cluster.send(put(bytes: 100), to: member, timeout: 100))
        try expect(cluster.send(put(), to: member), "overloaded")
        member.replica.pendingWriteBytesMax = ReplicaLimits.waitingBytesMax
        let body = read()
        while calls.count < 10_000 { calls.append(cluster.send(body, to: member, timeout: 100)) }
        for body in [body, put(), renewal(lease, renews: false)] {
            try expect(cluster.send(body, to: member), "overloaded")
        }
        member.inputs.append(.abandon(calls[9].id))
        calls += [body, renewal(lease)].map { cluster.send($0, to: member, timeout: 100) }
        for call in calls.prefix(3) + calls.suffix(2) { try expect(call, "noLeader", after: 100...150) }
    }

    private func endWaits() throws {
        let (leader, followers) = try form()
        let (member, wait) = (random.draw(from: followers + [leader]), 100 + random.below(500))
        try expect(cluster.send(claim(try grant(at: leader), wait: 0), to: member), "applied")
        let lease = try grant(at: leader)
        try expect(cluster.send(poll(wait: wait), to: member), "notFound", after: wait...wait + Self.slack)
        try expect(cluster.send(claim(lease, wait: wait), to: member), "lockTimeout", after: wait...wait)
        let calls = [poll(wait: 9000), claim(lease, wait: 9000)].flatMap { [$0, $0] }.map {
            cluster.send($0, to: member)
        }
        try cluster.settle()
        member.inputs += [.abandon(calls[0].id), .abandon(calls[2].id)]
        try cluster.pass(10)
        try expect([member.replica.gauges.polls, member.replica.gauges.lockWaits], [1, 1], "the waits")
        member.inputs.append(.endWaits)
        try expect(calls[1], "notFound", after: 10...10)
        try expect(calls[3], "outcomeUnknown", after: 10...10)
        try expect(cluster.send(poll(wait: 9000), to: member), "notFound")
        try expect(cluster.send(claim(lease, wait: 9000), to: member), "outcomeUnknown")
        try expect([calls[0].kind, calls[2].kind], ["none", "none"], "the answers to clients that have left")
    }

    private func showPositions() throws {
        let (leader, followers) = try form()
        let count = 1 + random.below(5)
        try write(at: leader)
        cluster.cutOff = [followers[0]]
        try write(Int(count), at: leader)
        try cluster.pass(100)
        let call = cluster.send(.cluster, to: random.draw(from: [leader, followers[1]]))
        try expect(call, "answer")
        guard case .cluster(let view) = call.reply?.result else { throw Violation("there is no view") }
        try expect(view.leader, leader.id, "the leader")
        for (shown, member) in zip(view.members.sorted { $0.name < $1.name }, cluster.members) {
            let isBehind = member === followers[0]
            try expect(
                [shown.matchNumber, shown.lag, shown.silentMilliseconds],
                [member.status.lastNumber, isBehind ? count : 0, isBehind ? 100 : 0], "the position of \(member.name)")
            try expect(
                [shown.peerAddress, shown.clientURL], [member.address, member.start.clientURL], "its addresses")
        }
        let peers = leader.replica.gauges.peers.map { "\($0.name) \($0.lag)" }.sorted()
        try expect(peers, ["\(followers[0].name) \(count)", "\(followers[1].name) 0"], "the gauges of the peers")
    }

    private func holdLevel() throws {
        let (leader, followers) = try form { if $0.record.name == "m1" { $0.advertisedFeatureLevel = 2 } }
        let (old, asked) = (cluster.members[1], random.draw(from: followers + [leader]))
        try expect(asked.status.featureLevel, 2, "the level")
        try expect(cluster.send(.write(.lease(.grant(ttlMilliseconds: 5000)), .none), to: asked), "featureLevelTooLow")
        try expect(
            cluster.send(renewal(LeaseID(1)), to: asked), "featureLevelTooLow")
        // Only a barrier shows that the level has not risen.
        cluster.lose("barrier")
        try expect(cluster.send(renewal(LeaseID(1)), to: followers[0], timeout: 100), "timeout", after: 100...150)
        cluster.lose()
        old.restart(now: cluster.now) { $0.advertisedFeatureLevel = $0.featureLevel }
        cluster.connect(old)
        _ = try grant(at: try awaitLeader())
        try cluster.pass(100)
        try expect(old.status.featureLevel, ModelLimits.featureLevel, "the raised level")
        old.restart(now: cluster.now) { ($0.featureLevel, $0.advertisedFeatureLevel) = (2, 2) }
        cluster.connect(old)
        try expect("the halt", in: 0...2500) { old.halt == .buildTooOld(featureLevel: ModelLimits.featureLevel) }
    }

    /// The member has entries that it does not know to be committed.
    private func backUpLog() throws {
        try start(2)
        cluster.lose("raft")
        cluster.connect(cluster.members[0])
        try cluster.settle()
        try expect(
            cluster.send(.backup(.local, minimum: .zero), to: cluster.members[0]), "recovering", after: 750...800)
        let isEvicting = rotate(true, false)
        let (leader, _) = try form { $0.appliedCommandsPerTurn = 2 }
        let learner = MemberAddition(id: 9, name: "m9", peerAddress: "m9:2")
        try apply(.changeMembers(ChangeMembersOperation(add: [learner])), at: leader)
        let (revision, count) = (leader.status.revision.rawValue, 3 + random.below(5))
        cluster.cutOff = [leader]
        for _ in 0..<count {
            cluster.send(put(), to: leader, timeout: 100)
            try cluster.settle()
        }
        try expect("the step-down", in: 0...500) { !leader.replica.isLeader }
        var wait: ClosedRange<UInt64> = 750...750 + Self.slack
        if isEvicting {
            leader.restart(now: cluster.now) { $0.evictEntries() }
            leader.held = [.logReads]
            try expect(
                cluster.send(.backup(.local, minimum: .zero), to: leader, timeout: 900), "noLeader", after: 900...950)
            (leader.held, wait) = ([], 0...Self.slack)
        }
        let calls = [0, count, count + 1].map {
            cluster.send(.backup(.local, minimum: Revision(revision + $0)), to: leader)
        }
        for call in calls.prefix(2) {
            try expect(call, "answer", after: wait)
            guard case .backup(let source) = call.reply?.result else { throw Violation("there is no backup") }
            try expect(source.state.revision.rawValue, revision + count, "the revision of the backup")
            try expect(source.indexNumber, leader.status.lastNumber, "its index")
            try expect(source.state.members.members.count, 4, "its members")
        }
        try expect(calls[2], "noLeader", after: wait)
    }
}
