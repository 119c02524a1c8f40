import ConcordSimulator
import Testing

@Suite(.optimized) struct ClusterSimulationTests {
    /// Runs clusters of one to seven members under random faults. Histories must be linearizable, invariants must hold,
    /// and the healed quorum must serve requests. `concord-sim` runs many more seeds.
    @Test(arguments: 0..<6)
    func `client histories are linearizable under random faults`(block: UInt64) {
        for number: UInt64 in 0..<Sweep.size(20, short: 2) {
            let seed = 1_000_000 + block * 20 + number
            let result = SeedResult.run(SimulationPlan(seed: seed))
            #expect(result.problems.isEmpty, "\(result.problems.joined(separator: "\n"))")
        }
    }

    @Test(arguments: [SeedKind.tenants, .holders, .mixed, .library])
    func `every answer matches its model under random faults`(kind: SeedKind) {
        for seed in kind.seeds.suffix(Sweep.size(40, short: 4)) {
            #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
        }
    }

    @Test(
        arguments: Array(7_001...7_006)
            + [SeedKind.tenants, .holders, .mixed, .library].map { $0.seeds.lowerBound + 1 })
    func `the same seed produces the same run`(seed: UInt64) {
        let first = ClusterSimulation(seed: seed)
        first.run()
        let second = ClusterSimulation(seed: seed)
        second.run()
        #expect(first.eventHash == second.eventHash)
        #expect(first.historyLines == second.historyLines)
    }

    @Test func `different seeds produce different runs`() {
        let hashes = (8_001...8_008).map { SeedResult.run(SimulationPlan(seed: $0)).eventHash }
        #expect(Set(hashes).count == hashes.count)
    }

    @Test(arguments: [3082, 3716, 3826] as [UInt64])
    func `a member whose disk was full for long takes a snapshot as soon as it has space`(seed: UInt64) {
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }

    @Test func `tracing does not change a run`() {
        let quiet = ClusterSimulation(seed: 42)
        quiet.run()
        let traced = ClusterSimulation(seed: 42)
        var lines = 0
        traced.trace = { _ in lines += 1 }
        traced.run()
        #expect(quiet.eventHash == traced.eventHash)
        #expect(lines > 10)
    }

    @Test func `a plan with all fault classes removed injects no faults`() throws {
        let seed = try #require((1...200).first { !SimulationPlan(seed: $0).faults.isEmpty })
        var reduction = PlanReduction()
        reduction.without = Set(FaultClass.allCases)
        let result = SeedResult.run(SimulationPlan(seed: seed).reduced(by: reduction))
        #expect(result.problems.isEmpty)
        for occurrence in [Occurrence.kills, .powerCuts, .diskErrors, .wipes, .pauses] {
            #expect(result.coverage[occurrence] == 0)
        }
    }

    @Test func `a failing plan shrinks to the one fault that causes the failure`() throws {
        let plan = try #require((1...500).lazy.map { SimulationPlan(seed: $0) }.first { $0.faults.count >= 12 })
        let culprit = plan.faults[6]
        var shrinker = Shrinker(plan) { $0.faults.contains(culprit) }
        let reduction = shrinker.run()
        #expect(plan.reduced(by: reduction).faults == [culprit])
        #expect(plan.reduced(by: reduction).clients == 1)
        #expect(reduction.flags.contains("--faults 7"))
    }

    @Test func `coverage counts runs per event and reports the gaps`() {
        var coverage = Coverage()
        let runs = (1...Sweep.size(60, short: 4)).map { (number: UInt64) in
            SeedResult.run(SimulationPlan(seed: 9_000 + number)).coverage
        }
        for run in runs { coverage.add(run: run) }
        let runsWithKills = runs.count { $0[.kills] > 0 }
        #expect(coverage.runs == runs.count)
        #expect(coverage[.kills] == runsWithKills)
        if !Sweep.isShort { #expect((1..<runs.count).contains(runsWithKills)) }
        let gaps = coverage.gaps
        #expect(
            gaps.contains { $0.hasPrefix("never: \(Sometimes.sevenMembers.rawValue)") }
                == (coverage[.sevenMembers] == 0))
        #expect(Coverage().gaps.count == SeedKind.tree.situations.count)
        #expect(Set(SeedKind.allCases.flatMap(\.situations)) == Set(Sometimes.allCases))
    }
}
