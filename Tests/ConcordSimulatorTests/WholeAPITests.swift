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

    @Test func `a large request on one connection too many counts as refused for its size`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_002_212)).problems == [])
    }

    @Test func `a replayed grant promises no time beyond that of its first attempt`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_003_100)).problems == [])
    }

    @Test func `a replayed grant does not prolong an evicted lease`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_017_614)).problems == [])
    }

    @Test func `a refusal that is recovered from a snapshot names no later holder`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_017_941)).problems == [])
    }

    @Test func `a body that is withheld while the clock jumps times out without a route`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_004_671)).problems == [])
    }

    @Test(arguments: [4_000_005_273, 4_000_005_362, 4_000_006_063, 4_000_010_075] as [UInt64])
    func `a ZooKeeper write that was refused outside the log is not taken for a later one`(seed: UInt64) {
        #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
    }

    @Test func `a write that admission refuses is not taken for its twin that found a table full`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_000_050)).problems == [])
    }

    @Test func `a session that is revoked in the entry that opens it may lose its connection`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_000_582)).problems == [])
    }

    @Test func `a local backup without a leader takes its rights from entries that commit later`() {
        #expect(SeedResult.run(SimulationPlan(seed: 4_000_000_004)).problems == [])
    }

    @Test func `a batch names the routes and outcomes that it has missed`() {
        var summary = SwarmSummary()
        summary.add(SeedResult.run(SimulationPlan(seed: SeedKind.api.seeds.lowerBound + 3)))
        #expect(!summary.gaps.contains("never: POST /v1/leases"))
        #expect(summary.gaps.contains("never: DELETE /v1/cluster/change"))
    }
}
