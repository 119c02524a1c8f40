import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

/// Clients that wait for a change must learn of it, however it reaches their member.
@Suite struct WakeUpTests {
    @Test(arguments: [1, 20])
    func `a watcher that reads in every turn is never outrun by compaction`(writesPerEntry: Int) {
        let cluster = LeaseHarness(members: 1)
        _ = cluster.request(.write(.changeSettings([SettingValue(.historyRevisionsMax, 4)]), .none), at: 0)
        cluster.pass(5)
        var (revision, seenCount) = (cluster.state.revision, 0)
        cluster.replicas[0].trackChanges(true)
        // All entries become durable at once, so they are all ready to be applied in the same turn.
        var written = WriteSequence.zero
        for _ in 0..<20 / writesPerEntry {
            for _ in 0..<writesPerEntry { _ = cluster.request(cluster.put("/a", ""), at: 0) }
            written = cluster.replicas[0].takeEffects().logWrites.last?.sequence ?? written
        }
        for _ in 0..<40 {
            cluster.replicas[0].step(.logDurable(written))
            written = cluster.replicas[0].takeEffects().logWrites.last?.sequence ?? written
            let state = cluster.replicas[0].state
            guard revision < state.revision, revision.next >= state.historyFloor else { continue }
            let (events, through) = state.events(of: .subtree(.root), after: revision, limit: .max)
            (revision, seenCount) = (through, seenCount + events.count)
        }
        #expect(seenCount == 20)
    }
}
