import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Testing

/// Bit rot in a leader's snapshot files while a follower needs them.
@Suite struct SnapshotCorruptionTests {
    /// Returns an idle three-member cluster. One follower is cut off and needs a snapshot, and the leader has just
    /// taken one at its applied index.
    private func quietCluster() -> (harness: MemberHarness, leader: Int, behind: Int) {
        let harness = MemberHarness(members: 3, snapshots: .tiny)
        let leader = harness.elect()
        let behind = (0..<3).first { $0 != leader } ?? 0
        harness.unreachable = [behind]
        var number = 0
        while number < 100
            || harness.snapshotIndices(of: leader).first != harness.replicas[leader].appliedIndex.rawValue
        {
            number += 1
            harness.request(UInt64(number), at: leader, harness.put("/key-\(number % 50)", "value \(number)"))
            harness.settle()
        }
        return (harness, leader, behind)
    }

    @Test func `a corrupt snapshot is detected and replaced even in an idle cluster`() {
        let places: [(Int) -> Int] = [{ $0 / 2 }, { $0 - 10 }, { _ in 20 }, { _ in 1 }]
        for (number, place) in places.enumerated() {
            for count in 1...2 where !Sweep.isSlow || count == number % 2 + 1 {
                let (harness, leader, behind) = quietCluster()
                let newest = harness.snapshotIndices(of: leader).first
                harness.corruptSnapshots(of: leader, newest: count, at: place)
                harness.unreachable = []
                harness.pass(12_000)
                harness.expectAgreement("place \(number), \(count) rotten, \(behind) behind")
                #expect(harness.notices.contains { if case .snapshotUnusable = $0 { true } else { false } })
                #expect(harness.snapshotIndices(of: leader).first == newest, "place \(number): the file was replaced")
                harness.restart(leader)
                harness.pass(1000)
                harness.expectAgreement()
            }
        }
    }
}
