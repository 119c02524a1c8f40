import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad
import ConcordText

extension BenchDeclaration {
    /// The TTL is capped so that no connection reaches the server's 60 s idle timeout.
    static let expiryTTL = Flag(
        "ttl", .duration(in: .seconds(2) ... .seconds(50)), default: "25s",
        help: "TTL of each lease. Granting all of them must take less time.")
    static let expiringLeases = Flag(
        "leases", .integer(in: 1...100_000), default: "100000", help: "Number of leases that expire.")
    static let withNodes = Switch("with-nodes", help: "Give each lease an ephemeral node.")
    static let foregroundRate = Flag(
        "rate", .integer(in: 1...1_000_000), default: "2000", help: "Foreground writes offered per second.")

    static let leaseExpiry = CommandDeclaration(
        "lease-expiry", summary: "Lets many leases expire at once, and measures the effect on writes.",
        discussion: """
            Grants the leases on a temporary cluster and renews them all once, which gives them nearly the same \
            deadline. Measures the time from the first deadline until no lease is left. Open-loop writes run \
            throughout, and their p99 in that time is compared with that of the last third of the TTL. Exits with 1 if \
            a write fails or the leader changes.
            """,
        flags: [expiringLeases, expiryTTL, withNodes, foregroundRate],
        examples: [.init("lease-expiry --with-nodes", "100,000 leases with a node each")])
}

private struct LeaseExpiryOutput: Encodable {
    var leases: Int
    /// The time that the renewals took, which bounds the distance between the first and the last deadline.
    var spreadSeconds: Double
    var expirySeconds: Double
    var before: LatencySummary
    var during: LatencySummary
    var errors: Int
    var probes: ProbeOutput

    private enum CodingKeys: String, CodingKey {
        case leases, errors, probes
        case spreadSeconds = "deadline_spread_seconds"
        case expirySeconds = "expiry_seconds"
        case before = "writes_before"
        case during = "writes_during"
    }

    var text: String {
        """
        \(probes.text)
        \(leases) leases with deadlines within \(NumberFormat.text(spreadSeconds)) s had ended \
        \(NumberFormat.text(expirySeconds)) s after the first.
        writes before: \(before.text)
        writes meanwhile: \(during.text)
        \(errors) writes were refused or failed
        """
    }

    var goals: [Goal] {
        let applies = leases == 100_000
        return [
            Goal("all leases ended", expirySeconds, atMost: 5, "s", applies: applies),
            Goal("writes' p99 against before", during.p99Ratio(to: before), atMost: 3, "×", applies: applies),
        ]
    }
}

extension Bench {
    private static let expirySecondsMax: UInt64 = 300

    func leaseExpiry() async throws -> ExitCode {
        let probes = ProbeOutput(try Probes.measure(in: dataDirectory))
        return try await withCluster { cluster in
            let leader = try await cluster.waitForLeader()
            let term = try await cluster.status(of: leader).term
            let plan = LoadPlan(
                work: .put, clients: 64, seconds: 0, keys: 1000, endpoints: [cluster.members[leader].endpoint], seed: 1)
            try await LoadRunner.fill(cluster.members.map(\.url), keys: plan.keys, valueBytes: plan.valueBytes)
            let output = try expire(under: plan, probes: probes)
            guard try await cluster.status(of: leader).term == term else {
                throw BenchFailure(description: "the leader changed during the run, so the results are invalid")
            }
            report(output, text: output.text, goals: output.goals)
            return (output.errors == 0 ? .success : .failure, output.errors == 0)
        }
    }

    private func expire(under plan: LoadPlan, probes: ProbeOutput) throws -> LeaseExpiryOutput {
        let (count, rate) = (parsed[BenchDeclaration.expiringLeases], parsed[BenchDeclaration.foregroundRate])
        let (ttl, endpoint) = (parsed[BenchDeclaration.expiryTTL].wholeMilliseconds, plan.endpoints[0])
        let now = { Double(SystemClock.monotonicNanoseconds()) / 1e9 }
        let (granted, ttlSeconds) = (now(), Double(ttl) / 1000)
        let holder = try LeaseHolder(count, ttlMilliseconds: ttl, at: endpoint)
        guard now() - granted < 0.9 * ttlSeconds else {
            throw BenchFailure(description: "granting took too long; ask for fewer --leases or a longer --ttl")
        }
        if parsed[BenchDeclaration.withNodes] {
            try holder.renewAll()
            try LoadRunner.fillInTransactions(at: endpoint, keys: count) {
                LoadRequests.putStep(LoadKeys.path(plan.keys + $0), value: "", lease: holder.leases[$0])
            }
        }
        let generator = try OpenLoopGenerator(plan)
        let renewed = now()
        try holder.renewAll()
        let (spread, deadline) = (now() - renewed, renewed + ttlSeconds)
        _ = try generator.measure(rate: rate, seconds: deadline - ttlSeconds / 3 - now())
        let before = try generator.measure(rate: rate, seconds: deadline - now())
        let ended = try BackgroundJob { try Bench.waitUntilNoLease(at: endpoint) }
        let during = try generator.measure(rate: rate, seconds: Double(Bench.expirySecondsMax)) { ended.isFinished }
        return LeaseExpiryOutput(
            leases: count, spreadSeconds: spread, expirySeconds: Double(try ended.value()) / 1e9 - deadline,
            before: LatencySummary(before.latencyNanoseconds), during: LatencySummary(during.latencyNanoseconds),
            errors: before.refused + before.failed + during.refused + during.failed, probes: probes)
    }

    @discardableResult
    static func waitUntilNoLease(at endpoint: HostAndPort) throws -> UInt64 {
        let connection = try HTTPConnections(1, to: [endpoint])
        let list = HTTPConnection.request("GET", "/v1/leases?limit=1")
        return try Polling.wait(for: "the leases to end", seconds: expirySecondsMax) {
            String(decoding: try connection.ask([list])[0], as: UTF8.self).contains(#""leases":[]"#)
        }
    }
}
