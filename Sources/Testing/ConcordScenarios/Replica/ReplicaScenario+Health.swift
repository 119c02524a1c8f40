import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState

// The rounds of health checks, and when their results change a status or remove an instance.

extension ReplicaScenario {
    private typealias Source = CheckDefinition.Source

    var healthEpisodes: [Episode] {
        [
            Episode("voters confirm a failed probe in rotation, and a stalled or lost probe is void", probe),
            Episode("a status changes after enough rounds in a row, and flapping doubles them", countStreaks),
            Episode("a silent voter is skipped in the next rounds", skipSilentVoter),
            Episode("a reported check fails after its TTL, and its instance is removed on time", reportChecks),
            Episode(also: "a lagging member does not take a new report for a repeated one", reportAtLaggingMember),
        ]
    }

    private func reportAtLaggingMember() throws {
        let (leader, followers) = try form()
        func report(_ status: CheckStatus) -> Operation {
            .service(.report(instance(0), CheckReport(check: "c", status: status)))
        }
        let (known, missed): (CheckStatus, CheckStatus) =
            chance(50) ? (.passing, .failing) : (.failing, .passing)
        try apply(registration(0, .reported(ttlMilliseconds: rotate(nil, 60_000))), at: leader)
        try apply(report(known), at: followers[0])
        cluster.cutOff = [followers[0]]
        try apply(report(missed), at: leader)
        let call = try sendSingly([.write(report(known), .none)], to: followers[0])[0]
        cluster.cutOff = []
        try expect(call, "applied", after: 0...2000)
        try expect(status(0, at: leader), known, "the status after the last report")
    }

    private static func probe(timeout: UInt64) -> Probe {
        Probe(kind: .tcp, host: "10.1.0.1", port: 80, timeoutMilliseconds: timeout)
    }

    private func instance(_ id: Int) -> ServiceInstanceKey {
        ServiceInstanceKey(service: [0x73], id: Array("\(id)".utf8))
    }

    private func probed(timeout: UInt64, rounds: Int) -> Source {
        .probed(Self.probe(timeout: timeout), ProbeSchedule(intervalMilliseconds: 1000, fall: rounds, rise: rounds))
    }

    private func registration(_ id: Int, _ source: Source, removal: UInt64? = nil) -> Operation {
        let checks = [CheckDefinition(name: "c", source: source)]
        let registration = InstanceRegistration(
            lease: nil, document: Array("{}".utf8), checks: checks, removeAfterMilliseconds: removal)
        return .service(.registerWithHealth(instance(id), registration))
    }

    private func status(_ id: Int, at member: ScriptedMember) -> CheckStatus? {
        member.replica.state.health(of: instance(id))?.status
    }

    /// Waits for the member's next probe, ends it, and waits for the change that it may call for.
    private func finishProbe(_ result: ProbeResult, at member: ScriptedMember, stall: UInt64 = 0) throws {
        try expect("a probe", in: 0...1000) { !member.probes.isEmpty }
        cluster.stall(stall)
        member.inputs.append(.probed(member.probes.removeFirst().id, result))
        try cluster.pass(10)
    }

    private func probe() throws {
        let (leader, followers) = try form()
        try apply(registration(0, probed(timeout: 400, rounds: 1)), at: leader)
        var (metrics, revision) = (followers[0].replica.probeMetrics, leader.status.revision.rawValue)
        var starts: [UInt64] = []
        func finishRound(_ result: ProbeResult, changes: Bool = false) throws {
            try expect("a round", in: 0...(starts.isEmpty ? 0 : 1000)) { !leader.probes.isEmpty }
            let round = leader.probes.removeFirst()
            starts.append(round.at)
            try expect(leader.replica.probeMetrics.inFlight, 1, "the probes in flight")
            try feed(.probed(round.id, result), to: leader)
            if changes { (revision, metrics.changes) = (revision + 1, metrics.changes + 1) }
        }
        try finishRound(.answered(.passing, reason: ""), changes: true)
        try finishRound(.void)
        // A voter repeats an unanswered probe. The voters take turns, and the better result counts.
        var voters: [String] = []
        for result in [ProbeResult.answered(.passing, reason: ""), .void, .unanswered(.unreachable, reason: "late")] {
            try expect(leader.status.revision.rawValue, revision, "the revision before a confirmed failure")
            try finishRound(.unanswered(.unreachable, reason: "late"), changes: voters.count == 2)
            guard let voter = followers.first(where: { !$0.probes.isEmpty }) else { throw Violation("no voter probes") }
            voters.append(voter.name)
            try feed(.probed(voter.probes.removeFirst().id, result), to: voter)
        }
        try require(voters[0] != voters[1] && voters[1] != voters[2], "the voters are \(voters)")
        try expect(Array(starts.dropFirst()), every: 1000...1000, atLeast: 4, "the rounds")
        // A stall of a quarter of the timeout voids a result.
        try finishProbe(.answered(.passing, reason: ""), at: leader, stall: 200)
        // The only machine is taken for gone, which is a change of its own.
        try expect(leader.status.revision.rawValue, revision + 1, "the revision after the rounds")
        metrics.results[Int(CheckStatus.passing.rawValue)] = 1
        metrics.results[Int(CheckStatus.unreachable.rawValue)] = 3
        metrics.voidResults = 2
        try expect(leader.replica.probeMetrics, metrics, "the metrics")
        try expect("a round", in: 0...1000) { !leader.probes.isEmpty }
        try expect("the end of a lost probe", in: 5400...5500) { leader.replica.probeMetrics.voidResults == 3 }
        try expect("the round after it", in: 0...1000) { leader.probes.count == 2 }
    }

    /// Each fall soon after a recovery doubles the rounds of the next recovery. A sole voter needs no confirmation.
    private func countStreaks() throws {
        let (member, _) = try form(1)
        try apply(registration(0, probed(timeout: 800, rounds: 2)), at: member)
        try finishProbe(.answered(.unreachable, reason: ""), at: member, stall: 200)
        var before = CheckStatus.unreachable
        for (next, rounds) in zip([CheckStatus.passing, .warning, .passing, .failing, .warning], [2, 2, 2, 2, 4]) {
            for _ in 0..<rounds {
                try expect(status(0, at: member), before, "the status on the way to \(next)")
                try finishProbe(next.isGood ? .answered(next, reason: "") : .unanswered(next, reason: ""), at: member)
            }
            try expect((cluster.now - 10) % 100, 0, "the time of a round on its grid")
            before = next
        }
        try expect(status(0, at: member), before, "the last status")
        // The history drops these changes before the leader has read them.
        try apply(.changeSettings([SettingValue(.historyRevisionsMax, 1)]), at: member)
        member.held = [.logWrites]
        let changes = [.service(.deregister(instance(0), nil)), registration(1, probed(timeout: 700, rounds: 2))]
        try sendSingly(changes.map { .write($0, .none) } + [put(), put(), put()], to: member)
        member.held = []
        try cluster.pass(1100)
        try expect(member.probes.map(\.probe), [Self.probe(timeout: 700)], "the probes after a gap in the history")
    }

    private func skipSilentVoter() throws {
        let (leader, followers) = try form()
        try apply(registration(0, probed(timeout: 1000, rounds: 3)), at: leader)
        // The result of a probe from an earlier leadership does not count.
        for member in [followers[0], leader] { try makeLeader(member) }
        followers[0].probes = []
        try finishProbe(.answered(.warning, reason: ""), at: leader)
        try finishProbe(.answered(.passing, reason: ""), at: leader)
        try expect(status(0, at: leader), .passing, "the first status")
        let failure = ProbeResult.unanswered(.unreachable, reason: "")
        try finishProbe(failure, at: leader)
        try expect("the round after a silent voter", in: 1491...1590) { !leader.probes.isEmpty }
        try expect(cluster.now % 100, 0, "the time of that round on its grid")
        let other = followers[0].probes.isEmpty ? followers[0] : followers[1]
        for _ in 0..<3 { for member in [leader, other] { try finishProbe(failure, at: member) } }
        try expect(status(0, at: leader), .unreachable, "the confirmed status")
        // A member has at most 4,096 probes in flight.
        let requests = (0...4096).map { ProbeRequest(round: ProbeID($0), probe: Self.probe(timeout: 400)) }
        try feed(.peerMessage(from: leader.id, .probeRequests(requests)), to: other)
        try expect(other.replica.probeMetrics.inFlight, 4096, "the voter's probes")
        let sent = cluster.sent.last { $0.message.kind == "probeReports" }
        guard case .probeReports(let reports) = sent?.message else { throw Violation("nothing is void") }
        try expect(reports.last, ProbeReport(round: ProbeID(4096), result: .void), "the report beyond the limit")
    }

    private func reportChecks() throws {
        let (member, _) = try form(1)
        let report = Operation.service(.report(instance(0), CheckReport(check: "c", status: .passing)))
        try apply(registration(0, .reported(ttlMilliseconds: 1000)), at: member)
        for _ in 0..<2 { try apply(report, at: member) }
        // The check fails while a repeated report waits, so the report is logged after all.
        member.held = [.logWrites]
        try cluster.pass(1040)
        let repeated = try sendSingly([.write(report, .none)], to: member)[0]
        member.held = []
        try expect(repeated, "applied")
        try expect(status(0, at: member), .passing, "the status after the report")
        try expect("the end of the TTL", in: 1031...1032) { status(0, at: member) == .failing }
        for id in 1...3 {
            try apply(registration(id, .reported(ttlMilliseconds: nil), removal: 977 + 123 * UInt64(id)), at: member)
        }
        try expect("the first removal", in: 1100...1109) { status(1, at: member) == nil }
        for id in 2...3 {
            let due = member.replica.state.health(of: instance(id))?.removalDueAt ?? 0
            cluster.stall(due - min(due, member.status.clusterClock))
            try cluster.turn(member)
            try cluster.settle()
            try expect((1...3).filter { status($0, at: member) == nil }, Array(1...id), "the removed instances")
        }
    }
}
