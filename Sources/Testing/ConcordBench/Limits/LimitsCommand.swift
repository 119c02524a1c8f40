import ConcordCommandLine
import ConcordLoad

extension BenchDeclaration {
    static let scenarios = Flag(
        "scenarios", .list(of: .choice(of: LimitsScenario.allCases.map(\.rawValue))),
        default: LimitsScenario.allCases.map(\.rawValue).joined(separator: ","), help: "The scenarios to run.")
    static let percent = Flag(
        "percent", .integer(in: 1...100), default: "100", help: "Size of each scenario, in percent of its limit.")

    static let limits = CommandDeclaration(
        "limits", summary: "Checks that no work within the stated limits holds the event loop.",
        discussion: """
            Runs each scenario on a temporary cluster of its own, at the member that leads at first. 'instances' changes \
            a service of 20,000 instances under 100 watchers with different filters. 'zookeeper-watches' sets a million \
            watches, and fires, restores and drops them. 'nodes' lists 500,000 nodes and deletes them in one command. \
            'leases' lets 10,000 leases with ten nodes each expire at once, and then one lease with 10,000 nodes.

            Reports the elections and the longest turn of any member in CPU time, for each phase including the set-up. \
            Exits with 1 after an election, a turn above 25 ms, or a wrong or missing answer.
            """,
        flags: [scenarios, percent],
        examples: [
            .init("limits", "All scenarios at full size"),
            .init("limits --scenarios nodes,leases --percent 10", "Two scenarios at a tenth of their size"),
        ])
}

enum LimitsScenario: String, CaseIterable {
    case instances
    case zooKeeperWatches = "zookeeper-watches"
    case nodes
    case leases
}

struct LimitsOutcome: Encodable {
    var name: String
    var measuresCPU = true
    var phases: [LoopReading.Phase] = []
    var notes: [String] = []
    /// The wrong answers, and the error that ended the scenario early.
    var failures: [String] = []

    private enum CodingKeys: String, CodingKey {
        case name, phases, notes, failures
        case measuresCPU = "cpu_time"
    }

    var text: String {
        var table = TextTable([
            (name, .left), ("seconds", .right), ("elections", .right), ("longest turn, ms", .right),
            ("turns above \(NumberFormat.whole(LoopReading.turnMillisecondsMax)) ms", .right),
        ])
        for phase in phases {
            let turn = (phase.isUpperBound ? "≤ " : "") + NumberFormat.text(phase.longestTurnMilliseconds)
            table.append([
                phase.name, NumberFormat.text(phase.seconds), "\(phase.elections)", turn, "\(phase.longTurns)",
            ])
        }
        let fallback = "This server does not report its turns in CPU time, so these are bounds on their elapsed time."
        let lines = (measuresCPU ? [] : [fallback]) + notes + failures.map { "FAILED: \($0)" }
        return table.markdown() + lines.map { "\($0)\n" }.joined()
    }

    var goals: [Goal] {
        [
            Goal("\(name): elections", Double(phases.map(\.elections).reduce(0, +)), atMost: 0, ""),
            Goal(
                "\(name): longest turn" + (measuresCPU ? "" : ", bound on elapsed time"),
                phases.map(\.longestTurnMilliseconds).max(), atMost: LoopReading.turnMillisecondsMax, "ms"),
        ]
    }
}

extension Bench {
    func limits() async throws -> ExitCode {
        // Long sessions spare the ZooKeeper clients a thread for pings.
        let flags = [
            "--zookeeper-listen", "127.0.0.1:0", "--zookeeper-session-max", "\(ZooKeeperSession.timeoutMilliseconds)ms",
        ]
        var outcomes: [LimitsOutcome] = []
        for scenario in parsed[BenchDeclaration.scenarios].compactMap(LimitsScenario.init) {
            let outcome = try await withCluster(flags: flags) { cluster in
                let leader = try await cluster.waitForLeader()
                let run = try LimitsRun(scenario, on: cluster, at: leader, percent: parsed[BenchDeclaration.percent])
                let outcome = run.perform()
                return (outcome, outcome.failures.isEmpty)
            }
            note(outcome.text)
            outcomes.append(outcome)
        }
        let goals = outcomes.flatMap(\.goals)
        let failed = outcomes.filter { !$0.failures.isEmpty }.map(\.name)
        let text = failed.isEmpty ? "All answers were right." : "FAILED: \(failed.joined(separator: ", "))"
        report(["scenarios": outcomes], text: text, goals: goals)
        return failed.isEmpty && goals.allSatisfy { $0.isMet == true } ? .success : .failure
    }
}
