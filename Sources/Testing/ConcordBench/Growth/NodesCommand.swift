import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension BenchDeclaration {
    static let nodesCount = Flag(
        "nodes", .integer(in: 1000...9_000_000), default: "1000000", help: "Number of nodes in the large cluster.")
    static let nodeValueBytes = Flag(
        "value-bytes", .size(in: 0...(32 << 10)), default: "256", help: "Size of each value.")
    static let growthClients = Flag(
        "clients", short: "c", .list(of: .integer(in: 1...1000)), default: "64",
        help: "Number of concurrent writers. Each value gets its own run.")

    static let nodes = CommandDeclaration(
        "nodes", summary: "Measures memory, write rate and restart time with many nodes.",
        discussion: """
            Fills a temporary cluster in transactions and compares its write rate with that of a cluster of 1,000 \
            nodes, in alternating rounds. Then kills all members, starts them again, and measures the time until each \
            answers a linearizable read. Exits with 1 if nodes are missing afterwards.

            Memory is the resident set (VmRSS) of the largest member. The cost of a node is taken from a third cluster, \
            which is filled with the history turned off. It includes any log entries that a member holds in memory.
            """,
        flags: [nodesCount, nodeValueBytes, growthClients, compareRounds, compareSeconds, threads],
        examples: [.init("nodes", "A million nodes of 256 bytes")])
}

private struct NodesOutput: Encodable {
    var nodes: Int
    var valueBytes: Int
    var fillSeconds = 0.0
    var idle = MemberMemory()
    var filled = MemberMemory()
    var overwritten = MemberMemory()
    var restarted = MemberMemory()
    var withoutHistory = MemberMemory()
    /// The memory per node beyond its key and value, without history.
    var bytesPerNode = 0.0
    /// The time from starting all members until each answered, in ascending order.
    var answerSeconds: [Double] = []
    var writes: ContestReport

    private enum CodingKeys: String, CodingKey {
        case nodes, idle, filled, overwritten, restarted, writes
        case valueBytes = "value_bytes"
        case fillSeconds = "fill_seconds"
        case withoutHistory = "filled_without_history"
        case bytesPerNode = "bytes_per_node"
        case answerSeconds = "answer_seconds"
    }

    var text: String {
        var table = TextTable([("largest member", .left), ("resident MB", .right), ("peak MB", .right)])
        for (stage, memory) in [
            ("idle", idle), ("filled", filled), ("after the writes", overwritten), ("started again", restarted),
            ("filled without history", withoutHistory),
        ] {
            table.append(
                [stage] + [memory.residentBytes, memory.peakBytes].map { NumberFormat.text(Double($0) / 1e6) })
        }
        return """
            \(table.markdown())
            \(nodes) nodes of \(valueBytes) bytes, filled in \(NumberFormat.text(fillSeconds)) s. After kill -9 of all \
            members, they answered a linearizable read in \(answerSeconds.map(NumberFormat.text).joined(separator: ", ")) s.

            \(writes.text(ratioTitle: "large is"))
            """
    }

    var goals: [Goal] {
        let applies = nodes == 1_000_000 && valueBytes == 256
        let peak = max(overwritten.peakBytes, restarted.peakBytes)
        return [
            Goal("memory when idle", Double(idle.residentBytes) / 1e6, atMost: 20, "MB"),
            Goal("memory when filled", Double(filled.residentBytes) / 1e6, atMost: 600, "MB", applies: applies),
            Goal("peak memory, with writes and restart", Double(peak) / 1e6, atMost: 600, "MB", applies: applies),
            Goal("a node beside key, value and history", bytesPerNode, atMost: 160, "bytes", applies: applies),
            Goal("first answer after a restart", answerSeconds.first, atMost: 5, "s", applies: applies),
            Goal("all members answer after a restart", answerSeconds.last, atMost: 5, "s", applies: applies),
        ] + writes.ratioGoals("against 1,000 nodes", atLeast: 0.9, applies: nodes == 1_000_000)
    }
}

extension Bench {
    private static let fewNodes = 1000

    func nodes() async throws -> ExitCode {
        let (count, valueBytes) = (parsed[BenchDeclaration.nodesCount], parsed[BenchDeclaration.nodeValueBytes])
        var output = NodesOutput(
            nodes: count, valueBytes: valueBytes,
            writes: ContestReport(
                parsed, works: ["put"], valueBytes: valueBytes, keys: count,
                services: ["\(count) nodes", "\(Bench.fewNodes) nodes"]))
        try await withCluster { large in
            output.idle = try large.largestMemory()
            output.fillSeconds = try await fillNodes(large, count: count)
            output.filled = try large.largestMemory()
            note("filled in \(NumberFormat.text(output.fillSeconds)) s")
            try await withCluster { small in
                try await fillNodes(small, count: Bench.fewNodes)
                try await alternate([large, small], into: &output.writes) { index, plan in
                    plan.work = .scatteredPut
                    plan.keys = index == 0 ? count : Bench.fewNodes
                }
                return ((), true)
            }
            output.overwritten = try large.largestMemory()
            output.answerSeconds = try restart(large)
            output.restarted = try large.largestMemory()
            try await expectNodes(count, in: large)
            return ((), true)
        }
        try await withCluster { cluster in
            let idle = try cluster.largestMemory().residentBytes
            try await fillNodes(cluster, count: count, settings: #","history_bytes_max":0"#)
            output.withoutHistory = try cluster.largestMemory()
            let payload = LoadKeys.path(count - 1).utf8.count + valueBytes
            output.bytesPerNode = Double(output.withoutHistory.residentBytes - idle) / Double(count) - Double(payload)
            return ((), true)
        }
        report(output, text: output.text, goals: output.goals)
        return .success
    }

    /// Creates the nodes, and waits until every member has applied them.
    /// - Parameter settings: further fields for the settings document, each after a comma.
    /// - Returns: the seconds that it took.
    @discardableResult
    private func fillNodes(_ cluster: TestCluster, count: Int, settings: String = "") async throws -> Double {
        let leader = cluster.members[try await cluster.waitForLeader()].endpoint
        let document = #"{"settings":{"state_bytes_max":\#(1 << 40)\#(settings)}}"#
        _ = try HTTPConnections(1, to: [leader]).ask([
            HTTPConnection.request("PUT", "/v1/cluster/settings", body: document)
        ])
        let value = String(repeating: "x", count: parsed[BenchDeclaration.nodeValueBytes])
        let start = SystemClock.monotonicNanoseconds()
        try LoadRunner.fillInTransactions(at: leader, keys: count) {
            LoadRequests.putStep(LoadKeys.path($0), value: value)
        }
        try await expectNodes(count, in: cluster)
        return Double(SystemClock.monotonicNanoseconds() - start) / 1e9
    }

    private func expectNodes(_ count: Int, in cluster: TestCluster) async throws {
        for (index, member) in cluster.members.enumerated() {
            try Bench.waitForAnswer(from: member)
            let found = try await cluster.status(of: index).nodesCount
            guard found > count else {
                throw BenchFailure(description: "\(member.name) has only \(found) of \(count) nodes")
            }
        }
    }

    /// Kills and starts all members.
    /// - Returns: the seconds until each member answered, in ascending order.
    private func restart(_ cluster: TestCluster) throws -> [Double] {
        cluster.killAll()
        let start = SystemClock.monotonicNanoseconds()
        try cluster.startAll()
        let jobs = try cluster.members.map { member in try BackgroundJob { try Bench.waitForAnswer(from: member) } }
        return try jobs.map { Double(try $0.value() - start) / 1e9 }.sorted()
    }

    /// Repeats a linearizable read until it succeeds. The client library is not used, because its backoff would add up
    /// to a second.
    @discardableResult
    private static func waitForAnswer(from member: TestCluster.Member) throws -> UInt64 {
        let read = HTTPConnection.request("GET", "/v1/kv\(LoadKeys.path(0))")
        return try Polling.wait(for: "an answer from \(member.name)", seconds: 900) {
            try HTTPConnections(1, to: [member.endpoint]).ask([read]).count == 1
        }
    }
}
