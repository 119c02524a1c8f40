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

    @Test(arguments: [
        SeedKind.tree, .api, .tenants, .holders, .etcd, .consul, .mixed, .badWorld, .library, .neighbours,
    ])
    func `a run is clean, and repeats exactly`(kind: SeedKind) {
        for seed in kind.seeds.dropFirst().prefix(Sweep.size(20, short: 4)) {
            let runs = (0..<2).map { _ in ClusterSimulation(seed: seed) }
            for run in runs { run.run() }
            #expect(runs[0].problems == [] && runs[0].operationsCount > 0)
            #expect(runs[0].eventHash == runs[1].eventHash && runs[0].historyLines == runs[1].historyLines)
        }
    }

    @Test func `different seeds produce different runs`() {
        let hashes = (8_001...8_008).map { SeedResult.run(SimulationPlan(seed: $0)).eventHash }
        #expect(Set(hashes).count == hashes.count)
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
        for occurrence in [CountedEvent.kills, .powerCuts, .diskErrors, .wipes, .pauses] {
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
