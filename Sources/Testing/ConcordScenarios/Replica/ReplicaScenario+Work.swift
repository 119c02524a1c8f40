import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// What one turn may do, and what becomes a job.

extension ReplicaScenario {
    var workEpisodes: [Episode] {
        [
            Episode("a turn applies a bounded number of commands and bytes", applyInTurns),
            Episode("a turn answers a bounded number of reads, in order", answerInTurns),
            Episode("long reads and entries take jobs, and only what depends on them waits", runJobs),
            Episode("the values that a transaction reads count towards its turn", applyCostlyEntries),
            Episode("renewals, inspections and polls count towards their turn", answerCostlyReads),
            Episode("renewals pass the entries that wait for a job", passLongJob),
        ]
    }

    /// The sizes of the batches in which a member does something, by turn.
    private func batches(of member: ScriptedMember, _ measure: @escaping (ReplicaEffects) -> Int) throws -> [Int] {
        var sizes: [Int] = []
        cluster.afterTurn = { if $0 === member, case let size = measure($1), size > 0 { sizes.append(size) } }
        try cluster.settle()
        cluster.afterTurn = { _, _ in }
        return sizes
    }

    private func appliedEntries(of member: ScriptedMember) throws -> [Int] {
        var applied = member.status.appliedNumber
        return try batches(of: member) { _ in
            Int(member.status.appliedNumber - exchange(&applied, with: member.status.appliedNumber))
        }
    }

    /// The values that a transaction reads count like those that a write brings. Evictions count only with jobs.
    private func applyCostlyEntries() throws {
        let (member, _) = try form(1) { $0.appliedCommandsPerTurn = 40 }
        for _ in 0..<90 { cluster.send(put(), to: member) }
        try write(bytes: 20_000, at: member)
        func get(_ count: Int) -> Body {
            .write(.transaction(Transaction(success: Array(repeating: .get(key("/a")), count: count))), .none)
        }
        let eviction = Body.write(.changeSettings([SettingValue(.historyRevisionsMax, 1)]), .none)
        let refusal = ([put(bytes: 1_000_000), get(5), put()], [2, 1])
        let backlog = (Array(repeating: put(), count: 1040), Array(repeating: 40, count: 26))
        let last = rotate(refusal, backlog, refusal)
        for (bodies, sizes) in [([get(1), get(1), get(1)], [2, 1]), ([eviction, put(), put()], [3]), last] {
            member.held = [.logWrites]
            try sendSingly(bodies, to: member)
            member.held = []
            try expect(try appliedEntries(of: member), sizes, "the entries of each turn")
        }
    }

    private func applyInTurns() throws {
        let (isLarge, hasJobs) = (rotate(true, false, false), fork(50))
        let perTurn = 2 + Int(random.below(3))
        let (leader, followers) = try form {
            if !isLarge { $0.appliedCommandsPerTurn = perTurn }
            $0.jobThreshold = hasJobs ? ReplicaLimits.jobThreshold : nil
        }
        // Two large values fill a turn, and do not fit into one entry.
        let (member, bytes) = (followers[0], isLarge ? 600_000 : 1)
        cluster.paused = [member]
        try write(isLarge ? 4 : 3 * perTurn, bytes: bytes, at: leader)
        cluster.paused = []
        try expect(try appliedEntries(of: member), isLarge ? [2, 2] : [perTurn, perTurn, perTurn], "the entries")
        let last = leader.status.lastNumber
        for _ in 0..<4 { cluster.send(put(bytes: bytes), to: leader) }
        try cluster.settle()
        try expect(leader.status.lastNumber - last, isLarge ? 4 : 1, "the entries of four writes")
    }

    /// A turn has 20,000 steps. A lookup takes ten, and each 256 bytes of an answer one.
    private func answerInTurns() throws {
        let (leader, _) = try form(1) { $0.jobThreshold = ReplicaLimits.jobThreshold }
        let (steps, count) = (random.draw(from: [40, 90, 490]), 600)
        try write(bytes: steps * 256, at: leader)
        let body = read("/a", random.draw(from: [.local, .linearizable]))
        for _ in 0..<count { cluster.send(body, to: leader) }
        let perTurn = 20_000 / (steps + 10)
        let expected = stride(from: count, to: 0, by: -perTurn).map { min($0, perTurn) }
        var answered: [UInt64] = []
        let sizes = try batches(of: leader) {
            answered += $0.replies.map(\.id.rawValue)
            return $0.replies.count
        }
        try expect(sizes, expected, "the answers of each turn")
        try expect(answered, answered.sorted(), "the order of the answers")
    }

    /// Each of these requests takes at least so many of a turn's 20,000 steps.
    private func answerCostlyReads() throws {
        let (member, _) = try form(1) { $0.jobThreshold = ReplicaLimits.jobThreshold }
        let (lease, start) = (try grant(at: member), member.status.revision)
        for number in 0..<200 { cluster.send(put("/d/\(number)", owner: .lease(lease)), to: member) }
        try cluster.settle()
        let cases: [(Body, steps: Int)] = [
            (renewal(lease, renews: false), 2000),
            (.keepAlive(KeepAlive(leases: Array(repeating: lease, count: 200), renews: true)), 2000),
            (.poll(.settings, .subtree(key("/d")), after: start, minimum: .zero, waitMilliseconds: 0), 200),
        ]
        for (body, steps) in cases {
            for _ in 0...20_000 / steps { cluster.send(body, to: member) }
            try expect(try batches(of: member) { $0.replies.count }.count, 2, "the turns for \(steps) steps each")
        }
    }

    /// Renewals pass the entries that wait for a job, a turn's worth at a time. Reads for a job can be abandoned.
    private func passLongJob() throws {
        let (member, _) = try form(1) { ($0.jobThreshold, $0.appliedCommandsPerTurn) = (30, 4) }
        let lease = try grant(at: member)
        member.held = [.jobs]
        for number in 0..<40 { cluster.send(put("/d/\(number)"), to: member) }
        try sendSingly(Array(repeating: put(bytes: 4000), count: 4), to: member)
        let call = cluster.send(renewal(lease), to: member)
        let turns = try batches(of: member) { _ in call.reply == nil ? 1 : 0 }
        try require(call.kind == "answer" && turns.count >= 3, "a renewal gets \(call.kind) after \(turns.count) turns")
        let large = Body.keepAlive(KeepAlive(leases: Array(repeating: lease, count: 2000), renews: true))
        for call in [large, renewal(lease)].map({ cluster.send($0, to: member) }) { try expect(call, "answer") }
        _ = member.runJobs()
        try cluster.settle()
        let bodies = (100..<104).map {
            Body.poll(list($0), .node(.root), after: nil, minimum: .zero, waitMilliseconds: 0)
        }
        let polls = try sendSingly(bodies, to: member)
        member.inputs += [.abandon(polls[2].id), .abandon(polls[0].id)]
        member.held = []
        try cluster.settle()
        try expect(polls.map(\.kind), ["none", "answer", "none", "answer"], "the answers of the jobs")
    }

    private func list(_ count: Int) -> Query {
        .list(ListQuery(key: key("/d"), scope: .children, detail: .values, nodesMax: count, bytesMax: 1 << 20))
    }

    private func runJobs() throws {
        let (member, _) = try form(1) { $0.jobThreshold = 30 }
        let (bystander, owner) = (try grant(at: member), try grant(at: member))
        try sendSingly((0..<80).map { put("/d/\($0)", owner: $0 == 0 ? .lease(owner) : .unspecified) }, to: member)
        member.held = [.jobs]
        // Equal reads share a job, and two jobs run at a time.
        let lists = [100, 100, 101, 102, 5].map { cluster.send(.read(list($0), .local, minimum: .zero), to: member) }
        for (answers, jobs) in [([4], 2), ([0, 1, 2, 4], 1), ([0, 1, 2, 3, 4], 0)] {
            try cluster.settle()
            try expect(lists.indices.filter { lists[$0].reply != nil }, answers, "the answered lists")
            try expect(member.runJobs(), jobs, "the jobs of the lists")
        }
        let deletion = try sendSingly([deleteTree("/d")], to: member)[0]
        let later = [put(), read(), renewal(owner)].map { cluster.send($0, to: member) }
        // A first renewal takes an entry, which need only be committed.
        try expect(cluster.send(renewal(bystander), to: member), "answer")
        try cluster.pass(10)
        try expect(([deletion] + later).map(\.kind), ["none", "none", "none", "none"], "what waits for the job")
        try expect(member.replica.gauges.unappliedEntries, 3, "the waiting entries")
        try expect(member.runJobs(), 1, "the jobs of the deletion")
        try cluster.settle()
        try expect([deletion.kind, later[0].kind, later[2].kind], ["applied", "applied", "answer"], "what has waited")
        try require(!member.jobs.isEmpty, "the turn itself frees the replaced state")
        member.held = []
    }
}
