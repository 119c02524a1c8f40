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

    @Test(arguments: [13_000_002_949, 13_000_003_650] as [UInt64])
    func `a hang of the first write does not prolong a split vote`(seed: UInt64) {
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }

    @Test func `healing also ends the Raft messages that a slow link has delayed`() {
        #expect(SeedResult.run(SimulationPlan(seed: 34)).problems == [])
    }
}
