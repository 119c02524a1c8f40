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

    @Test func `a local backup without a leader includes entries that are only on disk`() {
        var harness = harness
        let leader = harness.elect()
        write(10, to: &harness, at: leader)
        harness.unreachable = [leader]
        harness.restart(leader, isEvicted: true)
        harness.request(1, at: leader, timeout: 10_000, .backup(.local, minimum: .zero))
        harness.pass(milliseconds: 6000)
        guard case .backup(let source) = harness.reply(to: 1)?.result else {
            Issue.record("\(String(describing: harness.reply(to: 1)))")
            return
        }
        #expect(source.state.nodesCount == 10)
    }

    @Test func `a local backup times out if the disk hangs`() {
        var harness = harness
        let leader = harness.elect()
        write(10, to: &harness, at: leader)
        harness.unreachable = [leader]
        harness[leader].held = [.logReads]
        harness.restart(leader, isEvicted: true)
        harness.request(1, at: leader, timeout: 7000, .backup(.local, minimum: .zero))
        harness.pass(milliseconds: 7100)
        #expect(harness.reply(to: 1)?.failure != nil)
    }

    @Test func `a leader that cannot read applied entries sends a snapshot, and a member that needs them halts`() {
        var harness = harness
        let leader = harness.elect()
        let follower = (leader + 1) % 3
        harness.unreachable = [follower]
        for member in harness.cluster.members { member.isLogUnreadable = true }
        write(10, to: &harness, at: leader)
        harness.unreachable = []
        harness.pass(milliseconds: 3000)
        #expect(harness.replicas[follower].state.nodesCount == 10 && harness.replicas[leader].isLeader)
        #expect(harness.finished(\.logReads) == 1 && harness.halts.isEmpty)
        #expect(harness[leader].log.released == .start, "one snapshot does not justify deleting the log")
        let other = (leader + 2) % 3
        harness.restart(other, isEvicted: true)
        harness.pass(milliseconds: 200)
        guard case .unreadableLog = harness.halts[other] else {
            Issue.record("\(harness.halts)")
            return
        }
    }

    @Test(arguments: [(50_000, true), (.max, false)] as [(UInt64, Bool)])
    func `many small commands make a snapshot due before the log is as large as the state`(
        replayBytes: UInt64, isDue: Bool
    ) {
        var settings = SnapshotSettings(logBytes: 2000)
        settings.replayBytes = replayBytes
        var harness = MemberHarness(members: 1, snapshots: settings)
        _ = harness.elect()
        write(1, bytes: 60_000, to: &harness, at: 0)
        write(30, to: &harness, at: 0)
        #expect(harness.snapshotIndices(of: 0).count == 1)
        write(30, to: &harness, at: 0)
        #expect(harness.snapshotIndices(of: 0).count == (isDue ? 2 : 1))
    }
}
