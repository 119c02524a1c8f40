import ConcordModel
import ConcordState
import Testing

@Suite struct ZNodeAccessTests {
    private var client = ZNodeClient()

    @Test(arguments: 0..<5) mutating func `each permission allows exactly one kind of step`(bit: Int) {
        client.run(.create("/a"), .create("/a/x"), .setACL("/a", .anyone(.init(rawValue: 1 << UInt32(bit)))))
        #expect(client.readError("/a") == (bit == 0 ? nil : .noAuth))
        let errors = client.errors(.check("/a"), .set("/a"), .create("/a/y"), .delete("/a/x"), .setACL("/a", .open))
        #expect(errors == (0..<5).map { $0 == bit ? nil : .noAuth })
    }

    @Test mutating func `an ACL admits its identities and does not extend to children`() {
        client.run(.create("/a", acl: .aliceOnly))
        client.identities = [.alice]
        client.run(.create("/a/x"), .set("/a"))
        client.identities = [ACLIdentity(.digest, Array("alice:other".utf8))]
        #expect(client.errors(.set("/a"), .set("/a/x"), .create("/a/x/y")) == [.noAuth, nil, nil])
    }

    @Test mutating func `a new ACL changes only the ACL version, yet is a put in the history`() throws {
        client.run(.create("/a", "1"), .set("/a", "2"))
        var expected = try #require(client["/a"])
        client.wallMilliseconds = 2000
        client.run(.setACL("/a", .open, version: 0), .setACL("/a", .aliceOnly, version: 1))
        (expected.acl, expected.stat.aclVersion) = (.aliceOnly, 2)
        try client.reload()
        #expect(client["/a"] == expected && client.changes(after: 3) == [])
        #expect(client.events(after: 3) == ["4 put /a client", "5 put /a client"])
    }

    @Test mutating func `a change carries the ACL that its node had at the time`() throws {
        client.run(.create("/a"))
        client.multi(.set("/a"), .setACL("/a", .anyone(.write)), .set("/a"), .delete("/a"))
        client.run(.create("/a", acl: .aliceOnly))
        try client.reload()
        let acls = client.machine.znodeChanges(after: Revision(1), limit: 100)?.map(\.acl)
        #expect(acls == [.open, .open, .anyone(.write), .anyone(.write), .aliceOnly])
    }

    @Test mutating func `with access control, each step needs a right as well as the ACL`() {
        client.run(.create("/in"), .create("/in/locked", acl: .aliceOnly), .create("/ro"), .create("/out"))
        signIn(with: [Right(.kv, .write, Key(text: "/in")), Right(.kv, .read, Key(text: "/ro"))])
        client.run(.create("/in/x"), .set("/in"), .setACL("/in/x", .open), .delete("/in/x"), .check("/ro"))
        let errors = client.errors(
            .set("/in/locked"), .set("/ro"), .setACL("/ro", .open), .delete("/ro"), .create("/ro/x"), .check("/out"),
            .create("/in", isSequential: true), .set("/"), .check("/missing"))
        #expect(errors == Array(repeating: .noAuth, count: 9))
        #expect(client.multi(.create("/in/y"), .set("/out")) == .failed(step: 1, .noAuth))
        let reads = ["/in", "/ro", "/out", "/in/locked", "/in/y"].map { client.readError($0) }
        #expect(reads == [nil, nil, .noAuth, .noAuth, .noNode])
        #expect(client.importNodes(ImportedNode("/in/z"), ImportedNode("/out/z")).code == .forbidden)
    }

    @Test mutating func `the admin right on a path bypasses the ACLs there and nowhere else`() {
        client.run(.create("/mine", acl: .aliceOnly), .create("/other", acl: .aliceOnly))
        signIn(with: [Right(.kv, .admin, Key(text: "/mine")), Right(.kv, .write)])
        client.run(.check("/mine"), .set("/mine"), .create("/mine/x"), .delete("/mine/x"), .setACL("/mine", .aliceOnly))
        #expect(client.errors(.set("/other"), .create("/other/x")) == [.noAuth, .noAuth])
        #expect(["/mine", "/other"].map { client.readError($0) } == [nil, .noAuth])
    }

    @Test mutating func `a session cannot write after its token is revoked`() {
        signIn(with: [Right(.kv, .admin)])
        let revoke = Operation.access(.revokeToken(Array("app".utf8)))
        _ = client.machine.apply(Command(operation: revoke, principal: Principal.local.bytes, featureLevel: 3))
        client.multi(.create("/a"))
        #expect(client["/a"] == nil && client.readError("/") != nil)
    }

    /// Turns access control on, and opens a session with a token that has `rights`.
    @Test mutating func `the revision is raised only from level 6, only upwards, and only with cluster:admin`() throws {
        let raise = Operation.zooKeeper(.raiseRevision(Revision(1 << 40)))
        #expect(raise.featureLevel == 6)
        client.send(.raiseFeatureLevel(6))
        client.run(.create("/old"))
        signIn(with: [Right(.kv, .admin), Right(.cluster, .write)])
        #expect(client.send(raise).code == .forbidden && client.revision < 10)
        client.principal = .local
        client.send(raise)
        client.send(.zooKeeper(.raiseRevision(Revision(5))))
        try client.reload()
        client.importNodes(ImportedNode("/new"))
        #expect(client["/new"]?.stat.createRevision == 1 << 40 + 1 && client["/old"] != nil)
    }

    @Test mutating func `a deleted node's last ACL outlasts a new node at its path, also in an image`() throws {
        client.run(.create("/a", "secret"))
        let written = client.machine.revision
        client.run(.setACL("/a", .aliceOnly))
        client.run(.delete("/a"))
        client.run(.create("/a", "open"))
        for _ in 0..<2 {
            let shown = [written, client.machine.revision].map {
                client.machine.showsValue(of: Key(text: "/a"), writtenAt: $0, to: nil)
            }
            #expect(shown == [false, true])
            try client.reload()
        }
    }

    private mutating func signIn(with rights: [Right]) {
        let (name, digest) = (Array("app".utf8), ZNodeClient.digest)
        client.principal = .local
        client.send(.access(.initialize(id: Array("admin".utf8), digest: digest, .closed)))
        client.send(.access(.setRole(AccessRole(name: name, rights: rights + [Right(.leases, .write)]))))
        client.send(.access(.createToken(id: name, .digest(digest), TokenSettings(roles: [name]))))
        client.principal = Principal(token: name, digest: digest)
        #expect(client.openSession().code == nil)
    }
}
