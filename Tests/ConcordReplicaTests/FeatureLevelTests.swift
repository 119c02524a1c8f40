import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Feature level upgrades and member info replication in a cluster of replicas.
@Suite struct FeatureLevelTests {
    private func levels(_ harness: MemberHarness) -> [UInt16] { harness.replicas.map(\.state.featureLevel) }

    private func connected(_ levels: [Int: UInt16], members: Int = 3, snapshots: SnapshotSettings = .init())
        -> MemberHarness
    {
        let harness = MemberHarness(members: members, snapshots: snapshots, levels: levels)
        // Members know their dial targets only after their first turn.
        harness.settle()
        harness.connect()
        return harness
    }

    @Test func `the feature level does not rise until every member has advertised its own`() {
        let harness = MemberHarness(members: 3, levels: [1: 2, 2: 2, 3: 2])
        let leader = harness.elect()
        for peer in 0..<3 where peer != leader {
            harness.pass(100)
            #expect(harness.replicas[leader].state.featureLevel == 1)
            harness.replicas[leader].step(.peerConnected(harness.identity(of: peer)))
        }
        harness.pass(100)
        #expect(levels(harness) == [2, 2, 2])
    }

    @Test func `a learner can hold back the feature level`() {
        let harness = connected([1: 3, 2: 1], members: 1)
        #expect(harness.elect() == 0)
        harness.pass(50)
        #expect(levels(harness) == [3])
        let low = MemberHarness(members: 1, levels: [1: 1])
        #expect(low.elect() == 0)
        low.addJoiner()
        let addition = MemberAddition(id: 2, name: "m2", peerAddress: "m2:1")
        low.request(1, at: 0, .write(.changeMembers(.init(add: [addition])), .none))
        low.pass(20)
        low.levels[1] = 3
        low.restart(0)
        _ = low.elect()
        low.connect()
        low.pass(500)
        #expect(low.replicas[0].state.featureLevel == 1)
        #expect(low.replicas[0].state.members.members.count == 2)
    }

    @Test func `a downgraded member holds back the feature level`() {
        let harness = connected([1: 1, 2: 2, 3: 2])
        let leader = harness.elect()
        harness.levels = [1: 2, 2: 2, 3: 1]
        harness.restart(2)
        harness.connect()
        harness.restart(0)
        harness.connect()
        _ = harness.elect()
        harness.pass(500)
        #expect(levels(harness) == [1, 1, 1])
        _ = leader
    }

    @Test func `a late handshake from an earlier boot does not raise the feature level`() {
        let harness = connected([1: 2, 2: 2, 3: 2])
        let old = harness.identity(of: 2)
        harness.levels[3] = 1
        harness.restart(2)
        harness.connect()
        for member in 0..<2 { harness.replicas[member].step(.peerConnected(old)) }
        // Make sure the leader is one of the two members that saw the stale handshake.
        harness.unreachable = [2]
        _ = harness.elect()
        harness.pass(500)
        #expect(levels(harness).max() == 1)
    }

    @Test func `a build below the cluster's feature level halts instead of installing a snapshot`() {
        let harness = connected([1: 3, 2: 3, 3: 3], snapshots: SnapshotSettings(logBytes: 300))
        _ = harness.elect()
        harness.pass(300)
        harness.unreachable = [2]
        let leader = harness.elect()
        for number in 0..<40 {
            harness.request(UInt64(number) + 1, at: leader, harness.put("/n\(number)", "value"))
            harness.settle()
        }
        harness.pass(200)
        harness.levels[3] = 2
        harness.eraseLog(2)
        // A leader that remembers the erased entries would make the member halt for a rollback.
        harness[leader].inputs.append(.resign)
        harness.pass(200)
        harness.restart(2)
        harness.unreachable = []
        harness.connect()
        harness.pass(3000)
        #expect(harness.halts[2] == .buildTooOld(featureLevel: 3))
        #expect(!harness.notices.contains { if case .snapshotRefused = $0 { true } else { false } })
    }

    // MARK: Member info

    @Test func `member info is replicated to all members at feature level 2`() {
        let harness = connected([1: 2, 2: 2, 3: 2])
        _ = harness.elect()
        harness.pass(300)
        for replica in harness.replicas {
            let infos = replica.state.members.members.map(\.info)
            #expect(infos.map { $0?.clientURL } == ["http://m1", "http://m2", "http://m3"])
            #expect(infos.allSatisfy { $0?.featureLevel == 2 && $0?.build == "test" && $0?.boot == 1 })
        }
        let last = harness.replicas[0].lastIndex
        harness.restart(1)
        harness.connect()
        _ = harness.elect()
        harness.pass(1000)
        #expect(
            harness.replicas[0].lastIndex.rawValue - last.rawValue <= 2, "unchanged info is not rewritten")
    }

    @Test func `member info is not replicated at feature level 1`() {
        let harness = connected([1: 1, 2: 2, 3: 2])
        let leader = harness.elect()
        harness.pass(500)
        #expect(harness.replicas[leader].state.members.members.allSatisfy { $0.info == nil })
        #expect(harness.replicas[leader].lastIndex == LogIndex(1))
    }
}
