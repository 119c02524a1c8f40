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

    @Test func `a batch names the routes and outcomes that it has missed`() {
        var summary = SwarmSummary()
        summary.add(SeedResult.run(SimulationPlan(seed: SeedKind.api.seeds.lowerBound + 3)))
        #expect(!summary.gaps.contains("never: POST /v1/leases"))
        #expect(summary.gaps.contains("never: DELETE /v1/cluster/change"))
    }
}
