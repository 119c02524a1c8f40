import ConcordModel
import ConcordSimulator
import Testing

@Suite(.optimized) struct LimitTrialTests {
    @Test func `a change is refused exactly when it would grow the state beyond a limit`() {
        var problems: [String] = []
        var reached: Set<Setting> = []
        for seed: UInt64 in 1...100 {
            var trial = LimitTrial(seed: seed)
            problems += trial.run().map { "seed \(seed): \($0)" }
            reached.formUnion(trial.reachedLimits)
        }
        #expect(problems.isEmpty)
        #expect(reached == [.stateBytesMax, .stateNodesMax, .nodesChangedMax])
    }
}
