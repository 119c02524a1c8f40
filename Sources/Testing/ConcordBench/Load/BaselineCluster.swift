import ConcordLinux
import ConcordLoad
import Foundation

/// A three-member etcd or ZooKeeper cluster, started by a script and benchmarked with its native client.
package final class BaselineCluster: Sendable {
    /// The results printed by a load driver.
    package struct DriverResult: Sendable, Equatable {
        package var operationsPerSecond: Double
        package var p50Milliseconds: Double
        package var p99Milliseconds: Double
        package var errors: Int
    }

    let name: String
    private let script: String
    private let programs: String
    private let directory: String

    /// Starts the members. The caller must call `stop`, including when a signal terminates this program.
    init(_ name: String, script: String, programs: String, directory: String) throws {
        self.name = name
        self.script = script
        self.programs = URL(fileURLWithPath: programs).path
        self.directory = "\(directory)/concord-bench-\(name)-\(ProcessEnvironment.processIdentifier)"
        guard FileManager.default.isExecutableFile(atPath: driver) else {
            throw BenchFailure(description: "\(driver) is missing; run: PEERS_BIN=\(programs) \(script) install")
        }
        try runScript(["start", name, self.directory])
    }

    func stop() {
        do {
            try runScript(["stop", name, directory])
        } catch {
            StandardDescriptor.error.writeAll([UInt8]("\(error)\n".utf8))
        }
        try? FileManager.default.removeItem(atPath: directory)
    }

    /// The leader's client address.
    func leader() throws -> String {
        let text = try runScript(["leader", name]).trimmingCharacters(in: .whitespacesAndNewlines)
        guard !text.isEmpty else { throw BenchFailure(description: "\(name) has no leader") }
        return text
    }

    var processIdentifiers: [Int32] {
        let text = (try? String(contentsOfFile: "\(directory)/pids", encoding: .utf8)) ?? ""
        return text.split(separator: "\n").compactMap { Int32($0) }
    }

    /// Runs the service's own load driver against its leader.
    /// - Returns: `nil` if the service does not support the workload.
    func measure(_ plan: LoadPlan, leader: String) throws -> DriverResult? {
        let numbers = ["\(Int(plan.seconds))", "\(plan.valueBytes)", "\(plan.keys)"]
        let spread = BaselineCluster.spread(plan.clients)
        let shared = ["\(spread.connections)", "\(spread.depth)"] + numbers + ["\(spread.extra)"]
        let arguments: [String]
        switch (name, plan.work) {
        case ("etcd", .put): arguments = [leader, "put", "\(plan.clients)"] + numbers
        case ("etcd", .get): arguments = [leader, "get", "\(plan.clients)"] + numbers
        case ("etcd", .localGet): arguments = [leader, "sget", "\(plan.clients)"] + numbers
        case ("etcd", .transaction): arguments = [leader, "txn", "\(plan.clients)"] + numbers
        case ("zk", .put): arguments = [leader, "set"] + shared
        case ("zk", .localGet): arguments = [leader, "get"] + shared
        case ("zk", .transaction): arguments = [leader, "multi"] + shared
        default: return nil
        }
        let text = try Subprocess.run(driver, arguments)
        // A driver built from older sources would silently run another load.
        let steps = plan.work == .transaction ? " steps=\(LoadRequests.transactionSteps) " : " "
        guard text.contains(" clients=\(plan.clients)\(steps)") else {
            throw BenchFailure(
                description: "\(driver) is out of date; run: PEERS_BIN=\(programs) \(script) install")
        }
        guard let figures = BaselineCluster.parse(text) else {
            throw BenchFailure(description: "the driver of \(name) printed: \(text)")
        }
        return figures
    }

    /// Spreads simulated clients over at most eight connections, because ZooKeeper's client is asynchronous.
    /// - Returns: the connections, the requests in flight on each, and how many connections carry one more.
    package static func spread(_ clients: Int) -> (connections: Int, depth: Int, extra: Int) {
        let connections = min(clients, 8)
        return (connections, clients / connections, clients % connections)
    }

    /// Parses a line such as `etcd put clients=1 ops/s=822 p50=1.13ms p99=2.70ms p999=4.00ms errors=0`.
    package static func parse(_ text: String) -> DriverResult? {
        var values: [Substring: Double] = [:]
        for word in text.split(whereSeparator: \.isWhitespace) {
            let halves = word.split(separator: "=", maxSplits: 1)
            guard halves.count == 2 else { continue }
            let number = Double(halves[1].hasSuffix("ms") ? halves[1].dropLast(2) : halves[1])
            values[halves[0]] = number.flatMap { $0.isFinite && $0 >= 0 ? $0 : nil }
        }
        guard let rate = values["ops/s"], let p50 = values["p50"], let p99 = values["p99"],
            let errors = values["errors"].flatMap({ Int(exactly: $0) })
        else { return nil }
        return DriverResult(
            operationsPerSecond: rate, p50Milliseconds: p50, p99Milliseconds: p99, errors: errors)
    }

    private var driver: String { "\(programs)/\(name)_bench" }

    @discardableResult
    private func runScript(_ arguments: [String]) throws -> String {
        try Subprocess.run("bash", [script] + arguments, environment: ["PEERS_BIN=\(programs)"])
    }
}
