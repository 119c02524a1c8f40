import ConcordScripted
import ConcordScenarios
import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordState
import ConcordZooKeeper
import Testing

/// Large requests, and clusters without space.
@Suite struct ZooKeeperCapacityTests {
    let harness = ZooKeeperHarness()

    private func multi(_ requests: [ZooKeeperClient.Request]) -> ZooKeeperClient.Request {
        .init(code: .multi, body: requests.flatMap { Jute.header($0.code.rawValue) + $0.body } + Jute.endOfMulti)
    }

    @Test func `a multi of more changes than nodes_changed_max is one revision, or none`() {
        let limit = Sweep.size(10_000, debug: 100)
        harness.apply(.changeSettings([SettingValue(.nodesChangedMax, UInt64(limit))]))
        let client = harness.connect(at: harness.follower)
        let revision = harness.state.revision
        let creations = (0...limit).map { ZooKeeperClient.Request.create("/\($0)") }
        _ = harness.call(client, multi(creations + [.create("/0")]))
        #expect(harness.state.nodesCount == 0)
        #expect(harness.call(client, multi(creations))?.error == 0)
        #expect(harness.state.nodesCount == UInt64(limit + 1) && harness.state.revision == revision.next)
    }

    @Test(arguments: [false, true]) func `without space, a new session can delete, and only creations fail`(
        isDisk: Bool
    ) {
        for path in ["/a", "/b", "/c"] { harness.apply(.put(PutOperation(key: Key(text: path), value: [1]))) }
        if isDisk {
            for member in 0..<3 { harness.members[member].replica.step(.diskSpace(isFull: true)) }
        } else {
            harness.apply(.changeSettings([SettingValue(.stateBytesMax, 1)]))
        }
        harness.pass(10)
        let client = harness.connect(at: harness.follower)
        client.send(.path(.delete, "/a", -1), .create("/d"), .path(.delete, "/b", -1), .read(.exists, "/c"))
        harness.pass(50)
        // SystemError, which every Java client knows.
        #expect(client.takePackets().map(\.error) == [0, -1, 0, 0])
        #expect(harness.state.nodesCount == 1)
    }

    @Test func `the leader's mntr counts its followers, and the ephemeral nodes that exist`() {
        let owner = harness.connect(at: harness.leader)
        for (path, flags) in [("/a", 1), ("/b", 1), ("/c", 0)] {
            _ = harness.call(owner, .create(path, flags: flags))
        }
        _ = harness.call(owner, multi([.create("/undone", flags: 1), .create("/a")]))
        let client = harness.open(at: harness.leader)
        client.send(bytes: Array("mntr\n".utf8))
        harness.pass(10)
        let text = String(decoding: client.takeOutput(), as: UTF8.self)
        for line in ["ephemerals_count\t2", "synced_followers\t2", "quorum_size\t3"] {
            #expect(text.contains("zk_\(line)\n"))
        }
        _ = harness.call(owner, ZooKeeperClient.Request(code: .closeSession))
        #expect(harness.state.ephemeralsCount == 0)
    }

    @Test func `a multi of many paths waits for the worker, and keeps its place among the writes`() {
        let client = harness.connect(at: harness.leader)
        let paths = (0..<200).map { "/a/\($0)" + String(repeating: "x", count: 1000) }
        harness.holdsJobs = true
        client.send(.create("/a"), .set("/a", String(repeating: "v", count: 200_000)))
        client.send(multi(paths.map { .create($0) }), .set(paths[199], "last"))
        harness.pass(10)
        #expect(client.takePackets().map(\.error) == [0, 0] && !harness.exists(paths[0]))
        harness.holdsJobs = false
        harness.pass(10)
        #expect(client.takePackets().map(\.error) == [0, 0] && paths.allSatisfy(harness.exists))
    }
}
