import ConcordScenarios
import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordZooKeeper
import Testing

/// Identities and limits on the ZooKeeper port.
@Suite struct ZooKeeperGuardTests {
    let harness = ZooKeeperHarness()

    /// The example of ZooKeeper's own tests for `superDigest`.
    @Test func `a digest identity is the one that ZooKeeper computes`() {
        let client = harness.connect(at: 0)
        client.send(.auth("super:test"), .create("/a", scheme: "auth"))
        harness.pass(10)
        let ids = harness.state.znode(Key(text: "/a"))?.acl.entries.map(\.identity.id)
        #expect(ids == [Array("super:D/InIHSb7yEEbrWz8b9l71RjZJU=".utf8)])
    }

    @Test func `few changes of an ACL share a log entry, because each copies a value`() {
        let client = harness.connect(at: harness.leader)
        let index = harness.lastIndex
        for _ in 0..<80 { client.send(.write(ZooKeeperWrite(.setACL, "/"))) }
        harness.pass(50)
        #expect(client.takePackets().map(\.error) == [Int32](repeating: 0, count: 80))
        #expect(harness.lastIndex == index + 10)
    }

    @Test func `a client that does not read stops being served, and is served again when it reads`() {
        harness.apply(.put(PutOperation(key: Key(text: "/a"), value: [UInt8](repeating: 0, count: 600_000))))
        let client = harness.connect(at: 0)
        for _ in 0..<1500 { client.send(.read(.getData, "/a")) }
        for _ in 0..<2 {
            harness.pass(10)
            #expect(!client.channel.wantsInput && client.takePackets().count == 2)
        }
    }
}
