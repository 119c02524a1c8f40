import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension BenchDeclaration {
    static let overloadFactor = Flag(
        "factor", .integer(in: 1...100), default: "3", help: "The offered rate as a multiple of the peak.")
    static let overloadSeconds = Flag(
        "seconds", short: "s", .integer(in: 1...3600), default: "60", help: "Duration of the overload, in seconds.")
    static let peakSeconds = Flag(
        "peak-seconds", .integer(in: 1...3600), default: "10", help: "Duration of each run that looks for the peak.")
    static let overloadConnections = Flag(
        "connections", .integer(in: 1...9000), default: "3000", help: "Number of connections that carry the overload.")
    static let memoryMax = Flag(
        "memory-max", .size(), default: "512MiB", help: "The resident memory that no member may exceed.")

    static let overload = CommandDeclaration(
        "overload", summary: "Offers a cluster more writes than it can serve.",
        discussion: """
            Short runs find out whether 64, 256 or 1,024 closed-loop clients write fastest. The peak is the rate of \
            those clients over as long a time as the overload, half before it and half after it. A multiple of their \
            best rate is sent to the leader on a fixed schedule, pipelined where a connection is busy, while 100 leases \
            of 3 s are renewed. The members share one processor and the generator has another, so generating more load \
            takes none of their capacity. History and log are limited to 16 MiB each, so that memory has settled before \
            the overload.

            Exits with 1 unless the load was really sent, 90 % of the peak succeeds, all other responses are 429, memory \
            stays within its limit, no election happens and no lease ends.
            """,
        flags: [overloadFactor, overloadSeconds, peakSeconds, overloadConnections, valueBytes, memoryMax],
        examples: [.init("overload", "Three times the peak for a minute")])
}

private struct OverloadReport: Encodable {
    /// Requests per second.
    var rates: [String: Double]
    var milliseconds: [String: Double]
    /// The largest resident set of any member, in bytes.
    var memory: [String: Int]
    var errors: Int
    var elections: UInt64
    var failures: [String]
}

extension Bench {
    func overload() async throws -> ExitCode {
        try await withCluster(flags: ["--snapshot-after", "16MiB"]) { cluster in
            try separateProcessors(cluster)
            let leader = try await cluster.waitForLeader()
            let term = try await cluster.status(of: leader).term
            var plan = LoadPlan(
                work: .put, clients: 0, seconds: Double(parsed[BenchDeclaration.peakSeconds]),
                valueBytes: parsed[BenchDeclaration.valueBytes], keys: 1000,
                endpoints: [cluster.members[leader].endpoint], seed: 1)
            let best = try fastestClients(plan)
            let seconds = Double(parsed[BenchDeclaration.overloadSeconds])
            // The best of several runs is partly luck, and the speed of a shared machine drifts.
            var reference = plan
            reference.clients = best.count
            reference.seconds = seconds / 2
            let rateBefore = try closedLoopRate(reference)
            let memory = { cluster.processIdentifiers.compactMap(ProcFS.peakResidentBytes).max() ?? .max }
            let before = memory()

            plan.clients = parsed[BenchDeclaration.overloadConnections]
            let rate = max(best.rate, rateBefore) * Double(parsed[BenchDeclaration.overloadFactor])
            let (load, probe) = try LivenessProbe.run(at: plan.endpoints[0]) {
                try OpenLoopGenerator(plan).run(rate: rate, seconds: seconds)
            }
            // What is left of the overload in the queues must not lower the peak.
            try await Task.sleep(for: .seconds(2))
            let peak = (rateBefore + (try closedLoopRate(reference))) / 2
            let elections = try await cluster.status(of: leader).term - term
            let (offered, refused) = (Double(load.sent) / seconds, Double(load.refused) / seconds)
            let succeeded = Double(load.latencyNanoseconds.count) / seconds
            let p99 = Double(load.latencyNanoseconds.quantile(0.99)) / 1e6
            let checks: [(holds: Bool, otherwise: String)] = [
                (peak > 0 && offered >= 0.98 * rate, "the generator could not send the whole load"),
                (succeeded >= 0.9 * peak, "less than 90 % of the peak succeeded"),
                (load.failed == 0, "some responses were neither a success nor 429"),
                (memory() <= parsed[BenchDeclaration.memoryMax], "a member exceeded --memory-max"),
                (elections == 0, "there was an election"), (probe.failure == nil, probe.failure ?? ""),
            ]
            let report = OverloadReport(
                rates: ["peak": peak, "offered": offered, "succeeded": succeeded, "refused": refused],
                milliseconds: ["p99": p99, "longest_probe": Double(probe.longestMilliseconds)],
                memory: ["before": before, "after": memory()], errors: load.failed, elections: elections,
                failures: checks.filter { !$0.holds }.map(\.otherwise))
            let text = """
                offered    \(Int(offered))/s
                succeeded  \(Int(succeeded))/s, \(Int(100 * succeeded / max(1, peak))) % of the peak, p99 \(Int(p99)) ms
                refused    \(Int(refused))/s, and \(load.failed) other errors
                memory     at most \(before >> 20) MiB before the overload, \(memory() >> 20) MiB with it
                elections  \(elections)
                leases     \(probe.failure ?? "none ended")
                renewal and health check took at most \(probe.longestMilliseconds) ms
                """
            let applies = parsed[BenchDeclaration.overloadFactor] == 3 && seconds >= 60
            self.report(
                report, text: text + report.failures.map { "\nFAILED: \($0)" }.joined(),
                goals: [
                    Goal("share of the peak that succeeds", 100 * succeeded / peak, atLeast: 90, "%", applies: applies)
                ])
            return (report.failures.isEmpty ? .success : .failure, report.failures.isEmpty)
        }
    }

    private func fastestClients(_ plan: LoadPlan) throws -> (count: Int, rate: Double) {
        let settings = #"{"settings":{"history_bytes_max":\#(16 << 20)}}"#
        _ = try HTTPConnections(2, to: plan.endpoints).ask([
            HTTPConnection.request("PUT", "/v1/kv\(LoadKeys.parent)", body: ""),
            HTTPConnection.request("PUT", "/v1/cluster/settings", body: settings),
        ])
        var plan = plan
        var best = (count: 64, rate: 0.0)
        for count in [64, 256, 1024] {
            plan.clients = count
            let rate = try closedLoopRate(plan)
            if rate > best.rate { best = (count, rate) }
        }
        return best
    }

    private func closedLoopRate(_ plan: LoadPlan) throws -> Double {
        let rate = try Load.run(plan, threads: 1).operationsPerSecond
        note("\(plan.clients) closed-loop clients for \(plan.seconds) s: \(Int(rate))/s")
        return rate
    }

    /// Pins the members to the first processor that this process may use, and this process to the last.
    private func separateProcessors(_ cluster: TestCluster) throws {
        let own = ProcessEnvironment.processIdentifier
        let allowed = try Subprocess.run("taskset", ["-pc", "\(own)"]).split { !$0.isNumber }.dropFirst()
        guard let first = allowed.first, let last = allowed.last, first != last else {
            throw BenchFailure(description: "this benchmark needs at least two processors")
        }
        for member in cluster.processIdentifiers { try Subprocess.run("taskset", ["-apc", "\(first)", "\(member)"]) }
        try Subprocess.run("taskset", ["-apc", "\(last)", "\(own)"])
    }
}
