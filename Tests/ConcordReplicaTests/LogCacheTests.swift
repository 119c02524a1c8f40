import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Replicas that keep no old entries in memory, and how much log they leave for a restart to apply.
@Suite struct LogCacheTests {
    private let harness = MemberHarness(members: 3, raft: RaftSettings(cachedLogBytes: 0))

    private func write(_ count: Int, bytes: Int = 1, to harness: inout MemberHarness, at member: Int) {
        for _ in 0..<count {
            let id = UInt64(harness.replies.count + 1000)
            harness.request(id, at: member, harness.put("/n\(id)", String(repeating: "x", count: bytes)))
            harness.settle()
        }
    }

    @Test func `a follower catches up from the leader's disk, and restarts from its own`() {
        var harness = harness
        let leader = harness.elect()
        let follower = (leader + 1) % 3
        write(5, to: &harness, at: leader)
        #expect(harness.finished(\.logReads) == 0, "members that keep up need no reads")
        harness.unreachable = [follower]
        write(30, to: &harness, at: leader)
        harness.unreachable = []
        for _ in 0..<2 {
            let before = harness.finished(\.logReads)
            harness.pass(milliseconds: 200)
            #expect(harness.replicas[follower].state.nodesCount == 35 && harness.finished(\.logReads) >= before + 10)
            #expect(harness.replicas[follower].state.stateHash == harness.replicas[leader].state.stateHash)
            harness.restart(follower, isEvicted: true)
        }
    }
}
