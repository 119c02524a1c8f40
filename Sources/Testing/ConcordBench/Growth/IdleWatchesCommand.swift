import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension BenchDeclaration {
    static let idleWatchesCount = Flag(
        "watches", .integer(in: 1...100_000_000), default: "1000000", help: "Number of idle watches.")

    static let idleWatches = CommandDeclaration(
        "idle-watches", summary: "Compares the write rate with and without many idle watches.",
        discussion: """
            Runs two temporary clusters in alternating rounds. One has watches on nodes that are never written, each \
            on its own path, 100 to a connection and spread across the members. A member allows 8,000 such \
            connections. If that or the limit of open files allows fewer watches than --watches, the output says so.
            """,
        flags: [idleWatchesCount, growthClients, compareRounds, compareSeconds, valueBytes, keys, threads],
        examples: [.init("idle-watches", "A million idle watches against none")])
}

private struct IdleWatchesOutput: Encodable {
    var requested: Int
    var watches: Int
    var connections: Int
    var bytesPerConnection = 0.0
    var bytesPerWatch = 0.0
    var writes: ContestReport

    private enum CodingKeys: String, CodingKey {
        case watches, connections, writes
        case requested = "requested_watches"
        case bytesPerConnection = "bytes_per_connection"
        case bytesPerWatch = "bytes_per_watch"
    }

    var text: String {
        let cut =
            ", not \(requested): a member allows \(WatchLoad.streamsPerMemberMax) streams, and each needs an open file"
        return """
            \(writes.text(ratioTitle: "watched is"))
            \(watches) idle watches on \(connections) connections to three members\(watches < requested ? cut : "").
            """
    }

    var goals: [Goal] {
        let applies = watches == 1_000_000
        return writes.ratioGoals("against no watches", atLeast: 0.9, applies: applies) + [
            Goal("a watch on a path of its own", bytesPerWatch, atMost: 100, "bytes", applies: applies),
            Goal("a connection", bytesPerConnection, atMost: 8000, "bytes", applies: applies),
        ]
    }
}

extension Bench {
    func idleWatches() async throws -> ExitCode {
        let requested = parsed[BenchDeclaration.idleWatchesCount]
        let writers = parsed[BenchDeclaration.growthClients].max() ?? 0
        let descriptors = ProcessEnvironment.raiseDescriptorLimit() - Bench.otherDescriptors - writers
        let streamsMax = max(1, min(3 * WatchLoad.streamsPerMemberMax, descriptors))
        let count = min(requested, streamsMax * WatchLoad.watchesPerStreamMax)
        var output = IdleWatchesOutput(
            requested: requested, watches: count, connections: (count - 1) / WatchLoad.watchesPerStreamMax + 1,
            writes: ContestReport(
                parsed, works: ["put"], valueBytes: parsed[BenchDeclaration.valueBytes],
                keys: parsed[BenchDeclaration.keys], services: ["\(count) watches", "no watches"]))
        try await withCluster { watched in
            try await withCluster { plain in
                for cluster in [watched, plain] { try await fill(cluster) }
                let connections = try openIdleWatches(watched, &output)
                defer { withExtendedLifetime(connections) {} }
                try await alternate([watched, plain], into: &output.writes)
                let open = try watched.members.indices.map { try watched.metric("concord_watches", of: $0) }
                guard open.reduce(0, +) == output.connections else {
                    throw BenchFailure(description: "some watches ended during the run")
                }
                return ((), true)
            }
            return ((), true)
        }
        report(output, text: output.text, goals: output.goals)
        return .success
    }

    /// The streams are not read afterwards. Their only messages are progress reports, which fit in the socket buffers.
    private func openIdleWatches(_ cluster: TestCluster, _ output: inout IdleWatchesOutput) throws -> HTTPConnections {
        let before = try cluster.totalResidentBytes()
        let connections = try HTTPConnections(output.connections, to: cluster.members.map(\.endpoint))
        let read = HTTPConnection.request("GET", "/v1/kv\(LoadKeys.path(0))")
        try connections.askAll(read, inFlightMax: WatchLoad.setUpInFlightMax)
        let connected = try cluster.totalResidentBytes()
        let (count, width) = (output.watches, WatchLoad.watchesPerStreamMax)
        try connections.beginWatches { index in
            WatchLoad.request((index * width..<min(count, (index + 1) * width)).map { "/idle/\($0)" })
        }
        output.bytesPerConnection = Double(connected - before) / Double(output.connections)
        output.bytesPerWatch = Double(try cluster.totalResidentBytes() - connected) / Double(count)
        return connections
    }
}
