import ConcordSimulator
import Testing

/// Runs with narrow, long and lossy links and slow disks.
@Suite(.optimized) struct BadWorldTests {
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
