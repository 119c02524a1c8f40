import ConcordSimulator
import Testing

/// Runs whose clients speak the members' protocols.
@Suite(.optimized) struct WholeAPITests {
    @Test func `the doctor answers a connection beyond the limit`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_003_769)).problems == [])
    }

    @Test func `a batch names the routes and outcomes that it has missed`() {
        var summary = SwarmSummary()
        summary.add(SeedResult.run(SimulationPlan(seed: SeedKind.api.seeds.lowerBound + 3)))
        #expect(!summary.gaps.contains("never: POST /v1/leases"))
        #expect(summary.gaps.contains("never: DELETE /v1/cluster/change"))
    }

    @Test(arguments: [2_000_000_362, 2_000_000_596, 3_000_001_859] as [UInt64])
    func `writes that wait for a feature level or at a former member end with their timeout`(seed: UInt64) {
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }

    @Test func `reconnects do not hasten the writes that full disks refuse`() {
        #expect(SeedResult.run(SimulationPlan(seed: 2_000_003_044)).problems == [])
    }
}
