import ConcordCommandLine
import ConcordFleet
import ConcordScenarios
import ConcordSimulator
import Foundation

/// Runs `--seed N`: a single simulation, optionally with a trace and a history file.
struct OneSeed {
    private let parsed: ParsedArguments
    private let seed: UInt64

    init(_ parsed: ParsedArguments, seed: UInt64) {
        self.parsed = parsed
        self.seed = seed
    }

    /// The report moves to standard error if the history takes standard output.
    private var report: StandardStream { parsed[SimulatorFlags.history] == "-" ? .error : .output }

    func run() -> ExitCode {
        let trace = parsed[SimulatorFlags.trace] ? { report.write($0 + "\n") } : nil as ((String) -> Void)?
        if let result = SeedResult.runWithoutPlan(seed: seed, trace: trace) {
            report.write("seed \(seed): \(result.operationsCount) steps\n")
            return verdict(result.problems)
        }
        guard let reduction else { return refuse("--faults takes comma-separated numbers, or none") }
        let whole = SimulationPlan(seed: seed)
        if let unknownFault = reduction.faults?.first(where: { !(1...max(1, whole.faults.count)).contains($0) }) {
            return refuse("seed \(seed) has faults 1 to \(whole.faults.count), and no fault \(unknownFault)")
        }
        let plan = whole.reduced(by: reduction)
        let simulation = ClusterSimulation(plan: plan)
        if trace != nil { printDetails(plan) }
        simulation.trace = trace
        simulation.run()
        if parsed[SimulatorFlags.trace] {
            for line in simulation.committedLog { report.write("log \(line)\n") }
        }
        if let path = parsed[SimulatorFlags.history], !write(simulation, to: path) { return .failure }
        report.write(
            "seed \(seed): \(simulation.eventsCount) events in \(simulation.now / 1000) virtual ms, "
                + "\(simulation.operationsCount) operations, hash \(String(simulation.eventHash, radix: 16))\n")
        return verdict(simulation.problems)
    }

    private func verdict(_ problems: [String]) -> ExitCode {
        for problem in problems { report.write("FAILED \(problem)\n") }
        return problems.isEmpty ? .success : .failure
    }

    private var reduction: PlanReduction? {
        var reduction = PlanReduction()
        if let text = parsed[SimulatorFlags.faults] {
            let numbers = text == "none" ? [] : text.split(separator: ",").map { Int($0) }
            guard numbers.allSatisfy({ $0 != nil }) else { return nil }
            reduction.faults = numbers.compactMap(\.self)
        }
        reduction.without = Set((parsed[SimulatorFlags.without] ?? []).compactMap(FaultClass.init))
        reduction.clients = parsed[SimulatorFlags.clients]
        reduction.faultyMilliseconds = parsed[SimulatorFlags.faulty].map { UInt64(max(0, $0 / .milliseconds(1))) }
        return reduction
    }

    private func printDetails(_ plan: SimulationPlan) {
        let classes = plan.classes.sorted().map(\.rawValue).joined(separator: ", ")
        report.write(
            "\(plan.members) members, \(plan.clients) clients, faults for \(plan.faultyMicroseconds / 1000) ms: "
                + "\(classes.isEmpty ? "none" : classes)\n")
        if let world = plan.worldText { report.write(world + "\n") }
        for (number, fault) in plan.faults.enumerated() {
            report.write("fault \(number + 1): \(fault.faultClass) at \(fault.time) µs\n")
        }
    }

    private func write(_ simulation: ClusterSimulation, to path: String) -> Bool {
        if path == "-" {
            StandardStream.output.write(simulation.historyLines)
            return true
        }
        do {
            try Data(simulation.historyLines.utf8).write(to: URL(fileURLWithPath: path))
            return true
        } catch {
            StandardStream.error.write("concord-sim: cannot write \(path): \(error)\n")
            return false
        }
    }
}

extension SeedResult {
    /// Runs a scenario, a fleet, days, takeovers or years.
    /// - Returns: `nil` for a seed that has a `SimulationPlan`.
    static func runWithoutPlan(seed: UInt64, trace: ((String) -> Void)? = nil) -> SeedResult? {
        let stepsCount: Int
        let problem: String?
        switch SeedKind(of: seed) {
        case .fleet:
            let result = Fleet.run(seed: seed, trace: trace)
            stepsCount = result.changes.count
            problem = result.problem ?? MachineLife.run(seed: seed, trace: trace) ?? ProbedHosts.run(seed: seed)
        case .days:
            let result = Days.run(seed: seed, trace: trace)
            stepsCount = result.judged.count
            problem = result.problem
        case .takeovers:
            let result = Takeovers.run(seed: seed, trace: trace)
            stepsCount = result.reached.count
            problem = result.problem
        case .years:
            let result = Years.run(seed: seed, trace: trace)
            stepsCount = result.events.count
            problem = result.problem
        default: return runScenario(seed: seed, trace: trace)
        }
        return SeedResult(scenario: seed, stepsCount: stepsCount, problems: problem.map { [$0] } ?? [])
    }
}
