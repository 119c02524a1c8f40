import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Testing

/// Members that restart at a new address.
@Suite struct MovedMemberTests {
    private func identity(_ number: UInt128, at address: String, boot: UInt64) -> PeerIdentity {
        PeerIdentity(
            id: MemberID(number), name: "m\(number)", boot: boot, peerAddress: address, clientURL: "http://m\(number)",
            featureLevel: ModelLimits.featureLevel, build: "test", clusterID: nil)
    }

    @Test func `without a leader, a member dials each listed address until that peer connects`() {
        let configuration = Configuration(
            members: (1...3).map { .init(id: MemberID($0), name: "m\($0)", peerAddress: "m\($0):1") })
        let record = MemberRecord(
            id: MemberID(1), name: "m1", boot: 2, clusterID: Formation.clusterID(configuration),
            initialConfiguration: configuration)
        var member = Replica(
            ReplicaStart(
                record: record, hardState: HardState(term: .zero, votedFor: nil), entries: [],
                listed: (1...3).map { ListedMember(name: "m\($0)", peerAddress: "new\($0):1") }, clientURL: "http://m1",
                build: "test", raft: RaftSettings(), seed: 1, now: 0))
        _ = member.takeEffects()
        #expect(member.targets == ["m2:1", "m3:1"])
        for now in 1...1000 as ClosedRange<UInt64> { member.step(.tick(now: now, wallMilliseconds: 1)) }
        #expect(member.takeEffects().targets == ["m2:1", "m3:1", "new2:1", "new3:1"])
        member.step(.peerConnected(identity(2, at: "new2:1", boot: 2)))
        #expect(member.takeEffects().targets == ["m3:1", "new2:1", "new3:1"])
        member.step(.peerConnected(identity(3, at: "elsewhere:1", boot: 2)))
        #expect(member.takeEffects().targets == ["elsewhere:1", "new2:1"])
    }

    @Test func `a follower reports a move that the leader has not seen`() {
        let harness = MemberHarness(members: 3)
        harness.unreachable = [2]
        let leader = harness.elect()
        harness.connect()
        harness.replicas[1 - leader].step(.peerConnected(identity(3, at: "moved:1", boot: 2)))
        harness.pass(1100)
        #expect(harness.replicas[leader].targets.contains("moved:1"))
    }
}
