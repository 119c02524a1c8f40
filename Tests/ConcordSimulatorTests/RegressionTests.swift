import ConcordSimulator
import Testing

/// Runs the situations in which seeds have found faults.
///
/// A change of the product or the simulator can change what a seed does. If one no longer reaches its case, run a batch
/// of its kind: `concord-sim --seeds A..B` prints the first seed that has reached each.
@Suite(.optimized) struct RegressionTests {
    @Test(arguments: RareCase.allCases) func `a run that reaches the case is clean`(_ rareCase: RareCase) {
        let result = SeedResult.run(SimulationPlan(seed: rareCase.seed))
        #expect(result.problems == [])
        #expect(result.coverage.rareCases.contains(rareCase), "seed \(rareCase.seed) no longer reaches its case")
    }
}

extension RareCase {
    fileprivate var seed: UInt64 {
        switch self {
//SEEDS
        }
    }
}
