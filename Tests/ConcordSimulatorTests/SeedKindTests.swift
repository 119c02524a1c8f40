import ConcordScenarios
import ConcordSimulator
import Testing

/// In a debug build, these runs check exclusive access in every module.
@Suite struct SeedKindTests {
    @Test(arguments: 0...11 as ClosedRange<UInt64>) func `a seed of every kind is clean`(billions: UInt64) {
        let seed = billions * 1_000_000_000 + 1
        let result = SeedResult.runScenario(seed: seed) ?? SeedResult.run(SimulationPlan(seed: seed))
        #expect(result.problems == [])
    }
}
