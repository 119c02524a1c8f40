import ConcordSimulator
import Testing

@Suite(.optimized) struct RestoreTrialTests {
    @Test func `after a restore there is one cluster, or a refusal that says which two met`() {
        var reached: Set<Sometimes> = []
        for number: UInt64 in 1...30 {
            let seed = number * RestoreTrial.seedsPerTrial
            let trial = RestoreTrial(seed: seed)
            #expect(trial.run() == [], "seed \(seed)")
            reached.formUnion(trial.reached)
        }
        let expected: Set<Sometimes> = [
            .restoredFromDirectory, .restoredBesideSurvivor, .restoredMemberReplaced, .clustersMet,
            .joinerDialledByOtherCluster, .joinOfOtherClusterRefused, .pinnedStartRefused,
        ]
        #expect(reached == expected)
    }

    @Test func `the same seed produces the same restore trial`() {
        let ends = [8, 16, 8, 16].map { (seed: UInt64) in
            let trial = RestoreTrial(seed: seed)
            _ = trial.run()
            return trial.now
        }
        #expect(ends[..<2] == ends[2...])
    }
}
