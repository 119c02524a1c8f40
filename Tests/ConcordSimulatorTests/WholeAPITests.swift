import ConcordSimulator
import Testing

/// Runs whose clients speak the HTTP API and ZooKeeper's protocol.
@Suite(.optimized) struct WholeAPITests {
    @Test(arguments: 1...4 as ClosedRange<UInt64>) func `a run is clean, and repeats exactly`(offset: UInt64) {
        let runs = (0..<2).map { _ in ClusterSimulation(seed: SeedKind.api.seeds.lowerBound + offset) }
        for run in runs { run.run() }
        #expect(runs[0].problems == [] && runs[0].operationsCount > 100)
        #expect(runs[0].eventHash == runs[1].eventHash)
    }

    @Test(arguments: [4_000_001_542, 4_000_001_781, 4_000_002_159] as [UInt64])
    func `a member's first watch sees the entry that a job applies before the next turn`(seed: UInt64) {
        #expect(SimulationPlan(seed: seed).jobThreshold != nil)
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }

    @Test func `a replayed grant does not prolong an evicted lease`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_017_614)).problems == [])
    }

    @Test func `a batch names the routes and outcomes that it has missed`() {
        var summary = SwarmSummary()
        summary.add(SeedResult.run(SimulationPlan(seed: SeedKind.api.seeds.lowerBound + 3)))
        #expect(!summary.gaps.contains("never: POST /v1/leases"))
        #expect(summary.gaps.contains("never: DELETE /v1/cluster/change"))
    }
}
