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

/// Identities, rights and limits on the ZooKeeper port.
@Suite struct ZooKeeperGuardTests {
    let harness = ZooKeeperHarness()

    private static let token = TokenText.token(id: "root", secret: String(repeating: "a", count: 64))

    /// Turns access control on. Callers without a token get only `rights`.
    private func enableAccess(anonymous rights: [Right]) {
        let digest = SHA256.digest(ArraySlice(Self.token.utf8))
        harness.apply(.access(.initialize(id: Array("root".utf8), digest: digest, .closed)), as: .local)
        harness.apply(.access(.setRole(AccessRole(name: AccessRole.anonymous, rights: rights))), as: .local)
    }

    private func word(_ text: String) -> String {
        let client = harness.open(at: harness.leader)
        client.send(bytes: Array(text.utf8))
        harness.pass(5)
        return client.isOpen ? "still open" : String(decoding: client.takeOutput(), as: UTF8.self)
    }

    /// The example of ZooKeeper's own tests for `superDigest`.
    @Test func `a digest identity is the one that ZooKeeper computes`() {
        let client = harness.connect(at: 0)
        client.send(.auth("super:test"), .create("/a", scheme: "auth"))
        harness.pass(10)
        let ids = harness.cluster.state.znode(Key(text: "/a"))?.acl.entries.map(\.identity.id)
        #expect(ids == [Array("super:D/InIHSb7yEEbrWz8b9l71RjZJU=".utf8)])
    }

    @Test func `few changes of an ACL share a log entry, because each copies a value`() {
        let client = harness.connect(at: harness.leader)
        let index = harness.cluster.members.replicas[harness.leader].lastIndex.rawValue
        let change = ZooKeeperClient.Request(code: .setACL) {
            $0.writeBuffer([0x2F])
            for number: Int32 in [1, 31] { $0.writeInt(number) }
            for text in ["world", "anyone"] { $0.writeBuffer(ArraySlice(text.utf8)) }
            $0.writeInt(-1)
        }
        for _ in 0..<80 { client.send(change) }
        harness.pass(50)
        #expect(client.takePackets().map(\.error) == [Int32](repeating: 0, count: 80))
        #expect(harness.cluster.members.replicas[harness.leader].lastIndex.rawValue == index + 10)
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
