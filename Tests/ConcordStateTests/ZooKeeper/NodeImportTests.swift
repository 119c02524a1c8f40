import ConcordModel
import ConcordState
import Testing

@Suite struct NodeImportTests {
    private var client = ZNodeClient()

    @Test mutating func `an import writes all its nodes in one revision`() throws {
        let outcome = client.importNodes(ImportedNode("/a", nil), ImportedNode("/a/x", "1"), ImportedNode("/b"))
        #expect(outcome.result?.status == .nodesImported && outcome.result?.number == 3 && client.revision == 2)
        try client.reload()
        #expect(client.changes(after: 1) == ["2 created /a", "2 created /a/x", "2 created /b"])
        #expect(["/a", "/a/x", "/b"].map { client[$0]?.text } == [nil, "1", ""])
    }

    @Test mutating func `one bad node refuses the whole import`() {
        client.run(.create("/old"), .create("/e", isEphemeral: true))
        client.machine.set(.valueBytesMax, 3)
        client.send(.pathGuard(.set(Key(text: "/g"), lock: Key(text: "/l"))))
        let (hash, good) = (client.machine.stateHash, ImportedNode("/new", lifetime: .ttl(5), nextSequence: 9))
        let codes = [ImportedNode("/no/x"), ImportedNode("/e/x"), ImportedNode("/big", "1234"), ImportedNode("/g")].map
        {
            client.importNodes(good, $0, overwrites: true).code
        }
        #expect(codes == [.parentNotFound, .parentIsEphemeral, .tooLarge, .guarded])
        #expect(client.importNodes(good, ImportedNode("/old")).code == .alreadyExists)
        #expect(client.importNodes(good, ImportedNode("/e"), overwrites: true).code != nil)
        #expect(client.machine.stateHash == hash && client.machine.nextNodeDeadline == nil)
    }

    @Test(arguments: ["/new", "/old", "/"], [0, 41, -7, Int32.max])
    mutating func `an import keeps times, versions and the ACL`(path: String, version: Int32) throws {
        client.run(.create("/old"), .set("/old"), .setACL("/old", .open))
        var node = ImportedNode(path, "v")
        (node.createdAt, node.modifiedAt, node.version, node.aclVersion) = (11, 22, version, version)
        node.acl = .aliceOnly
        client.importNodes(node, overwrites: true)
        try client.reload()
        let found = try #require(client[path])
        #expect(found.text == "v" && found.acl == .aliceOnly && found.stat.valueRevision == 5)
        #expect([found.stat.createdAt, found.stat.modifiedAt] == [11, 22])
        client.identities = [.alice]
        client.run(.set(path, version: version), .setACL(path, .open, version: version))
        #expect(client[path]?.stat.version == version &+ 1 && client[path]?.stat.aclVersion == version &+ 1)
    }

    @Test(arguments: ["/q", ""])
    mutating func `a parent that is sent again after its children continues exactly at its number`(path: String) throws
    {
        let parent = ImportedNode(path, nextSequence: 70)
        client.importNodes(parent, ImportedNode(path + "/a"), ImportedNode(path + "/b"), overwrites: true)
        client.importNodes(parent, overwrites: true)
        try client.reload()
        #expect(client.sequential(path + "/") == path + "/0000000070")
    }

    @Test mutating func `the next sequential number is at least the imported one and never goes back`() throws {
        client.importNodes(ImportedNode("/p", nextSequence: 70), ImportedNode("/p/a"))
        let name = try #require(client.sequential("/p/") as String?)
        #expect(name >= "/p/0000000070")
        client.run(.create("/q"), .create("/q/a"), .create("/q/b"))
        client.importNodes(ImportedNode("/q", nextSequence: 1), overwrites: true)
        #expect(client.sequential("/q/") == "/q/0000000002" && client["/q"]?.stat.childrenCount == 3)
    }

    @Test mutating func `imported lifetimes count from the import`() {
        client.advance(to: 100)
        client.importNodes(
            ImportedNode("/t", lifetime: .ttl(50)), ImportedNode("/c", lifetime: .container()), ImportedNode("/c/x"))
        client.run(.delete("/c/x"))
        #expect(client.machine.names("/") == ["/t"] && client.machine.nextNodeDeadline == 150)
        client.importNodes(ImportedNode("/t"), overwrites: true)
        #expect(client.machine.node("/t")?.kind == .persistent && client.machine.nextNodeDeadline == nil)
    }
}
