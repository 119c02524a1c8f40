import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension Bench {
    private struct Output: Encodable {
        var rounds: Int
        var seconds: Int
        /// The results for plain writes, uncontended locks and hand-offs, in that order.
        var works: [Contest]
        var probes: [ProbeOutput] = []
    }

    func locks() async throws -> ExitCode {
        let waiters = parsed[BenchDeclaration.waiters]
        return try await withCluster { cluster in
            let leader = cluster.members[try await cluster.waitForLeader()].endpoint
            let (keys, valueBytes) = (1000, 64)
            try await LoadRunner.fill(cluster.members.map(\.url), keys: keys, valueBytes: valueBytes)
            let leases = try LeaseHolder(waiters, ttlMilliseconds: 3_600_000, at: leader).leases
            let works: [(String, Int, LoadPlan.Work)] = [
                ("put", 1, .put), ("lock and release", 1, .lock(leases: leases, isShared: false)),
                ("hand-off", waiters, .lock(leases: leases, isShared: true)),
            ]
            var output = Output(
                rounds: parsed[BenchDeclaration.compareRounds], seconds: parsed[BenchDeclaration.compareSeconds],
                works: works.map { Contest(work: $0.0, clients: $0.1, entries: [.init(service: "concord")]) })
            let empty = output.works
            var line = ProgressLine()
            for round in 0...output.rounds {
                output.probes.append(ProbeOutput(try Probes.measure(in: dataDirectory)))
                for (index, (name, clients, work)) in works.enumerated() {
                    line.show("round \(round) of \(output.rounds): \(name)")
                    let plan = LoadPlan(
                        work: work, clients: clients, seconds: round == 0 ? 0.5 : Double(output.seconds),
                        valueBytes: valueBytes, keys: keys, endpoints: [leader], seed: UInt64(round))
                    output.works[index].entries[0].add(
                        try LoadRunner.measure(plan, threads: 1, servers: cluster.processIdentifiers, warmsUp: false))
                }
                // Discard the warm-up round.
                if round == 0 { (output.works, output.probes) = (empty, []) }
            }
            line.clear()
            show(output)
            let succeeded = output.works.allSatisfy { $0.entries[0].errors == 0 }
            return (succeeded ? .success : .failure, succeeded)
        }
    }

    private func show(_ output: Output) {
        var table = TextTable([
            ("work", .left), ("clients", .right), ("ops/s", .right), ("least – most", .right),
            ("of the writes", .right), ("p50 ms", .right), ("p99 ms", .right), ("server CPU µs/op", .right),
            ("errors", .right),
        ])
        for work in output.works {
            let entry = work.entries[0]
            let rate = Sample(entry.operationsPerSecond)
            table.append([
                work.work, "\(work.clients)", NumberFormat.whole(rate.median),
                "\(NumberFormat.whole(rate.minimum)) – \(NumberFormat.whole(rate.maximum))",
                entry.ratio(to: output.works[0].entries[0]).map { "\(NumberFormat.text($0)) ×" } ?? "-",
                NumberFormat.text(Sample(entry.p50Milliseconds).median),
                NumberFormat.text(Sample(entry.p99Milliseconds).median),
                NumberFormat.text(Sample(entry.serverMicroseconds).median), "\(entry.errors)",
            ])
        }
        let text = """
            \(table.markdown())
            Medians of \(output.rounds) alternating rounds of \(output.seconds) s, ratios too; requests to the leader, three \
            members and the load on this machine.
            \(ProbeOutput.summary(output.probes))
            """
        let rates = output.works.map { Sample($0.entries[0].operationsPerSecond).median }
        let goals = [
            Goal("lock-release pairs of one client", rates[1], atLeast: 1200, "ops/s"),
            Goal(
                "hand-offs among 100 waiters", rates[2], atLeast: 1500, "ops/s", applies: output.works[2].clients == 100
            ),
        ]
        report(output, text: text, goals: goals)
    }
}
