import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// Memory corruption. The scrub detects it, and the member recovers the same way as one whose hash was outvoted.
@Suite struct MemoryCorruptionTests {
    enum Place: CaseIterable {
        case value, history, outcome
    }

    private func cluster(_ members: Int) -> (harness: MemberHarness, leader: Int) {
        let harness = MemberHarness(
            members: members, snapshots: SnapshotSettings(logBytes: 4000, chunkBytes: 100, windowBytes: 300),
            stateChecks: .quick)
        let leader = harness.elect()
        for number in 0..<20 { harness.request(UInt64(1000 + number), at: leader, harness.put("/k\(number)", "value")) }
        harness.pass(300)
        return (harness, leader)
    }

    private func damage(_ place: Place, of member: Int, in harness: MemberHarness) {
        let isDamaged = harness.replicas[member].damageState { state in
            switch place {
            case .value: state.damageStoredNode(Key(text: "/k7"), byte: 4)
            case .history: state.damageHistory(at: 2, isConsistent: false)
            case .outcome: state.damageFirstOutcome()
            }
        }
        #expect(isDamaged)
    }

    @Test(arguments: Place.allCases) func `a corrupt byte is detected within two scrub passes`(place: Place) {
        let (harness, leader) = cluster(3)
        let wrong = (leader + 1) % 3
        #expect(harness.replicas[wrong].soundPassesCount > 0)
        damage(place, of: wrong, in: harness)
        harness.pass(2 * 200 + 20)
        #expect(
            harness.notices.contains { if case .stateDiverged(_, .memory) = $0 { true } else { false } })
        harness.pass(1500)
        for replica in harness.replicas {
            #expect(!replica.isStateDiverged && replica.state.recomputedHash() == replica.state.stateHash)
            #expect(replica.state.stateHash == harness.replicas[leader].state.stateHash)
        }
        harness.request(5, at: wrong, harness.get("/k7", .local))
        harness.settle()
        #expect(harness.reply(to: 5)?.value == "value")
    }
}
