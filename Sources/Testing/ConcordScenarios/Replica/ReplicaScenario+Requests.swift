import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import ConcordStorage

// How requests time out, are sent again, are refused and are dropped.

extension ReplicaScenario {
    var requestEpisodes: [Episode] {
        [
            Episode("a request waits for a leader until its timeout", waitWithoutLeader),
            Episode("a lost request is sent again after a second, or at once to a new leader", loseRequests),
            Episode("a refused request is repeated with a growing delay, unless for overload", refuseWrites),
            Episode(also: "a refusal addressed to an earlier boot is ignored", ignoreStaleRefusal),
            Episode("requests beyond the pending limits are refused, but renewals are not", overload),
            Episode("a wait ends on time, with its client, or at a shutdown", endWaits),
            Episode("every member shows the position of each", showPositions),
            Episode("the feature level waits for the oldest build, and a build below it halts", holdLevel),
            Episode("a cluster that has never had a leader gives no backup", refuseEarlyBackup),
            Episode(also: "without a leader, a local backup includes the whole log", backUpLog),
            Episode("a restarted member serves no local reads until it has caught up", readAfterRestart),
            Episode("a leader holds a bounded amount of forwarded writes", forwardTooMany),
            Episode("writes refused at different times are all retried", delayRetries),
            Episode(also: "a refused or lost read barrier is asked for again", repeatBarriers),
        ]
    }

    /// One request of each kind that changes nothing and is answered at once.
    func questions(_ lease: LeaseID) -> [Body] {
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
        try expect([gauges.writes, gauges.reads, gauges.keepAlives, gauges.peers.count], [1, 6, 1, 0], "the gauges")
        let abandoned = try sendSingly(questions(lease), to: member)
        member.inputs += abandoned.map { .abandon($0.id) }
        // The tables are searched before the next input of another kind, or at the end of the turn.
        if rotate(true, false) { calls.append(cluster.send(read(), to: member, timeout: timeout)) }
        try cluster.turn(member)
        try expect(member.status.waitingRequests, calls.count, "the waiting requests")
        for call in calls { try expect(call, "noLeader", after: timeout...timeout + Self.slack) }
        try require(abandoned.allSatisfy { $0.reply == nil }, "a client that has left gets an answer")
        let patient = try sendSingly([read(), put("/b"), .transferLeadership(to: leader.name)], to: member)
        cluster.cutOff = []
        for (call, kind) in zip(patient, ["notFound", "applied", leads(leader)]) {
            try expect(call, kind, after: 0...500)
        }
    }

    /// A restarted member serves local reads by itself once one read barrier has passed.
    private func readAfterRestart() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        try write(at: leader)
        try member.restart(now: cluster.now)
        cluster.cutOff = [member]
        try expect(cluster.send(read("/a", .local), to: member, timeout: 100), "noLeader", after: 100...150)
        try require(member.gate.isCatchingUp && member.replica.accessGate.isCatchingUp, "the gate counts as current")
        cluster.cutOff = []
        try expect("the catch-up", in: 0...500) { member.status.appliedIndex == leader.status.appliedIndex }
        try expect(cluster.send(read("/a", .local), to: member), "answer")
        try require(!member.gate.isCatchingUp, "the gate does not catch up")
        try expect(member.status.leaderClientURL, leader.start.clientURL, "the leader's URL from the log")
        cluster.cutOff = [member]
        try expect(cluster.send(read("/a", .local), to: member), "answer")
    }

    /// A leader holds 10,000 forwarded writes for one proposal.
    private func forwardTooMany() throws {
        let (leader, followers) = try form()
        cluster.filter = { sent in
            guard sent.message.kind == "forward" else { return sent.message.kind != "refusal" }
            leader.inputs += Array(repeating: .peerMessage(from: sent.from.id, sent.message), count: 10_000)
            return true
        }
        try write(at: followers[0])
        try expect(times(of: "refusal", from: leader, since: 0).count, 1, "the refusals")
        // During a transfer it holds 64 MiB, of which each write takes 64 bytes more than its own size. Large
        // writes leave 512 KiB of that to small ones.
        func command(bytes: Int) -> EncodedCommand {
            let put = PutOperation(key: key("/a"), value: Array(repeating: 0, count: bytes))
            let origin = Origin(member: followers[0].id.rawValue, boot: 0, sequence: 1, done: 0)
            return EncodedCommand(Command(operation: .put(put), origin: origin))
        }
        let large = command(bytes: (1 << 18) - 64 - command(bytes: 0).bytes.count)
        cluster.lose()
        leader.inputs.append(.stepDown)
        for _ in 0...254 { leader.receive(.forward(large), from: followers[0]) }
        leader.receive(.forward(command(bytes: 1000)), from: followers[0])
        try cluster.turn(leader)
        try expect(times(of: "refusal", from: leader, since: 0).count, 2, "the refusals")
    }

    private func loseRequests() throws {
        let (first, followers) = try form()
        let (member, lease) = (followers[0], try grant(at: first))
        var (leader, other) = (first, followers[1])
        let cases: [(message: String, body: Body, answer: String)] = [
            ("forward", put("/b"), "applied"), ("barrier", read(), "notFound"),
            ("positionsRequest", .cluster, "answer"),
            ("keepAliveRequest", renewal(lease), "answer"),
            ("transferRequest", .transferLeadership(to: "nobody"), "unknownMember"),
        ]
        for (position, (message, body, answer)) in cases.enumerated() {
            let (ending, timeout) = ((position + rotate(0, 1, 2)) % 3, 100 + random.below(100))
            var count = 0
            cluster.filter = { sent in
                if sent.message.kind == message { count += 1 }
                return sent.message.kind != message || ending != 0 && count > 1
            }
            let call = cluster.send(body, to: member, timeout: ending == 0 ? timeout : 5000)
            try cluster.pass(10)
            switch ending {
            case 0:
                try expect(
                    call, message == "forward" ? "outcomeUnknown" : "timeout", after: timeout...timeout + Self.slack)
                cluster.lose()
                try cluster.pass(1100)
                continue
            case 1:
                try expect(cluster.send(.transferLeadership(to: other.name), to: leader), leads(other))
                swap(&leader, &other)
                try expect(call, answer, after: 10...10)
            default: try expect(call, answer, after: (message == "barrier" ? 250 : 1000)...1000 + Self.slack)
            }
            try expect(count, 2, "the messages of the kind \(message)")
        }
        cluster.lose("forward")
        let call = cluster.send(put(), to: member)
        try cluster.pass(10)
        cluster.lose()
        cluster.connect(member, other)
        try cluster.pass(10)
        cluster.connect(member, leader)
        try expect(call, "applied", after: 20...20)
    }

    /// Answers in the leader's place.
    private func refuseForwards(_ refusal: @escaping (Origin) -> PeerMessage) {
        cluster.filter = { sent in
            guard case .forward(let command) = sent.message, let origin = command.origin else { return true }
            sent.from.receive(refusal(origin), from: sent.to)
            return false
        }
    }

    /// Sequences restart on each boot, so an old refusal could match an unrelated write.
    private func ignoreStaleRefusal() throws {
        let member = try form().followers[0]
        for boot: UInt64 in [0, 2] {
            refuseForwards { .forwardRefused(boot: boot, sequence: $0.sequence, overloaded: true) }
            try expect(cluster.send(put(), to: member, timeout: 100), "outcomeUnknown", after: 100...150)
        }
    }

    private func refuseWrites() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        refuseForwards { .forwardRefused(boot: $0.boot, sequence: $0.sequence, overloaded: false) }
        let call = cluster.send(put(), to: member, timeout: 500)
        try expect(call, "timeout", after: 500...550)
        try expect(times(of: "forward", from: member, since: call.sentAt), [0, 20, 60, 140, 300, 460], "the attempts")
        refuseForwards { .forwardRefused(boot: $0.boot, sequence: $0.sequence, overloaded: true) }
        try expect(cluster.send(put(), to: member), "overloaded")
        cluster.filter = { sent in
            guard case .transferRequest(let id, _) = sent.message else { return true }
            member.inputs.append(.peerMessage(from: leader.id, .transferResponse(id: id, .refused(.notLeader))))
            return false
        }
        let transfer = cluster.send(.transferLeadership(to: nil), to: member, timeout: 100)
        try expect(transfer, "timeout", after: 100...150)
        try expect(
            times(of: "transferRequest", from: member, since: transfer.sentAt), every: 20...20, atLeast: 5, "tries")
        // A member that does not lead says so, and appends nothing.
        var isFirst = true
        cluster.filter = { sent in
            guard sent.message.kind == "forward", exchange(&isFirst, with: false) else { return true }
            followers[1].inputs.append(.peerMessage(from: member.id, sent.message))
            return false
        }
        try expect(cluster.send(put(), to: member), "applied", after: 20...20)
        // No kind of write has an unknown outcome if every attempt was refused.
        refuseForwards { .forwardRefused(boot: $0.boot, sequence: $0.sequence, overloaded: false) }
        let operations: [Operation] = [
            .createSequential(.init(parent: key("/a"), prefix: [], value: nil, width: 20, createsParents: true)),
            .increment(.init(key: key("/a"), amount: 1)), .delete(.init(key: key("/a"))),
            .changeSettings([SettingValue(.valueBytesMax, 7)]),
        ]
        for operation in operations {
            try expect(cluster.send(.write(operation, .none), to: member, timeout: 10), "timeout", after: 10...60)
        }
    }

    private func delayRetries() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        var refusals = [1, 1]
        cluster.filter = { sent in
            guard !refusals.isEmpty, case .forward(let write) = sent.message, let origin = write.origin
            else { return true }
            for _ in 0..<refusals.removeFirst() {
                member.receive(.forwardRefused(boot: 1, sequence: origin.sequence, overloaded: false), from: leader)
            }
            return false
        }
        let first = cluster.send(put(), to: member)
        try cluster.pass(5)
        for call in [first, cluster.send(put(), to: member)] { try expect(call, "applied", after: 20...20) }
        // A new connection keeps the delay and its doubling. A repeated refusal does not settle the next attempt.
        refusals = [1, 1, 1, 2, 0, 0]
        cluster.stall(Self.slack)
        let call = cluster.send(put(), to: member, timeout: 1350)
        try cluster.pass(80)
        cluster.connect(member, leader)
        try expect(call, "outcomeUnknown", after: 1350...1400)
        try expect(times(of: "forward", from: member, since: call.sentAt), [0, 20, 60, 140, 300, 1300], "the attempts")
        // A new leader ends both.
        refusals = [1, 1, 1, 1]
        let last = cluster.send(put(), to: member)
        try cluster.pass(80)
        try expect(cluster.send(.transferLeadership(to: followers[1].name), to: leader), leads(followers[1]))
        try expect(last, "applied", after: 100...100)
    }

    /// At most two barriers are in flight, and a refused one is repeated after 20 ms.
    private func repeatBarriers() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        var barriers: [UInt64] = []
        cluster.filter = { sent in
            guard case .raft(let one) = sent.message, case .barrierRequest(let asked) = one.body else { return true }
            barriers.append(asked.id)
            return barriers.count > 2
        }
        let reads = try sendSingly([.cluster, .cluster, .cluster], to: member)
        let term = leader.replica.raftTerm
        let refusal = Message.Body.barrierResponse(.init(id: barriers[0], index: nil))
        member.receive(.raft(Message(from: leader.id, to: member.id, term: term, body: refusal)), from: leader)
        // A barrier whose request was lost is asked for again under its id.
        for (position, time) in [(0, 20...20), (2, 20...20), (1, 250...250)] as [(Int, Times)] {
            try expect(reads[position], "answer", after: time)
        }
        try expect(barriers.count, 4, "the requests for barriers")
        try expect(Set(barriers).count, 3, "the ids of the barriers")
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
        let calls = try sendSingly([poll(wait: 9000), claim(lease, wait: 9000)].flatMap { [$0, $0] }, to: member)
        member.inputs += [.abandon(calls[0].id), .abandon(calls[2].id)]
        try cluster.pass(10)
        try expect([member.replica.gauges.polls, member.replica.gauges.lockWaits], [1, 1], "the waits")
        member.inputs.append(.endWaits)
        try expect(calls[1], "notFound", after: 10...10)
        try expect(calls[3], "outcomeUnknown", after: 10...10)
        try expect(cluster.send(poll(wait: 9000), to: member), "notFound")
        try expect(cluster.send(claim(lease, wait: 9000), to: member), "outcomeUnknown")
        try expect([calls[0].kind, calls[2].kind], ["none", "none"], "the answers to clients that have left")
        try expect(member.replica.state.lockView(key("/l")).queue, [lease], "the queue after a shutdown")
    }

    private func showPositions() throws {
        let (leader, followers) = try form()
        let count = 1 + random.below(5)
        try write(at: leader)
        cluster.cutOff = [followers[0]]
        try write(Int(count), at: leader)
        try cluster.pass(100)
        // This round makes the leader hear from its followers now.
        try expect(cluster.send(read("/none"), to: leader), "notFound")
        let view = try view(at: fork(among: [leader, followers[1]]))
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
        let floor = ModelLimits.featureLevelFloor
        let (leader, followers) = try form { if $0.record.name == "m1" { $0.advertisedFeatureLevel = floor } }
        let (old, asked) = (cluster.members[1], random.draw(from: followers + [leader]))
        try expect(asked.status.featureLevel, floor, "the level")
        try expect(cluster.send(renewal(try grant(at: asked)), to: asked), "answer")
        try old.restart(now: cluster.now) { $0.advertisedFeatureLevel = $0.featureLevel }
        cluster.connect(old)
        _ = try grant(at: try awaitLeader())
        try cluster.pass(100)
        try expect(old.status.featureLevel, ModelLimits.featureLevel, "the raised level")
        try old.restart(now: cluster.now) { ($0.featureLevel, $0.advertisedFeatureLevel) = (floor, floor) }
        cluster.connect(old)
        try expect("the halt", in: 0...2500) { old.halt == .buildTooOld(featureLevel: ModelLimits.featureLevel) }
        try write(at: try awaitLeader())
    }

    private func refuseEarlyBackup() throws {
        try start(2)
        cluster.lose("raft")
        cluster.connect(cluster.members[0])
        try cluster.settle()
        try expect(cluster.send(Self.localBackup, to: cluster.members[0]), "recovering", after: 750...800)
    }

    /// The member has entries that it does not know to be committed.
    private func backUpLog() throws {
        let isEvicting = rotate(true, false)
        let (leader, _) = try form { $0.appliedCommandsPerTurn = 2 }
        let learner = MemberAddition(id: 9, name: "m9", peerAddress: "m9:2")
        try apply(.changeMembers(ChangeMembersOperation(add: [learner])), at: leader)
        let (revision, count) = (leader.status.revision.rawValue, 3 + random.below(5))
        cluster.cutOff = [leader]
        let writes = try sendSingly(Array(repeating: put(), count: Int(count)), to: leader, timeout: 100)
        try expect("the step-down", in: 0...500) { !leader.replica.isLeader }
        for call in writes { try expect(call, "outcomeUnknown", after: 100...150) }
        var wait: Times = 750...750 + Self.slack
        if isEvicting {
            try leader.restart(now: cluster.now) { $0.evictEntries() }
            leader.held = [.logReads]
            try expect(cluster.send(Self.localBackup, to: leader, timeout: 900), "noLeader", after: 900...950)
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
            try expect(source.state.recomputedHash(), source.state.stateHash, "its hash")
            try expect(call.reply?.revision, source.state.revision, "the revision of its reply")
        }
        try expect(calls[2], "noLeader", after: wait)
        try require(leader.status.revision.rawValue <= revision, "a backup has advanced the state")
        // With a leader, a backup has only committed entries.
        cluster.cutOff = []
        try cluster.pass(1500)
        try expect(try backUp(leader).state.revision.rawValue, revision, "the revision of a later backup")
    }
}
