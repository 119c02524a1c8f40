import ConcordLinux
import Foundation

/// Runs one scenario of `limits`, and reads the members' metrics after each of its phases.
final class LimitsRun {
    /// The figures of all members together, since their start.
    private struct Reading {
        var time = SystemClock.monotonicMilliseconds()
        var term = 0
        /// The longest turn in CPU time; `nil` if the servers do not report it.
        var longestMilliseconds: Double?
        /// The number of turns that took at most each number of milliseconds.
        var turns: [Double: Int] = [:]

        var longTurns: Int { turns[.infinity, default: 0] - turns[LimitsOutcome.turnMillisecondsMax, default: 0] }
    }

    let client: PatientClient
    private let scenario: LimitsScenario
    private let cluster: TestCluster
    private let member: Int
    private let percent: Int
    private var outcome: LimitsOutcome
    private var last = Reading()
    private var phaseName = "start"

    /// - Parameter member: the index of the member that gets all requests.
    init(_ scenario: LimitsScenario, on cluster: TestCluster, at member: Int, percent: Int) {
        self.scenario = scenario
        self.cluster = cluster
        self.member = member
        self.percent = percent
        client = PatientClient(endpoint: cluster.members[member].endpoint)
        outcome = LimitsOutcome(name: scenario.rawValue)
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
            record(try read())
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
            guard found == value else { throw TestCluster.Failure(description: "it is \(found)") }
            return true
        }
    }

    /// Opens a session at the port that the member has chosen and logged.
    func openSession() throws -> ZooKeeperSession {
        let log = try String(contentsOfFile: cluster.members[member].logPath, encoding: .utf8)
        let line = log.split(separator: "\n").first { $0.contains("zookeeper_listening") } ?? ""
        guard let port = Data(line.utf8).values(after: "127.0.0.1:").first.flatMap({ UInt16($0) }) else {
            throw TestCluster.Failure(description: "the member has not logged its ZooKeeper port")
        }
        return try ZooKeeperSession(HostAndPort(host: "127.0.0.1", port: port))
    }

    // MARK: Metrics

    private func read() throws -> Reading {
        var reading = Reading()
        for member in cluster.members {
            // A linearizable read waits until the member has applied the writes of the phase.
            _ = try PatientClient(endpoint: member.endpoint).revision()
            let page = try HTTPConnections(1, to: [member.endpoint]).ask([HTTPConnection.request("GET", "/metrics")])
            var samples: [Substring: Double] = [:]
            for line in String(decoding: page[0], as: UTF8.self).split(separator: "\n") {
                let words = line.split(separator: " ")
                if words.count == 2 { samples[words[0]] = Double(words[1]) }
            }
            let longest = samples["concord_loop_turn_cpu_max_seconds"]
            let bucket = "concord_loop_turn_\(longest == nil ? "duration" : "cpu")_seconds_bucket{le=\""
            for (series, count) in samples where series.hasPrefix(bucket) {
                guard let bound = Double(series.dropFirst(bucket.count).dropLast(2)) else { continue }
                reading.turns[(bound * 1e6).rounded() / 1000, default: 0] += Int(count)
            }
            guard let term = samples["concord_raft_term"], reading.turns[.infinity] != nil else {
                throw TestCluster.Failure(description: "\(member.name) does not report its term and its turns")
            }
            reading.term = max(reading.term, Int(term))
            reading.longestMilliseconds = longest.map { max($0 * 1000, reading.longestMilliseconds ?? 0) }
        }
        reading.time = SystemClock.monotonicMilliseconds()
        return reading
    }

    private func record(_ now: Reading) {
        let added = now.turns.map { (bound: $0.key, count: $0.value - last.turns[$0.key, default: 0]) }
        let total = added.map(\.count).max()
        let elapsed = Double(now.time - last.time)
        // The last bucket has no bound, but no turn outlasts its phase.
        let bound = added.filter { $0.count == total && $0.bound.isFinite }.map(\.bound).min() ?? elapsed
        let isRecord = now.longestMilliseconds != last.longestMilliseconds
        let longest = now.longestMilliseconds.map { isRecord ? $0 : min($0, bound) } ?? bound
        outcome.measuresCPU = now.longestMilliseconds != nil
        outcome.phases.append(
            LimitsOutcome.Phase(
                name: phaseName, seconds: elapsed / 1000, elections: now.term - last.term,
                longestTurnMilliseconds: longest, isUpperBound: !isRecord, longTurns: now.longTurns - last.longTurns))
        last = now
    }
}
