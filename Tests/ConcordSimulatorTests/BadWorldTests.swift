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

    @Test(arguments: [389, 11_523] as [UInt64])
    func `a candidate does not wait for a hung disk if the other voters can elect a leader`(seed: UInt64) {
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }

    @Test func `a candidate that has given way is not elected by late votes`() {
        #expect(SeedResult.run(SimulationPlan(seed: 12_000_000_541)).problems == [])
    }

    @Test func `the voters of a candidate that waits for slow disks start no other election`() {
        #expect(SeedResult.run(SimulationPlan(seed: 12_000_001_411)).problems == [])
    }

    @Test(arguments: [12_000_004_054, 12_000_004_996] as [UInt64])
    func `a stalled process is not taken for a slow disk`(seed: UInt64) {
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }

    @Test func `a reverted copy may hold a torn write`() {
        #expect(SeedResult.run(SimulationPlan(seed: 12_000_000_517)).problems == [])
    }

    @Test func `a chunk that is read twice is sent once`() {
        #expect(SeedResult.run(SimulationPlan(seed: 12_000_000_887)).problems == [])
    }

    @Test func `a candidate asks again for a vote that a restarted member has withheld`() {
        #expect(SeedResult.run(SimulationPlan(seed: 376)).problems == [])
    }

    @Test(arguments: [12_000_000_013, 12_000_000_079, 12_000_000_157, 12_000_000_171] as [UInt64])
    func `votes are not split again and again`(seed: UInt64) {
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }
}
