import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage
import Testing

/// Members whose disks are too full for the next log segment.
@Suite struct DiskSpaceTests {
    private func fill(_ members: [Int], of harness: MemberHarness, isFull: Bool = true) {
        for member in members { harness.replicas[member].step(.diskSpace(isFull: isFull)) }
        harness.settle()
    }

    private func leader(of harness: MemberHarness) -> Int? {
        harness.replicas.indices.first { harness.replicas[$0].status.raftStatus.role == .leader }
    }

    @Test func `a leader with a full disk retries a failed transfer to its only candidate`() {
        let harness = MemberHarness(members: 2)
        let old = harness.elect()
        harness.pass(300)
        var lost = 0
        harness.intercept = { _, _, message in
            guard case .raft(let raft) = message, case .timeoutNow = raft.body, lost < 2 else { return message }
            lost += 1
            return nil
        }
        harness.unreachable = [1 - old]
        fill([old], of: harness)
        harness.pass(100)
        harness.unreachable = []
        harness.pass(4000)
        #expect(leader(of: harness) == 1 - old)
    }

    @Test func `members whose disks fill up together do not pass leadership around forever`() {
        let harness = MemberHarness(members: 3)
        _ = harness.elect()
        harness.pass(300)
        let term = harness.replicas[0].status.raftStatus.term
        fill([0, 1, 2], of: harness)
        harness.pass(3000)
        #expect(harness.replicas[0].status.raftStatus.term <= term.next, "one transfer may precede the reports")
    }
}
