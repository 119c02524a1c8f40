import ConcordSimulator
import Testing

/// Runs with narrow, long and lossy links and slow disks.
@Suite(.optimized) struct BadWorldTests {
    @Test(arguments: 1...6 as ClosedRange<UInt64>) func `a run is clean, and repeats exactly`(offset: UInt64) {
        let runs = (0..<2).map { _ in ClusterSimulation(seed: SeedKind.badWorld.seeds.lowerBound + offset) }
        for run in runs { run.run() }
        #expect(runs[0].problems == [] && runs[0].operationsCount > 0)
        #expect(runs[0].eventHash == runs[1].eventHash)
    }

    @Test func `the model knows a read-only cluster`() {
        #expect(SeedResult.run(SimulationPlan(seed: 12_000_001_434)).problems == [])
    }

    @Test func `votes are not split again and again`() {
        #expect(SeedResult.run(SimulationPlan(seed: 12_000_000_125)).problems == [])
    }

    @Test func `members whose disks have hung do not defer to a rival that is gone`() {
        #expect(SeedResult.run(SimulationPlan(seed: 897)).problems == [])
    }
}
