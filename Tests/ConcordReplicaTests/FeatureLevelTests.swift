import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Feature level upgrades and member info replication in a cluster of replicas.
@Suite struct FeatureLevelTests {
    private let floor = ModelLimits.featureLevelFloor
    private let latest = ModelLimits.featureLevel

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

    @Test func `the level rises to the floor at once, and beyond it when every member has advertised its own`() {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        for peer in 0..<3 where peer != leader {
            harness.pass(100)
            #expect(levels(harness) == [floor, floor, floor])
            harness.replicas[leader].step(.peerConnected(harness.identity(of: peer)))
        }
        harness.pass(100)
        #expect(levels(harness) == [latest, latest, latest])
    }

    @Test func `below the floor, clients wait, and an operator still gets the member list`() {
        let harness = MemberHarness(members: 3)
        var holdsRaise = true
        harness.intercept = { _, _, message in
            guard holdsRaise, case .raft(let raft) = message, case .append(let append) = raft.body else {
                return message
            }
            return append.entries.contains { $0.kind == .commands } ? nil : message
        }
        let leader = harness.elect()
        let bodies = [
            harness.put("/a", "1"), harness.get("/"), harness.get("/", .local),
            .keepAlive(KeepAlive(leases: [LeaseID(1)], renews: true)), .cluster,
        ]
        for (id, body) in bodies.enumerated() { harness.request(UInt64(id) + 1, at: leader, timeout: 5000, body) }
        harness.pass(50)
        #expect(levels(harness) == [1, 1, 1] && harness.replies.map(\.id) == [RequestID(5)])
        #expect(MemberView(status: harness[leader].status).unreadyReason?.contains("at feature level 1") == true)
        holdsRaise = false
        harness.pass(3000)
        #expect(harness.replies.count == 5 && harness.replies.allSatisfy { $0.failure == nil })
        #expect(MemberView(status: harness[leader].status).isReady)
    }

    @Test func `a learner can hold back the feature level`() {
        let harness = MemberHarness(members: 1, levels: [1: floor, 2: floor])
        #expect(harness.elect() == 0)
        harness.addJoiner()
        let addition = MemberAddition(id: 2, name: "m2", peerAddress: "m2:1")
        harness.request(1, at: 0, .write(.changeMembers(.init(add: [addition])), .none))
        harness.pass(20)
        harness.levels[1] = latest
        harness.restart(0)
        _ = harness.elect()
        harness.connect()
        harness.pass(500)
        #expect(harness.replicas[0].state.featureLevel == floor)
        #expect(harness.replicas[0].state.members.members.count == 2)
    }

    @Test func `a downgraded member holds back the feature level`() {
        let harness = connected([1: floor])
        _ = harness.elect()
        harness.levels = [3: floor]
        harness.restart(2)
        harness.connect()
        harness.restart(0)
        harness.connect()
        _ = harness.elect()
        harness.pass(500)
        #expect(levels(harness) == [floor, floor, floor])
    }

    @Test func `a late handshake from an earlier boot does not raise the feature level`() {
        let harness = connected([:])
        let old = harness.identity(of: 2)
        harness.levels[3] = floor
        harness.restart(2)
        harness.connect()
        for member in 0..<2 { harness.replicas[member].step(.peerConnected(old)) }
        // Make sure the leader is one of the two members that saw the stale handshake.
        harness.unreachable = [2]
        _ = harness.elect()
        harness.pass(500)
        #expect(levels(harness).max() == floor)
    }

    @Test func `a build below the cluster's feature level halts instead of installing a snapshot`() {
        let harness = connected([:], snapshots: SnapshotSettings(logBytes: 300))
        _ = harness.elect()
        harness.pass(300)
        harness.unreachable = [2]
        let leader = harness.elect()
        for number in 0..<40 {
            harness.request(UInt64(number) + 1, at: leader, harness.put("/n\(number)", "value"))
            harness.settle()
        }
        harness.pass(200)
        harness.levels[3] = floor
        harness.eraseLog(2)
        // Peers that remember the erased entries would make the member halt for a rollback.
        for member in 0..<3 { harness.restart(member) }
        harness.unreachable = []
        harness.connect()
        harness.pass(3000)
        #expect(harness.halts[2] == .buildTooOld(featureLevel: latest))
        #expect(!harness.notices.contains { if case .snapshotRefused = $0 { true } else { false } })
    }

    // MARK: Member info

    @Test func `member info is replicated to all members`() {
        let harness = connected([:])
        _ = harness.elect()
        harness.pass(300)
        for replica in harness.replicas {
            let infos = replica.state.members.members.map(\.info)
            #expect(infos.map { $0?.clientURL } == ["http://m1", "http://m2", "http://m3"])
            #expect(infos.allSatisfy { $0?.featureLevel == latest && $0?.build == "test" && $0?.boot == 1 })
        }
        let last = harness.replicas[0].lastIndex
        harness.restart(1)
        harness.connect()
        _ = harness.elect()
        harness.pass(1000)
        #expect(
            harness.replicas[0].lastIndex.rawValue - last.rawValue <= 2, "unchanged info is not rewritten")
    }
}
