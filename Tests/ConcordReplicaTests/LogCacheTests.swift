import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Replicas that keep no old entries in memory.
@Suite struct LogCacheTests {
    @Test func `a follower catches up from the leader's disk, and restarts from its own`() {
        let harness = MemberHarness(members: 3, raft: RaftSettings(cachedLogBytes: 0))
        let leader = harness.elect()
        let follower = (leader + 1) % 3
        harness.write(5, at: leader)
        #expect(harness.finished(\.logReads) == 0, "members that keep up need no reads")
        harness.unreachable = [follower]
        harness.write(30, at: leader)
        harness.unreachable = []
        for _ in 0..<2 {
            let before = harness.finished(\.logReads)
            harness.pass(200)
            #expect(harness.replicas[follower].state.nodesCount == 30 && harness.finished(\.logReads) >= before + 10)
            #expect(harness.replicas[follower].state.stateHash == harness.replicas[leader].state.stateHash)
            harness.restart(follower, isEvicted: true)
        }
    }
}
