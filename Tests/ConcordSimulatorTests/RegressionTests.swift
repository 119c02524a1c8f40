import ConcordReplica
import ConcordSimulator
import Testing

/// Runs the situations in which seeds have found faults.
///
/// A change of the product or the simulator can change what a seed does. If one no longer reaches its case, run a
/// batch of its kind: `concord-sim --seeds A..B` prints the first seed that has reached each. For the three cases with
/// scripted faults, try the following seeds here.
@Suite(.optimized) struct RegressionTests {
    @Test(arguments: RareCase.allCases) func `a run that reaches the case is clean`(_ rareCase: RareCase) {
        let result = SeedResult.run(rareCase.plan(seed: rareCase.seed))
        #expect(result.problems == [])
        #expect(result.coverage.rareCases.contains(rareCase), "seed \(rareCase.seed) no longer reaches its case")
    }
}

extension RareCase {
    fileprivate var seed: UInt64 {
        switch self {
        case .readOnlyCluster: 4
        case .voteSplitInBadWorld: 12_000_000_002
        case .splitAfterHungFirstWrite: 12_000_000_094
        case .rivalGoneAfterHang: 137
        case .delayedMessageAtHealing: 34
        case .doctorBeyondLimit: 4_000_000_016
        case .etcdBelowItsLevel: 2_000_000_596
        case .consulBelowItsLevel: 3_000_000_002
        case .clientsAtStrandedMember: 220
        case .reconnectWhileDisksAreFull: 4
        case .diskFreedDuringPause: 315
        case .catchUpFromSlowDisk: 39
        case .leaderWithSlowClock: 1_000_000_003
        case .equalWrites: 5
        case .leaderOfOtherCluster: 2032
        }
    }
}
