import ConcordLinux
import ConcordLoad
import ConcordText
import Foundation

/// Runs one scenario of `limits`, and reads the members' metrics after each of its phases.
final class LimitsRun {
    let client: PatientClient
    private let scenario: LimitsScenario
    private let cluster: TestCluster
    private let member: Int
    private let percent: Int
    private var outcome: LimitsOutcome
    private var last: LoopReading
    private var phaseStart = SystemClock.monotonicMilliseconds()
    private var phaseName = "start"

    /// - Parameter member: the index of the member that gets all requests.
    init(_ scenario: LimitsScenario, on cluster: TestCluster, at member: Int, percent: Int) throws {
        self.scenario = scenario
        self.cluster = cluster
        self.member = member
        self.percent = percent
        client = PatientClient(endpoint: cluster.members[member].endpoint)
        outcome = LimitsOutcome(name: scenario.rawValue)
        last = try LoopReading(pages: [])
    }

    func perform() -> LimitsOutcome {
        do {
            // The first election is not counted, but the first turns are: a member's record includes them.
            last.term = try read().term
            try phase("start") { try client.set("nodes_changed_max", to: 1_000_000) }
            switch scenario {
            case .instances: try instances()
            case .zooKeeperWatches: try zooKeeperWatches()
            case .nodes: try nodes()
            case .leases: try leases()
            }
        } catch {
            outcome.failures.append("\(phaseName): \(error)")
        }
        return outcome
    }

    // MARK: For the scenarios

    func scaled(_ count: Int) -> Int { count * percent / 100 }

    /// Runs `body` and records what it has cost the members, even if it fails.
    func phase<Value>(_ name: String, _ body: () throws -> Value) throws -> Value {
        phaseName = name
        let result = Result { try body() }
        do {
            try record()
        } catch {
            _ = try result.get()
            throw error
        }
        return try result.get()
    }

    /// Records a wrong answer. The scenario continues.
    func check(_ holds: Bool, _ failure: @autoclosure () -> String) {
        if !holds { outcome.failures.append("\(phaseName): \(failure())") }
    }

    /// Checks that `found` has each of the distinct `expected` strings once, and no other.
    func check(_ what: String, _ found: [String], are expected: [String]) {
        check(
            found.count == expected.count && Set(found) == Set(expected),
            "the \(found.count) \(what) differ from the \(expected.count) expected")
    }

    func note(_ text: String) { outcome.notes.append("\(phaseName): \(text)") }

    /// Waits until a metric of the member that gets the requests has a value.
    func wait(for series: String, toBe value: Int) throws {
        try Polling.wait(for: "\(series) to be \(value)", seconds: PatientClient.seconds) {
            let found = try cluster.metric(series, of: member)
            guard found == value else { throw BenchFailure(description: "it is \(found)") }
            return true
        }
    }

    /// Opens a session at the port that the member has chosen and logged.
    func openSession() throws -> ZooKeeperSession {
        let log = try String(contentsOfFile: cluster.members[member].logPath, encoding: .utf8)
        let line = log.split(separator: "\n").first { $0.contains("zookeeper_listening") } ?? ""
        guard let port = [UInt8](line.utf8).values(after: "127.0.0.1:").first.flatMap({ UInt16($0) }) else {
            throw BenchFailure(description: "the member has not logged its ZooKeeper port")
        }
        return try ZooKeeperSession(HostAndPort(host: "127.0.0.1", port: port))
    }

    // MARK: Metrics

    private func read() throws -> LoopReading {
        let pages = try cluster.members.map { member in
            // A linearizable read waits until the member has applied the writes of the phase.
            _ = try PatientClient(endpoint: member.endpoint).revision()
            return try HTTPConnections(1, to: [member.endpoint]).ask([HTTPConnection.request("GET", "/metrics")])[0]
        }
        return try LoopReading(pages: pages.map { String(decoding: $0, as: UTF8.self) })
    }

    private func record() throws {
        let reading = try read()
        let now = SystemClock.monotonicMilliseconds()
        outcome.phases.append(reading.phase(phaseName, since: last, seconds: Double(now - phaseStart) / 1000))
        outcome.measuresCPU = reading.longestMilliseconds != nil
        last = reading
        phaseStart = now
    }
}
