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

/// What tokens and rights mean for sessions, the log and the audit log.
@Suite struct ZooKeeperRightsTests {
    let harness = ZooKeeperHarness()
    private let old = TokenText.token(id: "app", secret: String(repeating: "a", count: 64))
    private let new = TokenText.token(id: "app", secret: String(repeating: "b", count: 64))
    private let app = Array("app".utf8)

    /// Anyone may start a session, and the token `app` may write below `/apps/billing`.
    init() {
        let sessions = Right(.leases, .write)
        change(.initialize(id: Array("root".utf8), digest: SHA256.digest([]), .closed))
        change(.setRole(AccessRole(name: AccessRole.anonymous, rights: [sessions])))
        change(.setRole(AccessRole(name: app, rights: [sessions, Right(.kv, .write, Key(text: "/apps/billing"))])))
        change(.createToken(id: app, .digest(SHA256.digest(ArraySlice(old.utf8))), settings))
        for path in ["/apps", "/apps/billing"] {
            harness.apply(.put(PutOperation(key: Key(text: path), value: [1])), as: .local)
        }
    }

    private var settings: TokenSettings {
        var settings = TokenSettings()
        settings.roles = [app]
        return settings
    }

    private func change(_ operation: AccessOperation) { harness.apply(.access(operation), as: .local) }

    private func rotate() {
        change(.rotateToken(id: app, digest: SHA256.digest(ArraySlice(new.utf8)), overlapMilliseconds: 0))
    }

    private func errors(_ client: ZooKeeperClient, _ requests: ZooKeeperClient.Request...) -> [Int32] {
        for request in requests { client.send(request) }
        harness.pass(50)
        return client.takePackets().map(\.error)
    }

    @Test(arguments: [false, true])
    func `a session ends with its token, even if it is resumed without the token`(rotates: Bool) {
        let first = harness.connect(at: 0)
        #expect(errors(first, .auth("zk:" + old), .create("/apps/billing/leader", flags: 1)) == [0, 0])
        let second = harness.connect(at: 1, resuming: first)
        if rotates { rotate() } else { change(.revokeToken(app)) }
        #expect(errors(second, .ping).isEmpty && !second.isOpen)
        #expect(harness.connect(at: 2, resuming: first).session == 0)
        // The holder may be working until it notices.
        #expect(harness.exists("/apps/billing/leader"))
        harness.pass(3500)
        #expect(!harness.exists("/apps/billing/leader"))
    }

    @Test func `a session with a token survives a snapshot`() throws {
        #expect(errors(harness.connect(at: 0), .auth("zk:" + old), .create("/apps/billing/a")) == [0, 0])
        var (writer, reader) = (StateImageWriter(harness.state), StateImageReader())
        while let piece = writer.next(bytes: 1 << 12) { try reader.read(piece) }
        #expect(try reader.finish().stateHash == harness.state.stateHash)
    }

    @Test(arguments: ["", ":password"]) func `a token in place of the user counts, and is not stored`(rest: String) {
        #expect(
            errors(harness.connect(at: 0), .auth(old + rest), .create("/apps/billing/a", scheme: "auth")) == [0, 0])
        let ids = harness.state.znode(Key(text: "/apps/billing/a"))?.acl.entries.map(\.identity.id)
        #expect(ids == [Array("app:token".utf8)])
    }

    @Test func `a client keeps its ACLs when its token is rotated`() {
        #expect(
            errors(harness.connect(at: 0), .auth("zk:" + old), .create("/apps/billing/a", scheme: "auth")) == [0, 0])
        rotate()
        #expect(errors(harness.connect(at: 1), .auth("zk:" + new), .read(.getData, "/apps/billing/a")) == [0, 0])
    }

    @Test func `a token bound to the port gives its rights to that port's anonymous clients only`() {
        change(.createToken(id: Array("port".utf8), .certificate(Array("port:zookeeper".utf8)), settings))
        change(.deleteRole(AccessRole.anonymous))
        let client = harness.connect(at: harness.follower)
        #expect(errors(client, .create("/apps/billing/a", flags: 1), .create("/a")) == [0, -102])
        for _ in 0..<80 { #expect(errors(client, .ping) == [0]) }
        #expect(harness.gateways[0].caller(onPort: "dns") == .anonymous)
        harness.apply(.delete(DeleteOperation(key: Key(text: "/apps/billing/a"))))
        #expect(harness.exists("/apps/billing/a"))
    }

    /// Gives the port's clients the root, as the guide does, and the right to read `/apps/billing` by name.
    private func openPort() -> ZooKeeperClient {
        let rights = [Right(.leases, .write), Right(.kv, .write), Right(.kv, .read, Key(text: "/apps/billing"))]
        change(.setRole(AccessRole(name: app, rights: rights)))
        change(.createToken(id: Array("port".utf8), .certificate(Array("port:zookeeper".utf8)), settings))
        return harness.connect(at: harness.follower)
    }

    private func putNatively(_ path: String, lifetime: NodeLifetime? = nil) {
        var put = PutOperation(key: Key(text: path), value: [1])
        if let lifetime { put.owner = .lifetime(lifetime) }
        harness.apply(.put(put), as: .local)
        #expect(harness.exists(path))
    }

    @Test func `the port's anonymous clients reach native nodes only below a prefix that their role names`() {
        let client = openPort()
        for path in ["/timed", "/apps/timed"] { putNatively(path, lifetime: NodeLifetime(.ttl, milliseconds: 60_000)) }
        #expect(
            errors(client, .create("/own"), .create("/own/a"), .set("/own/a", "v"), .read(.getData, "/own/a")) == [
                0, 0, 0, 0,
            ])
        putNatively("/own/native")
        let before = harness.state.revision
        for path in ["/apps", "/timed", "/apps/timed", "/own/native"] {
            let reads = errors(client, .read(.getData, path), .read(.getChildren, path), .read(.getACL, path))
            let writes = errors(client, .set(path, "x"), .path(.delete, path, -1), .create(path + "/new"))
            #expect(reads + writes == Array(repeating: -102, count: 6), "\(path)")
        }
        #expect(harness.state.revision == before)
        #expect(errors(client, .read(.getData, "/apps/billing"), .set("/apps/billing", "x")) == [0, -102])
        #expect(errors(client, .auth("zk:" + old), .read(.getData, "/apps")) == [0, 0])
    }

    @Test func `the port's anonymous clients hear nothing of native nodes, and stay connected`() {
        let client = openPort()
        #expect(errors(client, .path(.addWatch, "/", 1)) == [0])
        putNatively("/secret")
        harness.apply(.delete(DeleteOperation(key: Key(text: "/secret"))), as: .local)
        putNatively("/apps/billing/named")
        harness.pass(50)
        #expect(client.takePackets().map(\.summary) == ["event 1 /apps/billing/named"] && client.isOpen)
    }

    @Test func `the port's anonymous clients may make an empty container at the top, but put no data there`() {
        let client = openPort()
        let container = ZooKeeperClient.Request.write(ZooKeeperWrite(.createContainer, "/locks", [], mode: 4))
        #expect(errors(client, container, .create("/locks/a"), .set("/locks", "data")) == [0, 0, -102])
    }
}
