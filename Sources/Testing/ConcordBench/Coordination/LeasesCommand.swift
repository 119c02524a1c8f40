import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension Bench {
    private struct Output: Encodable {
        var leases: Int
        var ttlMilliseconds: Int64
        var batch: Int
        var grantSeconds = 0.0
        var seconds = 0.0
        var renewals = 0
        /// The number of log entries committed while the leases were being renewed.
        var entries: UInt64 = 0
        /// The leader's CPU usage, as a percentage of one core.
        var leaderPercent = 0.0
        /// The leader's CPU usage before any lease was granted.
        var idlePercent = 0.0
        var p50Milliseconds = 0.0
        var p99Milliseconds = 0.0
        var probes: ProbeOutput

        private enum CodingKeys: String, CodingKey {
            case leases, batch, seconds, renewals, probes
            case ttlMilliseconds = "ttl_ms"
            case grantSeconds = "grant_seconds"
            case entries = "log_entries"
            case leaderPercent = "leader_cpu_percent"
            case idlePercent = "idle_cpu_percent"
            case p50Milliseconds = "p50_ms"
            case p99Milliseconds = "p99_ms"
        }
    }

    func leases() async throws -> ExitCode {
        let ttl = parsed[BenchDeclaration.ttl].wholeMilliseconds
        var output = Output(
            leases: parsed[BenchDeclaration.leasesCount], ttlMilliseconds: ttl, batch: parsed[BenchDeclaration.batch],
            probes: ProbeOutput(try Probes.measure(in: dataDirectory)))
        note(output.probes.text)
        return try await withCluster { cluster in
            let leader = try await cluster.waitForLeader()
            output.idlePercent = try await processorShare(of: leader, cluster) {
                try await Task.sleep(for: .seconds(min(5, parsed[BenchDeclaration.leaseSeconds])))
            }
            let start = SystemClock.monotonicNanoseconds()
            var line = ProgressLine()
            let holder = try LeaseHolder(
                output.leases, ttlMilliseconds: ttl, at: cluster.members[leader].endpoint
            ) { count in line.show("\(count) of \(output.leases) leases") }
            output.grantSeconds = Double(SystemClock.monotonicNanoseconds() - start) / 1e9
            // Granting must leave time for the first renewals.
            guard output.grantSeconds < Double(ttl) / 1000 * 0.6 else {
                throw BenchFailure(
                    description: "granting took \(NumberFormat.text(output.grantSeconds)) s, too long for leases of "
                        + "\(ttl) ms; ask for fewer with --leases, or for a longer --ttl")
            }
            // The first renewal of a lease is logged.
            try holder.renewAll()
            let before = try await cluster.status(of: leader)
            output.leaderPercent = try await processorShare(of: leader, cluster) {
                try await renew(holder, &output) { line.show("\($0) renewals") }
            }
            line.clear()
            let after = try await cluster.status(of: leader)
            guard after.term == before.term else {
                throw BenchFailure(description: "the leader changed during the run, so the results are invalid")
            }
            output.entries = after.commitIndex - before.commitIndex
            show(output)
            return (output.entries == 0 ? .success : .failure, output.entries == 0)
        }
    }

    /// Renews the leases in evenly spaced batches, so that each lease is renewed three times per TTL.
    private func renew(_ holder: LeaseHolder, _ output: inout Output, progress: (Int) -> Void) async throws {
        let batches = (output.leases + output.batch - 1) / output.batch
        let ttl = UInt64(output.ttlMilliseconds) * 1_000_000
        let start = SystemClock.monotonicNanoseconds()
        let end = start + UInt64(parsed[BenchDeclaration.leaseSeconds]) * 1_000_000_000
        var latency = Histogram()
        var number: UInt64 = 0
        while true {
            let due = start + number * ttl / (3 * UInt64(batches))
            guard due < end else { break }
            let now = SystemClock.monotonicNanoseconds()
            if due > now { try await Task.sleep(for: .nanoseconds(due - now)) }
            let first = Int(number % UInt64(batches)) * output.batch
            let range = first..<min(first + output.batch, output.leases)
            let asked = SystemClock.monotonicNanoseconds()
            try holder.renew(range)
            latency.record(SystemClock.monotonicNanoseconds() - asked)
            output.renewals += range.count
            number += 1
            progress(output.renewals)
        }
        output.seconds = Double(SystemClock.monotonicNanoseconds() - start) / 1e9
        output.p50Milliseconds = Double(latency.quantile(0.5)) / 1e6
        output.p99Milliseconds = Double(latency.quantile(0.99)) / 1e6
    }

    /// - Returns: the member's CPU usage while `body` ran, as a percentage of one core.
    private func processorShare(
        of member: Int, _ cluster: TestCluster, during body: () async throws -> Void
    ) async throws -> Double {
        let process = try cluster.process(member).identifier
        let (before, start) = (ProcFS.microseconds(of: process), SystemClock.monotonicNanoseconds())
        try await body()
        let (after, end) = (ProcFS.microseconds(of: process), SystemClock.monotonicNanoseconds())
        guard let before, let after else {
            throw BenchFailure(description: "\(cluster.members[member].name) has exited")
        }
        return Double(after - before) * 1000 / Double(end - start) * 100
    }

    private func show(_ output: Output) {
        let text =
            "\(output.leases) leases of \(output.ttlMilliseconds) ms, granted in \(NumberFormat.text(output.grantSeconds)) s: "
            + "\(output.renewals) renewals in \(NumberFormat.text(output.seconds)) s, \(output.batch) a request, made "
            + "\(output.entries) entries in the log and took \(NumberFormat.text(output.leaderPercent)) % of a processor of "
            + "the leader, which used \(NumberFormat.text(output.idlePercent)) % without leases; a request took "
            + "\(NumberFormat.text(output.p50Milliseconds)) ms (median), "
            + "\(NumberFormat.text(output.p99Milliseconds)) ms (p99)"
        let goals = [
            Goal("log entries", Double(output.entries), atMost: 0, ""),
            Goal("leader's CPU use", output.leaderPercent, atMost: 2, "%", applies: output.leases == 100_000),
        ]
        report(output, text: text, goals: goals)
    }
}
