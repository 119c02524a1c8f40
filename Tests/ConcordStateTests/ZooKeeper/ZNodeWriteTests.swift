import ConcordModel
import ConcordState
import Testing

@Suite struct ZNodeWriteTests {
    private var client = ZNodeClient()

    @Test mutating func `each request stands alone and makes a revision only if it writes`() {
        let outcome = client.write([
            [.create("/a")], [.create("/a")], [.check("/a", version: 0)], [], [.set("/a"), .create("/b")],
            [.delete("/b"), .fail(.invalidACL)], [.delete("/a")],
        ])
        #expect(outcome.znodeResults.map(\.error) == [nil, .nodeExists, nil, nil, nil, .invalidACL, nil])
        #expect(client.changes(after: 1) == ["2 created /a", "3 valueChanged /a", "3 created /b", "4 deleted /a"])
        #expect(outcome.result?.status == .sessionWritten && outcome.revision == Revision(4))
    }

    @Test mutating func `a failed multi names its first bad step and leaves no trace`() throws {
        client.run(.create("/c", lifetime: .container()), .create("/c/x"), .create("/t", lifetime: .ttl(50)))
        client.advance(to: 20)
        let hash = client.machine.stateHash
        let result = client.multi(
            .delete("/c/x"), .set("/t", "new"), .create("/e", isEphemeral: true), .create("/s", isSequential: true),
            .setACL("/t", .aliceOnly), .set("/", "root"), .check("/c/x"), .fail(.badArguments))
        #expect(result == .failed(step: 6, .noNode))
        #expect(client.machine.stateHash == hash && client.machine.nextNodeDeadline == 50)
        #expect(client.machine.ephemeralNodes(of: LeaseID(1)).isEmpty)
        try client.reload()
    }

    @Test mutating func `a node's stat counts its writes and its children as ZooKeeper does`() throws {
        client.run(.create("/a", "1"))
        client.wallMilliseconds = 2000
        client.run(.set("/a", "22"), .set("/a", "333", version: 1))
        client.wallMilliseconds = 3000
        client.run(.create("/a/x"), .create("/a/y"), .delete("/a/x"), .set("/a/y"), .setACL("/a", .open))
        var stat = ZNodeStat()
        (stat.createRevision, stat.valueRevision, stat.childRevision) = (2, 4, 7)
        (stat.createdAt, stat.modifiedAt, stat.valueCount, stat.childrenCount) = (1000, 2000, 3, 1)
        (stat.version, stat.childVersion, stat.aclVersion) = (2, 3, 1)
        try client.reload()
        #expect(client["/a"]?.stat == stat)
    }

    @Test mutating func `a null value stays distinct from an empty one`() throws {
        client.run(.create("/a", nil), .create("/b", ""), .create("/c", "x"), .set("/c", nil))
        try client.reload()
        #expect(["/a", "/b", "/c"].map { client[$0]?.text } == [nil, "", nil])
    }

    @Test mutating func `a sequence number counts all children ever created`() throws {
        var names = [client.sequential("/")]
        client.run(.create("/q"))
        names.append(client.sequential("/q/n-"))
        client.run(.create("/q/plain"), .delete("/q/plain"), .delete("/q/n-0000000000"))
        client.machine.put("/q/put")
        try client.reload()
        names.append(client.sequential("/q/"))
        client.machine.delete("/q", recursive: true)
        client.run(.create("/q"))
        names.append(client.sequential("/q/"))
        #expect(names == ["/0000000000", "/q/n-0000000000", "/q/0000000003", "/q/0000000000"])
    }

    @Test mutating func `a sequential name that is taken fails instead of being skipped`() {
        client.run(.create("/q"), .create("/q/0000000001"))
        #expect(client.errors(.create("/q/", isSequential: true)) == [.nodeExists])
    }

    @Test mutating func `a creation checks the parent, its ACL, the name, existence and ephemerality in turn`() {
        client.run(.create("/locked"), .create("/locked/x"), .setACL("/locked", .aliceOnly))
        client.run(.create("/e", isEphemeral: true), .create("/le", acl: .aliceOnly, isEphemeral: true))
        let creations = client.errors(.create("/no/x"), .create("/locked/x"), .create("/e"), .create("/le/x"))
        #expect(creations == [.noNode, .noAuth, .nodeExists, .noAuth])
        #expect(client.errors(.create("/e/x")) == [.noChildrenForEphemerals])
        let invalid = ["/no", "/locked", "/e", "/"].flatMap { client.errors(.failToCreate(parent: Key(text: $0))) }
        #expect(invalid == [.noNode, .noAuth, .badArguments, .badArguments])
    }

    @Test mutating func `a deletion checks the parent, its ACL, existence, the version and children in turn`() {
        client.run(.create("/locked", acl: .aliceOnly), .create("/a"), .create("/a/x"))
        let errors = client.errors(
            .delete("/no/x"), .delete("/locked/no"), .delete("/no", version: 5), .delete("/a", version: 5),
            .delete("/a", version: 0), .delete("/locked", version: 0))
        #expect(errors == [.noNode, .noAuth, .noNode, .badVersion, .notEmpty, nil])
    }

    @Test mutating func `other steps check existence, the ACL and the version in turn`() {
        client.run(.create("/locked", acl: .aliceOnly), .create("/a"))
        for (path, error) in [("/no", ZooKeeperError.noNode), ("/locked", .noAuth), ("/a", .badVersion)] {
            let errors = client.errors(
                .set(path, version: -2), .check(path, version: 1), .setACL(path, .open, version: 1))
            #expect(errors == [error, error, error])
        }
    }

    @Test mutating func `each step of a multi sees the ones before it and keeps its own event`() throws {
        let steps = client.multi(
            .create("/a", "1"), .set("/a", "2", version: 0), .set("/a", "3", version: 1), .delete("/a", version: 2),
            .create("/a", "4"))?.steps
        #expect(steps?.map(\.stat.version) == [0, 1, 2, 0, 0] && steps?[3].stat == ZNodeStat())
        try client.reload()
        let kinds = ["created", "valueChanged", "valueChanged", "deleted", "created"]
        #expect(client.changes(after: 1) == kinds.map { "2 \($0) /a" })
        let values = client.machine.events(after: Revision(1), limit: 1).map(\.value)
        #expect(values == [[0x31], [0x32], [0x33], nil, [0x34]])
    }

    @Test mutating func `past revisions and history pages are right when a multi repeats a path`() throws {
        client.run(.create("/a", "1"))
        client.multi(.set("/a", "2"), .delete("/a"), .create("/a", "3"), .set("/a", "4"))
        client.multi(.create("/b"), .create("/b/x"), .delete("/b/x"), .delete("/b"))
        client.multi(.set("/a", "5"), .delete("/a"))
        client.run(.create("/a", "6"))
        try client.reload()
        let machine = client.machine
        #expect((1...6).map { machine.value("/a", at: $0) } == [nil, "1", "4", "4", nil, "6"])
        #expect((1...6).map { machine.names("/", .subtree, at: $0) } == [[], ["/a"], ["/a"], ["/a"], [], ["/a"]])
        #expect((1...6).map { machine.page("/", .children, .count, at: $0)?.count } == [0, 1, 1, 1, 0, 1])
        let history = machine.pagedHistory(of: Key(text: "/a")).map {
            "\($0.revision.rawValue)=" + String(decoding: $0.value ?? [], as: UTF8.self)
        }
        #expect(history == ["6=6", "5=", "5=5", "3=4", "3=3", "3=", "3=2", "2=1"])
    }

    @Test mutating func `changes are withheld if they are compacted or too many`() {
        client.multi(.create("/a"), .create("/b"))
        client.run(.set("/a"))
        #expect([2, 3].map { client.machine.znodeChanges(after: Revision(1), limit: $0)?.count } == [nil, 3])
        client.advance(to: 1)
        client.machine.set(.historyRevisionsMax, 1)
        #expect(client.changes(after: 1) == nil && client.changes(after: 2) == ["3 valueChanged /a"])
    }

    @Test mutating func `a node from an ordinary put has no times and counts versions from 0`() {
        for value in ["1", "2", "3"] { client.send(.put(PutOperation(key: Key(text: "/a"), value: Array(value.utf8)))) }
        var stat = ZNodeStat()
        (stat.createRevision, stat.valueRevision, stat.childRevision, stat.version, stat.valueCount) = (2, 4, 2, 2, 1)
        #expect(client["/a"] == ZNode(value: [0x33], stat: stat, acl: .open))
        client.run(.set("/a", version: 2), .check("/a", version: 3))
        #expect(client["/a"]?.stat.createdAt == 0 && client["/a"]?.stat.modifiedAt == 1000)
    }

    @Test(arguments: [
        Operation.put(PutOperation(key: Key(text: "/a"), value: [0x32])),
        .increment(IncrementOperation(key: Key(text: "/a"), amount: 1)),
        .transaction(Transaction(success: [.put("/a", "2")])),
        .transaction(Transaction(success: [.put("/a", "0"), .put("/a", "2")])),
    ])
    mutating func `an ordinary write ignores the ACL, keeps it and counts as a write`(operation: Operation) throws {
        client.run(.create("/a", "1"), .setACL("/a", .aliceOnly))
        var expected = try #require(client["/a"])
        (expected.value, expected.stat.version) = ([0x32], 1)
        (expected.stat.valueRevision, expected.stat.modifiedAt) = (4, 2000)
        client.wallMilliseconds = 2000
        client.send(operation)
        try client.reload()
        #expect(client["/a"] == expected && client.changes(after: 3) == ["4 valueChanged /a"])
    }

    @Test(arguments: [NodeOwner.unspecified, .lifetime(.ttl(5))])
    mutating func `a transaction that deletes and recreates a node yields a new node or a newer version`(
        owner: NodeOwner
    ) throws {
        client.run(.create("/a", acl: .anyone([.read, .write])), .set("/a"))
        let old = try #require(client["/a"])
        client.machine.transact([.delete("/a"), .put("/a", owner: owner)])
        let new = try #require(client["/a"])
        let isNew = new.stat.createRevision > old.stat.createRevision
        #expect(new.stat.version == (isNew ? 0 : 2) && new.acl == (isNew ? .open : old.acl))
        #expect(new.stat.createdAt == (isNew ? 0 : old.stat.createdAt))
    }

    @Test mutating func `a node that is too large or too deep is a bad argument`() {
        client.run(.create("/a", "123"), .create("/a/b"))
        let limits = [SettingValue(.valueBytesMax, 3), SettingValue(.keyBytesMax, 11), SettingValue(.keyLevelsMax, 2)]
        client.send(.changeSettings(limits))
        let errors = client.errors(
            .create("/b", "1234"), .set("/a", "1234"), .create("/12345678901"),
            .create("/x", isSequential: true), .create("/a/b/c"))
        #expect(errors == Array(repeating: .badArguments, count: 5))
        client.run(.create("/1234567890", "123"), .create("/", isSequential: true))
    }

    @Test mutating func `a sequential name beyond the longest possible key is a bad argument`() {
        client.machine.set(.keyBytesMax, UInt64(ModelLimits.keyBytesMax))
        let longest = "/" + String(repeating: "a", count: ModelLimits.keyBytesMax - 1)
        #expect(client.errors(.create(longest, isSequential: true), .create(longest)) == [.badArguments, nil])
    }

    @Test mutating func `a full state exceeds the quota but still allows deletions`() {
        client.machine.set(.stateNodesMax, 2)
        #expect(client.multi(.create("/a"), .create("/b"), .create("/c")) == .failed(step: 2, .quotaExceeded))
        client.run(.create("/a"), .create("/b"))
        client.machine.set(.stateBytesMax, 1)
        let errors = client.errors(.set("/a", "more"), .setACL("/a", .aliceOnly), .delete("/b"), .create("/b"))
        #expect(errors == [.quotaExceeded, .quotaExceeded, nil, .quotaExceeded])
    }

    @Test mutating func `a guarded path cannot be written`() {
        client.run(.create("/g"), .create("/g/x"), .create("/q"))
        for path in ["/g", "/q/0000000000"] { client.send(.pathGuard(.set(Key(text: path), lock: Key(text: "/l")))) }
        let errors = client.errors(
            .create("/g/y"), .set("/g"), .setACL("/g/x", .open), .delete("/g/x"), .create("/q/", isSequential: true))
        #expect(errors == Array(repeating: .noAuth, count: 5))
        client.run(.check("/g/x"), .create("/g2"))
    }
}
