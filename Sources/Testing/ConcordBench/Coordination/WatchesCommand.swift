import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension Bench {
    private struct Output: Encodable {
        struct Run: Encodable {
            var depth: Int
            var deliveriesPerSecond: Double
            var changesPerSecond: Double
            var p50Milliseconds: Double
            var p99Milliseconds: Double
            var longestMilliseconds: Double
            /// CPU time per delivery, summed over all members.
            var serverMicroseconds: Double?
            var clientMicroseconds: Double

            private enum CodingKeys: String, CodingKey {
                case depth
                case deliveriesPerSecond = "deliveries_per_second"
                case changesPerSecond = "changes_per_second"
                case p50Milliseconds = "p50_ms"
                case p99Milliseconds = "p99_ms"
                case longestMilliseconds = "max_ms"
                case serverMicroseconds = "server_cpu_us_per_delivery"
                case clientMicroseconds = "client_cpu_us_per_delivery"
            }
        }

        var connections: Int
        var watchesPerConnection: Int
        var members: Int
        var valueBytes: Int
        var runs: [Run] = []
        var bytesPerConnection = 0.0
        /// Measurement noise: the change in server memory per connection during an extra round of plain reads.
        var noiseBytes = 0.0
        var bytesPerWatch = 0.0
        var probes: ProbeOutput

        private enum CodingKeys: String, CodingKey {
            case connections, members, runs, probes
            case watchesPerConnection = "watches_per_connection"
            case valueBytes = "value_bytes"
            case bytesPerConnection = "bytes_per_connection"
            case noiseBytes = "noise_bytes_per_connection"
            case bytesPerWatch = "bytes_per_watch"
        }
    }

    /// File descriptors needed in addition to the watchers' sockets.
    static let otherDescriptors = 100

    func watches() async throws -> ExitCode {
        let count = parsed[BenchDeclaration.connections]
        let limit = ProcessEnvironment.raiseDescriptorLimit()
        guard count + Bench.otherDescriptors <= limit else {
            throw BenchFailure(
                description: "\(count) connections do not fit within the limit of \(limit) open "
                    + "files; raise the limit (ulimit -Hn), or ask for fewer with --connections")
        }
        var output = Output(
            connections: count, watchesPerConnection: parsed[BenchDeclaration.perConnection],
            members: parsed[BenchDeclaration.membersCount],
            valueBytes: parsed[BenchDeclaration.watchValueBytes],
            probes: ProbeOutput(try Probes.measure(in: dataDirectory)))
        note(output.probes.text)
        return try await withCluster(members: output.members) { cluster in
            let load = try await beginWatches(cluster, &output)
            var line = ProgressLine()
            for depth in parsed[BenchDeclaration.depth] {
                line.show("\(depth) changes at once")
                output.runs.append(try run(load, depth: depth, cluster, output))
            }
            line.clear()
            show(output)
            return (.success, true)
        }
    }

    /// Opens the connections and then starts the watches, measuring the members' memory growth after each step.
    private func beginWatches(_ cluster: TestCluster, _ output: inout Output) async throws -> WatchLoad {
        let leader = try await cluster.waitForLeader()
        let paths = (0..<output.watchesPerConnection).map(LoadKeys.path)
        let client = try cluster.client()
        defer { client.shutdown() }
        for path in paths { try await client.put(path, "", createsParents: true) }
        let before = try cluster.totalResidentBytes()
        let connections = try HTTPConnections(output.connections, to: cluster.members.map(\.endpoint))
        let read = HTTPConnection.request("GET", "/v1/kv\(paths[0])")
        for _ in 0..<3 { try connections.askAll(read, inFlightMax: WatchLoad.setUpInFlightMax) }
        let connected = try cluster.totalResidentBytes()
        for _ in 0..<3 { try connections.askAll(read, inFlightMax: WatchLoad.setUpInFlightMax) }
        let readAgain = try cluster.totalResidentBytes()
        let load = try WatchLoad(
            connections, paths: paths, valueBytes: output.valueBytes, writer: cluster.members[leader].endpoint)
        try load.runOnce()
        let watched = try cluster.totalResidentBytes()
        let count = Double(output.connections)
        output.bytesPerConnection = Double(connected - before) / count
        output.noiseBytes = Double(readAgain - connected) / count
        output.bytesPerWatch = Double(watched - readAgain) / count / Double(paths.count)
        return load
    }

    private func run(_ load: WatchLoad, depth: Int, _ cluster: TestCluster, _ output: Output) throws -> Output.Run {
        let servers = cluster.processIdentifiers
        let serversBefore = servers.compactMap { ProcFS.microseconds(of: $0) }.reduce(0, +)
        let clientBefore = SystemClock.processTimeNanoseconds()
        let outcome = try load.run(seconds: Double(parsed[BenchDeclaration.watchSeconds]), depth: depth)
        let clientNanoseconds = SystemClock.processTimeNanoseconds() - clientBefore
        let serverMicroseconds = servers.compactMap { ProcFS.microseconds(of: $0) }.reduce(0, +) - serversBefore
        let latency = outcome.latencyNanoseconds
        let seconds = Double(outcome.nanoseconds) / 1e9
        let deliveries = Double(max(1, latency.count))
        return Output.Run(
            depth: depth, deliveriesPerSecond: Double(latency.count) / seconds,
            changesPerSecond: Double(outcome.changes) / seconds, p50Milliseconds: Double(latency.quantile(0.5)) / 1e6,
            p99Milliseconds: Double(latency.quantile(0.99)) / 1e6, longestMilliseconds: Double(latency.maximum) / 1e6,
            serverMicroseconds: Double(serverMicroseconds) / deliveries,
            clientMicroseconds: Double(clientNanoseconds) / 1000 / deliveries)
    }

    private func show(_ output: Output) {
        var table = TextTable([
            ("changes at once", .right), ("deliveries/s", .right), ("changes/s", .right), ("p50 ms", .right),
            ("p99 ms", .right), ("max ms", .right), ("server CPU µs/delivery", .right), ("client", .right),
        ])
        for run in output.runs {
            table.append([
                "\(run.depth)", NumberFormat.whole(run.deliveriesPerSecond), NumberFormat.text(run.changesPerSecond),
                NumberFormat.text(run.p50Milliseconds), NumberFormat.text(run.p99Milliseconds),
                NumberFormat.text(run.longestMilliseconds), run.serverMicroseconds.map { NumberFormat.text($0) } ?? "-",
                NumberFormat.text(run.clientMicroseconds),
            ])
        }
        let nodes = output.watchesPerConnection == 1 ? "one node" : "\(output.watchesPerConnection) nodes"
        let text = """
            \(table.markdown())
            \(output.connections) connections that watch \(nodes) at \(output.members) members; every change reached each of \
            them once and in order.
            Memory of the members: \(NumberFormat.whole(output.bytesPerConnection)) bytes a connection, \
            \(NumberFormat.whole(output.bytesPerWatch)) more a watch; further reads moved it by \
            \(NumberFormat.whole(output.noiseBytes)) bytes a connection.
            """
        let (best, isMany) = (output.runs.map(\.deliveriesPerSecond).max(), output.connections >= 10_000)
        let deliveries =
            output.watchesPerConnection == 1
            ? Goal("deliveries to 10,000 connections, best run", best, atLeast: 100_000, "per s", applies: isMany)
            : Goal("deliveries on shared streams, best run", best, atLeast: 1_000_000, "per s")
        let memory = [
            Goal("a watch", output.bytesPerWatch, atMost: 100, "bytes", applies: isMany),
            Goal("a connection", output.bytesPerConnection, atMost: 8000, "bytes", applies: isMany),
        ]
        report(output, text: text, goals: [deliveries] + memory)
    }
}
