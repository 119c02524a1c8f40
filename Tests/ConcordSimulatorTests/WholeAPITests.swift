import ConcordSimulator
import Testing

/// Runs whose clients speak the members' protocols.
@Suite(.optimized) struct WholeAPITests {
    @Test func `a batch names the routes and outcomes that it has missed`() {
        var summary = SwarmSummary()
        summary.add(SeedResult.run(SimulationPlan(seed: SeedKind.api.seeds.lowerBound + 3)))
        #expect(!summary.gaps.contains("never: POST /v1/leases"))
        #expect(summary.gaps.contains("never: DELETE /v1/cluster/change"))
    }
}
