import ConcordSimulator
import Testing

/// In a debug build, these runs check exclusive access in every module.
@Suite struct SeedKindTests {
    /// The episodes of the scenarios run in the targets of their modules.
    @Test(arguments: [
        SeedKind.tree, .api, .tenants, .holders, .etcd, .consul, .mixed, .badWorld, .library, .neighbours, .sites,
    ])
    func `a seed of each model is clean`(kind: SeedKind) {
        for seed in kind.seeds.dropFirst().prefix(kind == .api ? 5 : 1) {
            #expect(SeedResult.run(SimulationPlan(seed: seed)).problems == [])
        }
    }
}
