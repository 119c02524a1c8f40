import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad
import ConcordText
import Foundation

/// The results of one run.
struct LoadRow: Encodable {
    var clients: Int
    var operationsPerSecond: Double
    var p50Milliseconds: Double
    var p99Milliseconds: Double
    var p999Milliseconds: Double
    var longestMilliseconds: Double
    var operations: UInt64
    var errors: UInt64
    /// CPU time per operation, summed over all servers.
    var serverMicroseconds: Double?
    var clientMicroseconds: Double

    private enum CodingKeys: String, CodingKey {
        case clients, operations, errors
        case operationsPerSecond = "ops_per_second"
        case p50Milliseconds = "p50_ms"
        case p99Milliseconds = "p99_ms"
        case p999Milliseconds = "p99_9_ms"
        case longestMilliseconds = "max_ms"
        case serverMicroseconds = "server_cpu_us_per_op"
        case clientMicroseconds = "client_cpu_us_per_op"
    }

    init(_ outcome: LoadOutcome, of plan: LoadPlan, serverMicroseconds: Int?, clientNanoseconds: UInt64) {
        let latency = outcome.latencyNanoseconds
        let milliseconds = { (share: Double) in Double(latency.quantile(share)) / 1e6 }
        let steps = UInt64(plan.work == .transaction ? LoadRequests.transactionSteps : 1)
        let count = Double(max(1, latency.count * steps))
        clients = plan.clients
        operationsPerSecond = outcome.operationsPerSecond * Double(steps)
        p50Milliseconds = milliseconds(0.5)
        p99Milliseconds = milliseconds(0.99)
        p999Milliseconds = milliseconds(0.999)
        longestMilliseconds = Double(latency.maximum) / 1e6
        operations = latency.count * steps
        errors = outcome.errors
        self.serverMicroseconds = serverMicroseconds.map { Double($0) / count }
        clientMicroseconds = Double(clientNanoseconds) / 1000 / count
    }
}

struct ProbeOutput: Encodable {
    var synchroniseMicroseconds: Double
    var synchroniseMicrosecondsP99: Double
    var roundTripMicroseconds: Double
    var processors: Int

    private enum CodingKeys: String, CodingKey {
        case processors
        case synchroniseMicroseconds = "fdatasync_us"
        case synchroniseMicrosecondsP99 = "fdatasync_p99_us"
        case roundTripMicroseconds = "loopback_round_trip_us"
    }

    init(_ probes: Probes) {
        synchroniseMicroseconds = probes.synchroniseMicroseconds
        synchroniseMicrosecondsP99 = probes.synchroniseMicrosecondsP99
        roundTripMicroseconds = probes.roundTripMicroseconds
        processors = ProcessInfo.processInfo.activeProcessorCount
    }

    /// The least that a write can take: a client's round trip, a peer's round trip and an fdatasync.
    var writeMilliseconds: Double { (2 * roundTripMicroseconds + synchroniseMicroseconds) / 1000 }

    var text: String {
        "probes: fdatasync \(NumberFormat.whole(synchroniseMicroseconds)) µs "
            + "(p99 \(NumberFormat.whole(synchroniseMicrosecondsP99))), loopback round trip "
            + "\(NumberFormat.whole(roundTripMicroseconds)) µs, \(processors) processors"
    }

    /// Summarises the probes of several rounds in one line.
    static func summary(_ probes: [ProbeOutput]) -> String {
        func range(_ values: [Double]) -> String {
            let sample = Sample(values)
            return "\(NumberFormat.whole(sample.median)) µs (\(NumberFormat.whole(sample.minimum)) – "
                + "\(NumberFormat.whole(sample.maximum)))"
        }
        return "Probes: fdatasync \(range(probes.map(\.synchroniseMicroseconds))), loopback round trip "
            + "\(range(probes.map(\.roundTripMicroseconds))), \(probes.first?.processors ?? 0) processors."
    }
}

extension Bench {
    private struct Output: Encodable {
        var work: String
        var valueBytes: Int
        var keys: Int
        var target: String
        var runs: [LoadRow]
        var probes: ProbeOutput

        private enum CodingKeys: String, CodingKey {
            case work, keys, target, runs, probes
            case valueBytes = "value_bytes"
        }
    }

    func load(_ work: LoadPlan.Work) async throws -> ExitCode {
        if work == .transaction { try checkTransactionSize() }
        if let endpoints = parsed[BenchDeclaration.endpoints] {
            return try await load(work, endpoints.map(\.description), processes: nil)
        }
        return try await withCluster { cluster in
            let urls = cluster.members.map(\.url)
            let code = try await load(work, urls, processes: cluster.processIdentifiers)
            return (code, code == .success)
        }
    }

    private func load(_ work: LoadPlan.Work, _ urls: [String], processes: [Int32]?) async throws -> ExitCode {
        let credentials = processes == nil ? try LoadCredentials(parsed) : LoadCredentials()
        let endpoints = try await targets(urls, options: credentials.options)
        let servers = processes ?? self.servers(at: urls)
        try await LoadRunner.fill(
            urls, keys: parsed[BenchDeclaration.keys], valueBytes: parsed[BenchDeclaration.valueBytes],
            options: credentials.options)
        let probes = ProbeOutput(try Probes.measure(in: dataDirectory))
        note(probes.text)
        var rows: [LoadRow] = []
        for clients in parsed[BenchDeclaration.clients] {
            var plan = LoadPlan(
                work: work, clients: clients, seconds: Double(parsed[BenchDeclaration.seconds]),
                valueBytes: parsed[BenchDeclaration.valueBytes], keys: parsed[BenchDeclaration.keys],
                endpoints: endpoints, seed: UInt64(clients))
            plan.use(credentials)
            rows.append(try LoadRunner.measure(plan, threads: parsed[BenchDeclaration.threads], servers: servers))
        }
        let output = Output(
            work: "\(work)", valueBytes: parsed[BenchDeclaration.valueBytes], keys: parsed[BenchDeclaration.keys],
            target: parsed[BenchDeclaration.target], runs: rows, probes: probes)
        let goals = rows.flatMap { row in
            Goal.of(
                work, clients: row.clients, rates: [row.operationsPerSecond], p50: [row.p50Milliseconds],
                p99: [row.p99Milliseconds], probes: [probes])
        }
        report(output, text: LoadRunner.table(rows).text(), goals: goals)
        return rows.allSatisfy { $0.operations > 0 } ? .success : .failure
    }

    /// The writes of a transaction need distinct keys, and together they must fit in a request of 4 MiB.
    func checkTransactionSize() throws {
        guard parsed[BenchDeclaration.keys] >= LoadRequests.transactionSteps,
            parsed[BenchDeclaration.valueBytes] <= 32 << 10
        else {
            throw BenchFailure(description: "transactions need at least 100 keys, and values of at most 32KiB")
        }
    }

    private func targets(_ urls: [String], options: ConcordClient.Options) async throws -> [HostAndPort] {
        var wanted = urls
        if parsed[BenchDeclaration.target] == "leader" {
            let client = try ConcordClient(endpoints: urls, options: options)
            defer { client.shutdown() }
            wanted = try await client.cluster().members.filter(\.isLeader).compactMap(\.clientURL)
        }
        let endpoints = wanted.compactMap { ConcordEndpoint($0) }.map { HostAndPort(host: $0.host, port: $0.port) }
        guard !endpoints.isEmpty else { throw BenchFailure(description: "the leader's address is not known") }
        return endpoints
    }

    private func servers(at urls: [String]) -> [Int32] {
        if let given = parsed[BenchDeclaration.serverProcesses] { return given.map { Int32($0) } }
        return urls.compactMap { ConcordEndpoint($0) }.compactMap { ProcFS.listening(on: $0.port) }
    }
}

enum LoadRunner {
    /// Creates the nodes that the workload accesses.
    static func fill(_ urls: [String], keys: Int, valueBytes: Int, options: ConcordClient.Options = .init())
        async throws
    {
        let client = try ConcordClient(endpoints: urls, options: options)
        defer { client.shutdown() }
        let value = ConcordValue([UInt8](repeating: UInt8(ascii: "x"), count: valueBytes))
        try await client.put(LoadKeys.path(0), value, createsParents: true)
        let tasks = 32
        try await withThrowingTaskGroup(of: Void.self) { group in
            for task in 0..<tasks {
                group.addTask {
                    for key in stride(from: task, to: keys, by: tasks) {
                        try await client.put(LoadKeys.path(key), value)
                    }
                }
            }
            try await group.waitForAll()
        }
    }

    /// Creates many nodes quickly, in a cluster without access control.
    /// - Parameter step: returns the step of a transaction that writes a key.
    static func fillInTransactions(at endpoint: HostAndPort, keys: Int, step: (Int) -> String) throws {
        let (steps, width) = (LoadRequests.transactionSteps, 16)
        var connections = try HTTPConnections(width, to: [endpoint])
        _ = try connections.ask([HTTPConnection.request("PUT", "/v1/kv\(LoadKeys.parent)", body: "")])
        var line = ProgressLine()
        defer { line.clear() }
        for first in stride(from: 0, to: keys, by: steps * width) {
            line.show("\(first) of \(keys) nodes")
            let requests = stride(from: first, to: min(keys, first + steps * width), by: steps).map { start in
                LoadRequests.transaction((start..<min(keys, start + steps)).map(step))
            }
            // An election can fail a batch, and so can a new cluster that has not raised its feature level yet.
            try Polling.wait(for: "nodes to be written", seconds: 30) {
                do {
                    return try connections.ask(requests).count == requests.count
                } catch {
                    connections = try HTTPConnections(width, to: [endpoint])
                    throw error
                }
            }
        }
    }

    /// Runs a plan, by default after a short warm-up, and measures throughput, latency and CPU time.
    static func measure(_ plan: LoadPlan, threads: Int, servers: [Int32], warmsUp: Bool = true) throws -> LoadRow {
        if warmsUp {
            var warmUp = plan
            warmUp.seconds = min(0.5, plan.seconds / 4)
            _ = try Load.run(warmUp, threads: threads)
        }
        let serversBefore = servers.compactMap { ProcFS.microseconds(of: $0) }
        let clientBefore = SystemClock.processTimeNanoseconds()
        let outcome = try Load.run(plan, threads: threads)
        let clientNanoseconds = SystemClock.processTimeNanoseconds() - clientBefore
        let serversAfter = servers.compactMap { ProcFS.microseconds(of: $0) }
        let isWhole = !servers.isEmpty && serversBefore.count == servers.count && serversAfter.count == servers.count
        let serverMicroseconds = isWhole ? serversAfter.reduce(0, +) - serversBefore.reduce(0, +) : nil
        return LoadRow(
            outcome, of: plan, serverMicroseconds: serverMicroseconds,
            clientNanoseconds: clientNanoseconds)
    }

    static func table(_ rows: [LoadRow]) -> TextTable {
        var table = TextTable([
            ("CLIENTS", .right), ("OPS/S", .right), ("P50 ms", .right), ("P99 ms", .right), ("P99.9 ms", .right),
            ("MAX ms", .right), ("ERRORS", .right), ("SERVERS µs/op", .right), ("CLIENT µs/op", .right),
        ])
        for row in rows {
            table.append([
                "\(row.clients)", NumberFormat.whole(row.operationsPerSecond), NumberFormat.text(row.p50Milliseconds),
                NumberFormat.text(row.p99Milliseconds), NumberFormat.text(row.p999Milliseconds),
                NumberFormat.text(row.longestMilliseconds), "\(row.errors)",
                row.serverMicroseconds.map { NumberFormat.text($0) } ?? "-", NumberFormat.text(row.clientMicroseconds),
            ])
        }
        return table
    }
}

/// Formats numbers for reports. NaN, infinite and huge values fall back to their default description.
package enum NumberFormat {
    /// Formats `value` with two decimal places.
    package static func text(_ value: Double) -> String {
        guard let hundredths = Int(exactly: (abs(value) * 100).rounded()) else { return "\(value)" }
        let rest = String(hundredths % 100)
        let sign = value < 0 && hundredths > 0 ? "-" : ""
        return "\(sign)\(hundredths / 100).\(rest.count == 1 ? "0" : "")\(rest)"
    }

    /// Formats `value` truncated to an integer.
    package static func whole(_ value: Double) -> String {
        Int(exactly: value.rounded(.towardZero)).map { "\($0)" } ?? "\(value)"
    }
}

enum BenchJSON {
    static func text(of document: some Encodable) -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .prettyPrinted]
        guard let data = try? encoder.encode(document) else {
            preconditionFailure("a result cannot be written as JSON")
        }
        return String(decoding: data, as: UTF8.self)
    }
}
