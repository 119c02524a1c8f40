import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension BenchDeclaration {
    static let rates = Flag(
        "rates", .list(of: .integer(in: 1...1_000_000)), default: "500,2000,5000,10000,20000",
        help: "Requests offered per second. Each value gets its own run.")
    static let latencyWork = Flag(
        "work", .choice(of: ["put", "get", "local-get"]), default: "put", help: "The workload.")
    static let latencyConnections = Flag(
        "connections", .integer(in: 1...9000), default: "256", help: "Number of connections that carry the load.")
    static let shortSeconds = Flag(
        "seconds", short: "s", .integer(in: 1...3600), default: "2", help: "Duration of each run, in seconds.")

    static let latency = CommandDeclaration(
        "latency", summary: "Measures open-loop latency at several offered rates.",
        discussion: """
            Sends requests to the leader of a temporary cluster on a fixed schedule, pipelined where a connection is \
            busy. Latency counts from the time at which a request was due, so a stall shows in every request that it \
            delays. Each run waits for all its responses, and the median of the rounds is reported.

            Latencies are those of successful requests, so the plot leaves out rates at which more than 1 % were refused \
            or failed. 'late' is how long after its due time the generator got to a request, which is part of the latency.
            """,
        flags: [rates, latencyWork, latencyConnections, compareRounds, shortSeconds, valueBytes, keys, plot],
        examples: [.init("latency --rates 1000,10000 --plot latency.svg", "Writes at two rates, with a plot")])
}

/// The results at one offered rate. Rates and quantiles are medians of the rounds, and counts are sums.
private struct LatencyRow: Encodable {
    var offered: Int
    var succeeded: Double
    var p50: Double
    var p99: Double
    var p999: Double
    var longest: Double
    var late: Double
    var requests: Int
    var refused: Int
    var errors: Int

    private enum CodingKeys: String, CodingKey {
        case requests, refused, errors
        case offered = "offered_per_second"
        case succeeded = "ops_per_second"
        case p50 = "p50_ms"
        case p99 = "p99_ms"
        case p999 = "p99_9_ms"
        case longest = "max_ms"
        case late = "late_p99_ms"
    }

    init(offered: Int, _ rounds: [OpenLoopGenerator.Outcome]) {
        func median(_ figure: (OpenLoopGenerator.Outcome) -> Double) -> Double { Sample(rounds.map(figure)).median }
        self.offered = offered
        succeeded = median { Double($0.latencyNanoseconds.count) / $0.seconds }
        p50 = median { $0.latencyNanoseconds.milliseconds(0.5) }
        p99 = median { $0.latencyNanoseconds.milliseconds(0.99) }
        p999 = median { $0.latencyNanoseconds.milliseconds(0.999) }
        longest = rounds.map { $0.latencyNanoseconds.milliseconds(1) }.max() ?? 0
        late = median { $0.lateNanoseconds.milliseconds(0.99) }
        requests = rounds.map(\.sent).reduce(0, +)
        refused = rounds.map(\.refused).reduce(0, +)
        errors = rounds.map(\.failed).reduce(0, +)
    }
}

private struct LatencyOutput: Encodable {
    var work: String
    var connections: Int
    var rounds: Int
    var seconds: Int
    var runs: [LatencyRow] = []
    var probes: [ProbeOutput] = []

    var setup: String {
        "Medians of \(rounds) rounds of \(seconds) s; \(connections) connections to the leader, latency from the "
            + "intended start. \(ProbeOutput.summary(probes))"
    }

    var text: String {
        let titles = [
            "offered/s", "ops/s", "p50 ms", "p99 ms", "p99.9 ms", "max ms", "late p99 ms", "refused", "errors",
        ]
        var table = TextTable(titles.map { ($0, .right) })
        for run in runs {
            let latencies = [run.p50, run.p99, run.p999, run.longest, run.late].map(NumberFormat.text)
            table.append(
                ["\(run.offered)", NumberFormat.whole(run.succeeded)] + latencies + ["\(run.refused)", "\(run.errors)"])
        }
        return "\(table.markdown())\n\(setup)"
    }

    var chart: Chart {
        let served = runs.filter { ($0.refused + $0.errors) * 100 <= $0.requests }
        let quantiles: [(String, KeyPath<LatencyRow, Double>)] = [("p50", \.p50), ("p99", \.p99), ("p99.9", \.p999)]
        return Chart(
            "\(Contest.title(of: work)), open loop", x: "offered requests per second", y: "latency in ms",
            isLogarithmic: true,
            series: quantiles.map { name, figure in
                Chart.Series(name, served.map { (Double($0.offered), $0[keyPath: figure]) })
            })
    }
}

extension Bench {
    func latency() async throws -> ExitCode {
        let rates = parsed[BenchDeclaration.rates]
        var output = LatencyOutput(
            work: parsed[BenchDeclaration.latencyWork], connections: parsed[BenchDeclaration.latencyConnections],
            rounds: parsed[BenchDeclaration.compareRounds], seconds: parsed[BenchDeclaration.shortSeconds])
        try await withCluster { cluster in
            let plan = LoadPlan(
                work: LoadPlan.Work(named: output.work), clients: output.connections, seconds: Double(output.seconds),
                valueBytes: parsed[BenchDeclaration.valueBytes], keys: parsed[BenchDeclaration.keys],
                endpoints: [cluster.members[try await cluster.waitForLeader()].endpoint], seed: 1)
            try await LoadRunner.fill(cluster.members.map(\.url), keys: plan.keys, valueBytes: plan.valueBytes)
            var outcomes = [[OpenLoopGenerator.Outcome]](repeating: [], count: rates.count)
            var line = ProgressLine()
            for round in 1...output.rounds {
                output.probes.append(ProbeOutput(try Probes.measure(in: dataDirectory)))
                for (index, rate) in rates.enumerated() {
                    line.show("round \(round) of \(output.rounds): \(rate)/s")
                    let generator = try OpenLoopGenerator(plan)
                    // The warm-up also lets the server recover from the previous rate.
                    _ = try generator.measure(rate: rate, seconds: 0.25)
                    outcomes[index].append(try generator.measure(rate: rate, seconds: plan.seconds))
                }
            }
            line.clear()
            output.runs = zip(rates, outcomes).map { LatencyRow(offered: $0, $1) }
            return ((), true)
        }
        report(output, text: output.text, goals: [])
        try plot([output.chart], note: output.setup)
        return output.runs.allSatisfy { $0.succeeded > 0 } ? .success : .failure
    }
}
