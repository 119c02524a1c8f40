import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension BenchDeclaration {
    static let readingWatchers = Flag(
        "connections", .integer(in: 1...1000), default: "10", help: "Number of watchers that do read.")
    /// A member disconnects a client that has read nothing for ten seconds.
    static let stalledSeconds = Flag(
        "seconds", short: "s", .integer(in: 1...5), default: "3", help: "Duration of each run, in seconds.")

    static let stalledWatcher = CommandDeclaration(
        "stalled-watcher", summary: "Measures how a watcher that never reads affects the others.",
        discussion: """
            Watchers at the leader of a temporary cluster watch one node, which is written one change at a time. Runs \
            with and without a further watcher that never reads alternate, and the p99 from write to delivery is \
            compared. Large changes fill that watcher's socket before each run. Exits with 1 if they do not, or if \
            another watcher misses a change.
            """,
        flags: [readingWatchers, compareRounds, stalledSeconds, watchValueBytes],
        examples: [.init("stalled-watcher", "Ten watchers beside one that never reads")])
}

private struct StalledWatcherOutput: Encodable {
    var connections: Int
    /// One element per round.
    var without: [LatencySummary] = []
    var with: [LatencySummary] = []
    var probes: [ProbeOutput] = []

    var ratio: Double { Sample(zip(with, without).compactMap { $0.p99Ratio(to: $1) }).median }

    var text: String {
        var table = TextTable([("stalled watchers", .right), ("p50 ms", .right), ("p99 ms", .right)])
        for (count, rounds) in [without, with].enumerated() {
            let latencies = [rounds.map(\.p50), rounds.map(\.p99)].map { NumberFormat.text(Sample($0).median) }
            table.append(["\(count)"] + latencies)
        }
        return """
            \(table.markdown())
            From write to delivery at \(connections) other watchers; medians of \(with.count) alternating rounds.
            \(ProbeOutput.summary(probes))
            """
    }
}

extension Bench {
    /// More than Linux buffers by default for a connection that is never read, plus a member's own buffer.
    private static let stallingMebibytes = 8

    func stalledWatcher() async throws -> ExitCode {
        var output = StalledWatcherOutput(connections: parsed[BenchDeclaration.readingWatchers])
        try await withCluster { cluster in
            let leader = try await cluster.waitForLeader()
            try await LoadRunner.fill(cluster.members.map(\.url), keys: 1, valueBytes: 0)
            let endpoint = cluster.members[leader].endpoint
            let load = try WatchLoad(
                HTTPConnections(output.connections, to: [endpoint]), paths: [LoadKeys.path(0)],
                valueBytes: parsed[BenchDeclaration.watchValueBytes], writer: endpoint)
            for round in 0..<parsed[BenchDeclaration.compareRounds] {
                output.probes.append(ProbeOutput(try Probes.measure(in: dataDirectory)))
                for isStalled in round % 2 == 0 ? [false, true] : [true, false] {
                    let latency = try run(load, cluster, leader: leader, isStalled: isStalled)
                    if isStalled { output.with.append(latency) } else { output.without.append(latency) }
                }
            }
            return ((), true)
        }
        let goal = Goal("others' p99 against no stalled watcher", output.ratio, atMost: 1.1, "×")
        report(output, text: output.text, goals: [goal])
        return .success
    }

    private func run(_ load: WatchLoad, _ cluster: TestCluster, leader: Int, isStalled: Bool) throws -> LatencySummary {
        let endpoints = [cluster.members[leader].endpoint]
        let stalled = try HTTPConnections(isStalled ? 1 : 0, to: endpoints)
        defer { withExtendedLifetime(stalled) {} }
        let watch = HTTPConnection.request("GET", "/v1/watch?path=\(LoadKeys.parent)&scope=subtree")
        try stalled.beginWatches { _ in watch }
        // Both kinds of run make these writes, so that they differ only in the watcher.
        let writer = try HTTPConnections(1, to: endpoints)
        let large = HTTPConnection.request(
            "PUT", "/v1/kv\(LoadKeys.parent)/large", body: String(repeating: "x", count: 1 << 17))
        for _ in 0..<8 * Bench.stallingMebibytes { _ = try writer.ask([large]) }
        _ = try load.run(seconds: 0.25, depth: 1)
        let outcome = try load.run(seconds: Double(parsed[BenchDeclaration.stalledSeconds]), depth: 1)
        if isStalled, try cluster.metric(#"concord_buffered_bytes{buffer="responses"}"#, of: leader) == 0 {
            throw BenchFailure(description: "the leader held no output for the watcher that never reads")
        }
        return LatencySummary(outcome.latencyNanoseconds)
    }
}
