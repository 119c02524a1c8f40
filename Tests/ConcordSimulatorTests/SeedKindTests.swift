import ConcordSimulator
import Testing

/// In a debug build, these runs check exclusive access in every module.
@Suite struct SeedKindTests {
    /// The episodes of the scenarios run in the targets of their modules.
    @Test(arguments: [SeedKind.tree, .api, .holders, .mixed, .library]) func `a seed of each model is clean`(
        kind: SeedKind
    ) {
        let result = SeedResult.run(SimulationPlan(seed: kind.seeds.lowerBound + 1))
        #expect(result.problems == [])
    }
}
