import ConcordSimulator
import Testing

@Suite(.optimized) struct StorageTrialTests {
    @Test func `recovery neither loses durable data nor invents data`() {
        for seed: UInt64 in 40_001...40_000 + Sweep.size(200, short: 20) {
            var trial = StorageTrial(seed: seed)
            trial.run()
            #expect(trial.problems.isEmpty, "seed \(seed): \(trial.problems.joined(separator: "; "))")
        }
    }

    @Test func `no zeroed sector is lost in silence once a write or a record of the end has followed it`() {
        var counts = StorageTrial.Counts()
        for seed: UInt64 in 1...Sweep.size(200, short: 40) {
            var trial = StorageTrial(seed: seed, zeroesSectors: true)
            trial.run()
            #expect(trial.problems.isEmpty, "seed \(seed): \(trial.problems.joined(separator: "; "))")
            counts.endsLost += trial.counts.endsLost
            counts.damageCut += trial.counts.damageCut
        }
        #expect(counts.endsLost > 10 && counts.damageCut > 10, "\(counts)")
    }

    @Test func `trials cover snapshots, log release and bit rot`() {
        var counts = StorageTrial.Counts()
        for seed: UInt64 in 1...200 {
            var trial = StorageTrial(seed: seed)
            trial.run()
            counts.snapshots += trial.counts.snapshots
            counts.installed += trial.counts.installed
            counts.pruned += trial.counts.pruned
            counts.segmentsReleased += trial.counts.segmentsReleased
            counts.logsReset += trial.counts.logsReset
            counts.olderSnapshots += trial.counts.olderSnapshots
            counts.groupsPossiblyLost += trial.counts.groupsPossiblyLost
            counts.damageCut += trial.counts.damageCut
        }
        #expect(counts.snapshots > 200 && counts.installed > 100 && counts.pruned > 100, "\(counts)")
        #expect(counts.segmentsReleased > 100 && counts.logsReset > 20 && counts.olderSnapshots > 20, "\(counts)")
        #expect(counts.groupsPossiblyLost > 20 && counts.damageCut > 20, "\(counts)")
    }

    @Test func `the same seed produces the same trial`() {
        var hashes: Set<UInt64> = []
        for seed: UInt64 in 1...20 {
            var (one, other) = (StorageTrial(seed: seed), StorageTrial(seed: seed))
            one.run()
            other.run()
            #expect(one.hash == other.hash)
            hashes.insert(one.hash)
        }
        #expect(hashes.count == 20)
    }
}
