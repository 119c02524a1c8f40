import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

/// The rounds at their limits.
@Suite struct RoundLoadTests {
    private typealias Harness = HealthHarness

    /// Both sizes start 1,000 rounds a second.
    @Test(.optimized) func `many checks are spread evenly and write nothing, and half of them fall within the bound`() {
        let count: Int = Sweep.size(HealthLimits.probedChecksMax, short: 1000)
        let (interval, timeout) = (UInt64(count), UInt64(count / 5))
        var harness = Harness()
        for number in 0..<count / 4 { harness.register(number, checks: 4, interval: interval, timeout: timeout) }
        harness.pass(1000)
        #expect(harness.cluster.state.instancesCount(.passing) == count / 4)
        let (index, term) = (harness.leader.lastIndex, harness.leader.raftTerm)
        harness.started = []
        for _ in 0..<interval / 10 { harness.step(10) }
        let turns = Dictionary(grouping: harness.started, by: \.at).mapValues(\.count)
        #expect(harness.started.count == count && harness.leader.lastIndex == index)
        #expect(turns.count <= count / 100 && turns.values.max() ?? 0 <= 105)

        harness.answer = { _, probe in probe.port % 2 == 0 ? Harness.silent : Harness.passing }
        harness.pass((3 + 1) * (interval + 2 * timeout))
        #expect(harness.leader.probeMetrics.changes == count * 3 / 2 && harness.leader.raftTerm == term)
        #expect(harness.cluster.state.instancesCount(.unreachable) == count / 8)
    }

    @Test func `overload delays probes and fails none`() {
        var harness = Harness(members: 1)
        harness.answer = { _, _ in nil }
        for number in 0..<600 { harness.register(number, checks: 8) }
        harness.pass(1000)
        let metrics = harness.leader.probeMetrics
        #expect(metrics.inFlight == HealthLimits.probesInFlightMax && metrics.delayMilliseconds >= 900)
        #expect(metrics.changes == 0 && harness.leader.nextDeadline > harness.now)
    }

    @Test func `a voter probes only for its leader, and only within its limits`() {
        let harness = Harness()
        let (leader, voter) = (harness.cluster.leader, (harness.cluster.leader + 1) % 3)
        func ask(from sender: Int, count: Int, timeout: UInt64 = 100) -> (probes: Int, voids: Int) {
            let probe = Probe(kind: .tcp, host: "h", port: 1, timeoutMilliseconds: timeout)
            let requests = Array(repeating: ProbeRequest(round: ProbeID(1), probe: probe), count: count)
            harness.cluster.replicas[voter].step(
                .peerMessage(from: MemberID(UInt128(sender + 1)), .probeRequests(requests)))
            let effects = harness.cluster.replicas[voter].takeEffects()
            let reports = effects.messages.map { if case .probeReports(let all) = $0.message { all.count } else { 0 } }
            return (effects.probes.count, reports.reduce(0, +))
        }
        let answers = [
            ask(from: (leader + 2) % 3, count: 1), ask(from: leader, count: 1, timeout: .max),
            ask(from: leader, count: HealthLimits.probesInFlightMax + 20),
        ]
        #expect(answers.map(\.probes) == [0, 0, HealthLimits.probesInFlightMax] && answers.map(\.voids) == [0, 1, 20])
    }
}
