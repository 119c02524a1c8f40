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

    @Test func `a session needs the right on leases`() {
        enableAccess(anonymous: [Right(.kv, .write)])
        let client = harness.connect(at: harness.follower)
        #expect(client.session == 0 && !client.isOpen && harness.reports == ["a session needs the right leases:write"])
    }

    @Test func `a token as the digest password gives its rights, and a wrong one ends the connection`() {
        enableAccess(anonymous: [Right(.leases, .write)])
        let (client, stranger) = (harness.connect(at: harness.follower), harness.connect(at: 0))
        client.send(.create("/a"), .read(.exists, "/"), .auth("app:" + Self.token), .create("/a"), .read(.exists, "/a"))
        stranger.send(.auth("app:" + Self.token.dropLast() + "b"), .ping)
        harness.pass(20)
        #expect(client.takePackets().map(\.error) == [-102, -102, 0, 0, 0])
        #expect(stranger.takePackets().map(\.error) == [-115] && !stranger.isOpen)
    }

    @Test func `a watcher that loses its right is disconnected instead of left waiting`() {
        enableAccess(anonymous: [Right(.leases, .write), Right(.kv, .read)])
        let client = harness.connect(at: 0)
        _ = harness.call(client, .read(.exists, "/a", watches: true))
        harness.apply(
            .access(.setRole(AccessRole(name: AccessRole.anonymous, rights: [Right(.leases, .write)]))), as: .local)
        harness.apply(.put(PutOperation(key: Key(text: "/a"), value: [])), as: .local)
        #expect(!client.isOpen && client.takePackets().isEmpty)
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

    @Test func `a rate limit delays requests and loses none`() {
        enableAccess(anonymous: [Right(.leases, .write)])
        var settings = TokenSettings()
        settings.requestsPerSecond = 1
        harness.apply(.access(.updateToken(id: Array("root".utf8), settings)), as: .local)
        let client = harness.connect(at: 0)
        _ = harness.call(client, .auth("app:" + Self.token))
        client.send(.create("/a"), .create("/b"), .read(.exists, "/b"))
        harness.pass(900)
        #expect(client.takePackets().count == 1 && !harness.exists("/b"))
        harness.pass(1400)
        #expect(client.takePackets().map(\.error) == [0, 0])
    }

    @Test func `writes and denials are audited, and other reads are not`() {
        harness.gateways[0].isAuditing = true
        let owner = harness.connect(at: 1)
        owner.send(.auth("u:p"), .create("/secret", scheme: "auth"))
        let client = harness.connect(at: 0)
        client.send(
            .create("/a"), .set("/secret", ""), .set("/a", ""), .read(.getData, "/a"), .read(.getData, "/secret"))
        harness.pass(10)
        var lines: [String] = []
        for case .audit(let entry) in harness.gateways[0].notices {
            let age = entry.revision.map { harness.cluster.state.revision.rawValue - $0.rawValue }
            lines.append(
                "\(entry.method) \(entry.path) \(entry.result) \(entry.isDenial) \(age.map(String.init) ?? "-")")
        }
        #expect(
            lines == [
                "zookeeper openSession  ok false 2", "zookeeper create /a ok false 1",
                "zookeeper setData /secret noAuth true -", "zookeeper setData /a ok false 0",
                "zookeeper getData /secret noAuth true -",
            ])
    }

    @Test func `four-letter words need the right to read the cluster's status`() {
        #expect(word("srvr").contains("\nMode: leader\n") && word("mntr\n").contains("zk_server_state\tleader\n"))
        #expect(word("dump") == "dump is not executed because it is not in the whitelist.\n")
        enableAccess(anonymous: [])
        #expect(word("ruok") == "imok" && word("cons").hasSuffix("needs the right cluster:read.\n"))
    }

    @Test func `a plaintext client gets no session where TLS is required`() {
        let client = harness.open(at: 0)
        client.channel.lacksTLS = true
        client.greet()
        harness.pass(10)
        #expect(!client.isOpen && client.takeOutput().isEmpty && harness.reports == ["this port requires TLS"])
    }

    @Test func `a value just over the limit is refused, and a far larger packet ends the connection`() {
        let client = harness.connect(at: 0)
        client.send(
            .create("/" + String(repeating: "n", count: 4095)), .create("/" + String(repeating: "n", count: 4096)))
        client.send(
            .set("/", String(repeating: "v", count: 1 << 20)), .set("/", String(repeating: "v", count: 1 << 20 + 1)))
        harness.pass(20)
        #expect(client.takePackets().map(\.error) == [0, -8, 0, -8])
        client.send(bytes: [0, 0x20, 0, 0])
        harness.pass(1)
        #expect(!client.isOpen)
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

    @Test func `a connection that says nothing is closed after ten seconds`() {
        let client = harness.open(at: 0)
        harness.pass(9900)
        #expect(client.isOpen)
        harness.pass(300)
        #expect(!client.isOpen)
    }
}
