import ConcordCommandLine
import ConcordLinux
import ConcordLoad

/// The results of running one workload at one client count against several services, over several rounds.
package struct Contest: Encodable, Sendable {
    /// One service's results, with one measurement per round.
    package struct Entry: Encodable, Sendable {
        package var service: String
        package var operationsPerSecond: [Double] = []
        var p50Milliseconds: [Double] = []
        var p99Milliseconds: [Double] = []
        var serverMicroseconds: [Double] = []
        var errors = 0

        package init(service: String) {
            self.service = service
        }

        private enum CodingKeys: String, CodingKey {
            case service, errors
            case operationsPerSecond = "ops_per_second"
            case p50Milliseconds = "p50_ms"
            case p99Milliseconds = "p99_ms"
            case serverMicroseconds = "server_cpu_us_per_op"
        }

        mutating func add(_ row: LoadRow) {
            operationsPerSecond.append(row.operationsPerSecond)
            p50Milliseconds.append(row.p50Milliseconds)
            p99Milliseconds.append(row.p99Milliseconds)
            if let microseconds = row.serverMicroseconds { serverMicroseconds.append(microseconds) }
            errors += Int(clamping: row.errors)
        }

        /// Returns a figure relative to `other`, or `nil` without data. Uses the median of the per-round ratios,
        /// because the speed of a shared machine varies between rounds.
        package func ratio(of figure: (Entry) -> [Double] = \.operationsPerSecond, to other: Entry) -> Double? {
            let ratios = zip(figure(self), figure(other)).filter { $1 > 0 }.map { $0 / $1 }
            return ratios.isEmpty ? nil : Sample(ratios).median
        }
    }

    var work: String
    var clients: Int
    var entries: [Entry]

    /// The workload that corresponds to the `--work` name.
    var plannedWork: LoadPlan.Work { LoadPlan.Work(named: work) }

    /// Describes the workload with the given `--work` name.
    static func title(of work: String) -> String {
        ["put": "Writes", "get": "Linearizable reads", "txn": "Writes in transactions of 100"][work] ?? "Local reads"
    }
}

/// The results of all comparisons, with the disk and network probes taken during the run.
struct ContestReport: Encodable {
    var rounds: Int
    var seconds: Int
    var valueBytes: Int
    var keys: Int
    var contests: [Contest]
    /// One set of probes per round.
    var probes: [ProbeOutput] = []

    private enum CodingKeys: String, CodingKey {
        case rounds, seconds, keys, contests, probes
        case valueBytes = "value_bytes"
    }

    init(_ parsed: ParsedArguments, services: [String]) {
        self.init(
            parsed, works: parsed[BenchDeclaration.work], valueBytes: parsed[BenchDeclaration.valueBytes],
            keys: parsed[BenchDeclaration.keys], services: services)
    }

    /// Plans a contest for every combination of workload and client count.
    init(_ parsed: ParsedArguments, works: [String], valueBytes: Int, keys: Int, services: [String]) {
        rounds = parsed[BenchDeclaration.compareRounds]
        seconds = parsed[BenchDeclaration.compareSeconds]
        self.valueBytes = valueBytes
        self.keys = keys
        contests = works.flatMap { work in
            parsed[BenchDeclaration.clients].map { clients in
                Contest(work: work, clients: clients, entries: services.map { Contest.Entry(service: $0) })
            }
        }
    }

    /// Runs a short warm-up round, followed by the measured rounds.
    /// - Parameter run: runs one round of one comparison with the given load plan.
    mutating func runRounds(
        probing directory: String, _ run: (_ round: Int, _ plan: LoadPlan, _ contest: inout Contest) throws -> Void
    ) throws {
        let empty = contests
        var line = ProgressLine()
        for round in 0...rounds {
            probes.append(ProbeOutput(try Probes.measure(in: directory)))
            for index in contests.indices {
                let contest = contests[index]
                line.show("round \(round) of \(rounds): \(contest.work), \(contest.clients) clients")
                let plan = LoadPlan(
                    work: contest.plannedWork, clients: contest.clients, seconds: round == 0 ? 1 : Double(seconds),
                    valueBytes: valueBytes, keys: keys, endpoints: [], seed: UInt64(round))
                try run(round, plan, &contests[index])
            }
            if round == 0 { (contests, probes) = (empty, []) }
        }
        line.clear()
    }

    /// Renders the results as a Markdown table, followed by a description of the setup.
    /// - Parameter ratioTitle: the heading of the column with the first service's throughput relative to each other's.
    func text(ratioTitle: String) -> String {
        var table = TextTable([
            ("work", .left), ("clients", .right), ("service", .left), ("ops/s", .right), ("least – most", .right),
            (ratioTitle, .right), ("p50 ms", .right), ("p99 ms", .right), ("server CPU µs/op", .right),
            ("errors", .right),
        ])
        for contest in contests {
            for (index, entry) in contest.entries.enumerated() where !entry.operationsPerSecond.isEmpty {
                let rate = Sample(entry.operationsPerSecond)
                let ratio = index == 0 ? nil : contest.entries[0].ratio(to: entry)
                table.append([
                    contest.work, "\(contest.clients)", entry.service, NumberFormat.whole(rate.median),
                    "\(NumberFormat.whole(rate.minimum)) – \(NumberFormat.whole(rate.maximum))",
                    ratio.map { "\(NumberFormat.text($0)) ×" } ?? "",
                    NumberFormat.text(Sample(entry.p50Milliseconds).median),
                    NumberFormat.text(Sample(entry.p99Milliseconds).median),
                    entry.serverMicroseconds.isEmpty ? "-" : NumberFormat.text(Sample(entry.serverMicroseconds).median),
                    "\(entry.errors)",
                ])
            }
        }
        return "\(table.markdown())\n\(setup)\n\(ProbeOutput.summary(probes))"
    }

    var setup: String {
        "Medians of \(rounds) alternating rounds of \(seconds) s, ratios too; \(valueBytes)-byte values, \(keys) keys, "
            + "requests to the leader, all members and the load on this machine."
    }
}
