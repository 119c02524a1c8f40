import ConcordBytes
import ConcordChecker
import ConcordSimulator
import Testing

@Suite(.optimized) struct ClientWorkloadTests {
    @Test func `a batch reports responses that are missing from all its runs, and impossible ones`() {
        var result = SeedResult.run(SimulationPlan(seed: 20_001))
        #expect(result.responses.gaps.count < ResponseCoverage().gaps.count)
        var summary = SwarmSummary()
        func gaps(adding responses: ResponseCoverage) -> [String] {
            result.responses = responses
            summary.add(result)
            return Array(summary.gaps.dropFirst(summary.coverage.gaps.count))
        }
        let absent: [ResponseCoverage.Answer] = [.impossible, .notEmpty, .valuesOmitted]
        let missing = gaps(adding: ResponseCoverage { $0 == .repeatKey ? $1 != .impossible : !absent.contains($1) })
        #expect(missing == ["never: delete answered with notEmpty", "never: a write answered with valuesOmitted"])
        let impossible = gaps(adding: ResponseCoverage { kind, _ in kind == .delete })
        #expect(impossible == ["delete got a response that it must never get"])
    }

    /// The checker accepts only the field names in docs/reference/histories.md.
    @Test func `the history uses only the documented field names`() {
        let arguments: [String: Set<String>] = [
            "get": ["at"], "list": ["at", "scope"], "count": ["at", "scope"], "put": ["value", "if", "parents"],
            "create-sequential": ["prefix", "value", "width", "parents"], "increment": ["by", "if"],
            "delete": ["recursive", "batch", "if"],
        ]
        let answers: [String: Set<String>] = [
            "get": ["value", "version", "created", "modified", "children", "child_revision"], "list": ["names"],
            "count": ["number"],
            "put": ["version", "created", "modified", "children", "child_revision"],
            "create-sequential": ["key", "number"],
            "increment": ["number"], "delete": ["number"],
        ]
        var used: [String: Set<String>] = [:]
        for seed: UInt64 in 30_001...30_000 + Sweep.size(60, short: 4) {
            let simulation = ClusterSimulation(seed: seed)
            simulation.run()
            for operation in simulation.seen.history {
                let words = ClientWorkloadTests.names(in: operation.argument)
                used[operation.function, default: []].formUnion(words)
                #expect(words.isSubset(of: arguments[operation.function] ?? []), "\(operation)")
                guard operation.outcome == .ok else { continue }
                #expect(operation.revision != nil)
                let told = ClientWorkloadTests.names(in: operation.result)
                #expect(told == ["refused"] || told.isSubset(of: answers[operation.function] ?? []), "\(operation)")
            }
        }
        if !Sweep.isShort { #expect(used == arguments) }
    }

    @Test func `history positions are consecutive, and a process runs one operation at a time`() {
        for seed: UInt64 in 30_101...30_100 + Sweep.size(20, short: 3) {
            let simulation = ClusterSimulation(seed: seed)
            simulation.run()
            let history = simulation.seen.history
            var positions: [Int] = []
            var ends: [HistoryValue: Int] = [:]
            for operation in history.sorted(by: { $0.invoked < $1.invoked }) {
                positions.append(operation.invoked)
                if operation.returned != .max { positions.append(operation.returned) }
                #expect(operation.invoked < operation.returned)
                #expect(ends[operation.process].map { $0 < operation.invoked } ?? true, "\(operation)")
                ends[operation.process] = operation.returned
            }
            #expect(positions.sorted() == Array(0..<positions.count))
        }
    }

    @Test func `generated workloads vary in keys, rate, clients and settings`() {
        var random = SeededRandom(seed: 1)
        let workloads = (0..<300).map { _ in ClientWorkload.drawn(from: &random) }
        #expect(workloads.contains { $0.keys.count == 1 && $0.weight(of: .delete) == 0 })
        #expect(workloads.contains { $0.keys.count > 5 && $0.weight(of: .createSequential) > 0 })
        #expect(workloads.contains { $0.thinkMicroseconds > 500_000 })
        #expect(workloads.contains { $0.thinkMicroseconds < 10_000 })
        #expect(workloads.contains { $0.retryModes.count == 1 })
        #expect(workloads.contains { $0.localPercent == 0 && $0.abandonPercent == 0 })
        #expect(workloads.contains { !$0.settings.isEmpty })
        #expect(workloads.allSatisfy { !$0.keys.isEmpty && $0.weight(of: .get) + $0.weight(of: .put) > 0 })
    }

    private static func names(in value: HistoryValue) -> Set<String> {
        guard case .map(let fields) = value else { return [] }
        return Set(fields.keys.compactMap(\.text))
    }
}
