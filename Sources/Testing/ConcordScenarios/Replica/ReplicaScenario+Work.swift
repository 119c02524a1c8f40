import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage

// What one turn may do, what becomes a job, and the leader's timers of leases and health checks.

extension ReplicaScenario {
    var workEpisodes: [Episode] {
        [
            ("budget of entries", applyInTurns), ("budget of reads", answerInTurns), ("jobs", runJobs),
            ("lease timers", expireLease), ("many leases", expireManyLeases), ("probes", probe),
        ]
    }

    /// The sizes of the batches in which a member does something, by turn.
    private func batches(of member: ReplicaProcess, _ measure: @escaping (ReplicaEffects) -> Int) throws -> [Int] {
        var sizes: [Int] = []
        cluster.afterTurn = { if $0 === member, case let size = measure($1), size > 0 { sizes.append(size) } }
        try cluster.settle()
        cluster.afterTurn = { _, _ in }
        return sizes
    }

    private func applyInTurns() throws {
        let (isLarge, hasJobs, perTurn) = (
            random.chance(percent: 40), random.chance(percent: 50), 2 + Int(random.below(3))
        )
        let (leader, followers) = try form {
            if !isLarge { $0.appliedCommandsPerTurn = perTurn }
            $0.jobThreshold = hasJobs ? ReplicaLimits.jobThreshold : nil
        }
        // Two large values fill a turn, and also an entry.
        let (member, bytes) = (followers[0], isLarge ? 600_000 : 1)
        cluster.paused = [member]
        try write(isLarge ? 4 : 3 * perTurn, bytes: bytes, at: leader)
        cluster.paused = []
        var applied = member.status.appliedNumber
        let sizes = try batches(of: member) { _ in
            Int(member.status.appliedNumber - exchange(&applied, with: member.status.appliedNumber))
        }
        try expect(sizes, isLarge ? [2, 2] : [perTurn, perTurn, perTurn], "the entries of each turn")
        let last = leader.status.lastNumber
        for _ in 0..<3 { cluster.send(put(bytes: bytes), to: leader) }
        try cluster.settle()
        try expect(leader.status.lastNumber - last, isLarge ? 2 : 1, "the entries of three writes")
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
        try expect(try batches(of: leader) { $0.replies.count }, expected, "the answers of each turn")
    }

    private func runJobs() throws {
        let (member, _) = try form(1) { $0.jobThreshold = 30 }
        let (bystander, owner) = (try grant(at: member), try grant(at: member))
        for number in 0..<80 {
            try expect(
                cluster.send(put("/d/\(number)", owner: number == 0 ? .lease(owner) : .unspecified), to: member),
                "applied")
        }
        member.held = [.jobs]
        // Equal reads share a job, and two jobs run at a time.
        let lists = [100, 100, 101, 102, 5].map { count in
            let query = ListQuery(key: key("/d"), scope: .children, detail: .values, nodesMax: count, bytesMax: 1 << 20)
            return cluster.send(.read(.list(query), .local, minimum: .zero), to: member)
        }
        for (answers, jobs) in [([4], 2), ([0, 1, 2, 4], 1), ([0, 1, 2, 3, 4], 0)] {
            try cluster.settle()
            try expect(lists.indices.filter { lists[$0].reply != nil }, answers, "the answered lists")
            try expect(member.runJobs(), jobs, "the jobs of the lists")
        }
        let deletion = cluster.send(
            .write(.delete(DeleteOperation(key: key("/d"), recursive: true)), .none), to: member)
        try cluster.settle()
        let later = [put(), read(), .keepAlive(KeepAlive(leases: [owner], renews: true))].map {
            cluster.send($0, to: member)
        }
        try expect(cluster.send(.keepAlive(KeepAlive(leases: [bystander], renews: true)), to: member), "answer")
        try cluster.pass(10)
        try expect(([deletion] + later).map(\.kind), ["none", "none", "none", "none"], "what waits for the job")
        try expect(member.replica.gauges.unappliedEntries, 2, "the waiting entries")
        try expect(member.runJobs(), 1, "the jobs of the deletion")
        try cluster.settle()
        try expect([deletion.kind, later[0].kind, later[2].kind], ["applied", "applied", "answer"], "what has waited")
        try require(!member.jobs.isEmpty, "the turn itself frees the replaced state")
        member.held = []
    }

    private func expireLease() throws {
        var (leader, followers) = try form()
        var ttl = 1000 + 100 * random.below(10)
        let (lease, member) = (try grant(ttl, at: leader), followers[0])
        try cluster.pass(300)
        let inspection = cluster.send(.keepAlive(KeepAlive(leases: [lease], renews: false)), to: member)
        try expect(inspection, "answer")
        guard case .answer(.coordination(.lease(let view))) = inspection.reply?.result else {
            throw Violation("no lease")
        }
        try expect(view.remainingMilliseconds, ttl + ttl * 3 / 100 + 1 - 300, "the remaining time")
        switch random.below(3) {
        case 0: try expect(cluster.send(.keepAlive(KeepAlive(leases: [lease], renews: true)), to: member), "answer")
        case 1:
            try expect(cluster.send(.transferLeadership(to: member.name), to: leader), leads(member))
            leader = member
        default:
            ttl = 200
            try expect(cluster.send(.write(.lease(.evict(lease, ttlMilliseconds: ttl)), .none), to: member), "applied")
        }
        // The expiry waits for two polls, which may come a millisecond apart, so that a keep-alive in a socket counts.
        let end = ttl + ttl * 3 / 100 + 1
        try expect("the expiry", in: end...end + 2) { leader.replica.state.leasesCount == 0 }
    }

    /// An entry ends leases with at most 500 changes, and a new leader takes over the deadlines in parts.
    private func expireManyLeases() throws {
        let (leader, followers) = try form { $0.jobThreshold = 300 }
        let count = 1001 + Int(random.below(300))
        for _ in 0..<count { cluster.send(.write(.lease(.grant(ttlMilliseconds: 1000)), .none), to: leader) }
        try cluster.settle()
        let next = random.draw(from: [leader, followers[0]])
        try expect(cluster.send(.transferLeadership(to: next.name), to: leader), leads(next))
        let last = next.status.lastIndex
        try expect("the expiry", in: 1031...1034) { next.replica.state.leasesCount == 0 }
        var sizes: [Int] = []
        for entry in next.log where entry.index > last {
            for command in try CommandBatch.decode(entry.payload) {
                if case .lease(.expire(let leases)) = command.operation { sizes.append(leases.count) }
            }
        }
        try expect(sizes, [500, 500, count - 1000], "the leases of each entry")
    }

    private func probe() throws {
        let (leader, followers) = try form()
        let probe = Probe(kind: .tcp, host: "10.1.0.1", port: 80, timeoutMilliseconds: 400)
        let check = CheckDefinition(
            name: "c", source: .probed(probe, ProbeSchedule(intervalMilliseconds: 1000, fall: 1, rise: 1)))
        let registration = InstanceRegistration(lease: nil, document: Array("{}".utf8), checks: [check])
        let instance = ServiceInstanceKey(service: [0x73], id: [0x69])
        try expect(
            cluster.send(.write(.service(.registerWithHealth(instance, registration)), .none), to: leader), "applied")
        var (metrics, revision, starts) = (
            followers[0].replica.probeMetrics, leader.status.revision.rawValue, [UInt64]()
        )
        func finishRound(_ result: ProbeResult, changes: Bool = false, meanwhile: () throws -> Void = {}) throws {
            try expect("a round", in: 0...(starts.isEmpty ? 0 : 1000)) { !leader.probes.isEmpty }
            let round = leader.probes.removeFirst()
            starts.append(round.at)
            try expect(leader.replica.probeMetrics.inFlight, 1, "the probes in flight")
            try meanwhile()
            leader.inputs.append(.probed(round.id, result))
            try cluster.settle()
            if changes { (revision, metrics.changes) = (revision + 1, metrics.changes + 1) }
        }
        try finishRound(.answered(.passing, reason: ""), changes: true)
        try finishRound(.void)
        // A voter repeats an unanswered probe. The voters take turns, and the better result counts.
        var voters: [String] = []
        for result in [.answered(.passing, reason: ""), .void, .unanswered(.unreachable, reason: "late")]
            as [ProbeResult]
        {
            try expect(leader.status.revision.rawValue, revision, "the revision before a confirmed failure")
            try finishRound(.unanswered(.unreachable, reason: "late"), changes: voters.count == 2)
            guard let voter = followers.first(where: { !$0.probes.isEmpty }) else { throw Violation("no voter probes") }
            voters.append(voter.name)
            voter.inputs.append(.probed(voter.probes.removeFirst().id, result))
            try cluster.settle()
        }
        try require(voters[0] != voters[1] && voters[1] != voters[2], "the voters are \(voters)")
        try expect(Array(starts.dropFirst()), every: 1000...1000, atLeast: 4, "the rounds")
        // A stall of a quarter of the timeout voids a result.
        try finishRound(.answered(.passing, reason: "")) {
            cluster.paused = cluster.members
            try cluster.pass(200)
            cluster.paused = []
        }
        try expect(leader.status.revision.rawValue, revision, "the revision after the rounds")
        metrics.results[Int(CheckStatus.passing.rawValue)] = 1
        metrics.results[Int(CheckStatus.unreachable.rawValue)] = 3
        metrics.voidResults = 2
        try expect(leader.replica.probeMetrics, metrics, "the metrics")
        try expect("a round", in: 0...1000) { !leader.probes.isEmpty }
        try expect("the end of a lost probe", in: 5400...5500) { leader.replica.probeMetrics.voidResults == 3 }
    }
}
