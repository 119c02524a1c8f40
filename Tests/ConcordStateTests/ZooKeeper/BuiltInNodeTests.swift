import ConcordModel
import ConcordState
import Testing

@Suite struct BuiltInNodeTests {
    private static let reserved = ["/zookeeper", "/zookeeper/config", "/zookeeper/quota"]
    private var client = ZNodeClient()

    @Test func `a fresh state shows ZooKeeper's built-in nodes to ZooKeeper clients only`() {
        let nodes = (["/"] + Self.reserved).compactMap { client[$0] }
        #expect(nodes.map(\.text) == ["", "", "", ""] && nodes.map(\.acl) == [.open, .open, .anyone(.read), .open])
        let counters = nodes.map(\.stat).map { [$0.version, $0.childVersion, $0.aclVersion, Int32($0.childrenCount)] }
        #expect(counters == [[0, -1, 0, 1], [0, -2, 0, 2], [0, 0, -1, 0], [0, 0, 0, 0]])
        #expect(client.children("/") == ["zookeeper"] && client.children("/zookeeper") == ["config", "quota"])
        #expect(["/", "/zookeeper"].map { client.machine.descendantsCount(of: Key(text: $0)) } == [3, 2])
        #expect(client.machine.names("/", .subtree) == [] && client.machine.node("/zookeeper") == nil)
    }

    @Test(arguments: reserved) mutating func `a built-in node is read-only`(path: String) {
        let hash = client.machine.stateHash
        #expect(client.errors(.delete(path), .create(path), .check(path)) == [.badArguments, .nodeExists, nil])
        let error: ZooKeeperError = path == "/zookeeper/config" ? .noAuth : .badArguments
        #expect(client.errors(.set(path), .setACL(path, .open), .create(path + "/x")) == [error, error, error])
        #expect(client.machine.stateHash == hash)
    }

    @Test mutating func `a real node at the reserved path takes the place of the built-in ones`() {
        client.machine.put("/zookeeper/x", parents: true)
        #expect(client.children("/") == ["zookeeper"] && client.children("/zookeeper") == ["x"])
        #expect(client["/zookeeper/quota"] == nil && client["/"]?.stat.childrenCount == 1)
        #expect(client.machine.descendantsCount(of: .root) == 2)
        client.machine.delete("/zookeeper", recursive: true)
        #expect(client.children("/zookeeper") == ["config", "quota"])
    }

    @Test mutating func `the root has a value and an ACL, but cannot be created or deleted`() throws {
        #expect(client.errors(.create(""), .delete("/")) == [.nodeExists, .badArguments])
        client.run(.set("/", "1", version: 0), .set("/", "22", version: 1), .setACL("/", .aliceOnly, version: 0))
        try client.reload()
        var stat = ZNodeStat()
        (stat.valueRevision, stat.modifiedAt, stat.valueCount) = (3, 1000, 2)
        (stat.version, stat.aclVersion, stat.childVersion, stat.childrenCount) = (2, 1, -1, 1)
        #expect(client["/"] == ZNode(value: [0x32, 0x32], stat: stat, acl: .aliceOnly))
        #expect(client.changes(after: 1) == ["2 valueChanged /", "3 valueChanged /"])
        #expect(client.errors(.create("/a"), .set("/")) == [.noAuth, .noAuth])
    }

    @Test mutating func `the root's value and ACL show in no listing or count`() {
        client.run(.create("/a"), .set("/", "1"), .setACL("/", .anyone([.read, .create])), .create("/b"))
        let machine = client.machine
        for scope in [ListQuery.Scope.children, .subtree] {
            #expect(machine.names("/", scope) == ["/a", "/b"] && machine.names("/", scope, at: 4) == ["/a"])
            #expect([4, 5].map { machine.page("/", scope, .count, at: $0)?.count } == [1, 2])
        }
        #expect(machine.node("/")?.childrenCount == 2 && machine.descendantsCount(of: .root) == 5)
        #expect(client.children("/") == ["a", "b", "zookeeper"])
    }

    @Test mutating func `the root's value does not count as a node`() {
        client.run(.set("/", "1"))
        #expect(client.machine.nodesCount == 0)
    }

    @Test mutating func `service instances are out of reach`() {
        let instance = ServiceInstanceKey(service: Array("web".utf8), id: Array("1".utf8))
        #expect(client.send(.service(.register(instance, LeaseID(1), document: [7]))).code == nil)
        let (path, hash) = (instance.key.text, client.machine.stateHash)
        let errors = client.errors(
            .set(path), .setACL(path, .open), .check(path), .delete(path), .create("services/web/2"),
            .create("services"), .create(path + "/x"))
        #expect(errors.count == 7 && !errors.contains(nil))
        for other in [path, "services/web/2", "services"] {
            #expect(client.importNodes(ImportedNode(other), overwrites: true).code != nil)
        }
        #expect(client.machine.stateHash == hash && client[path] == nil && client.readError(path) == .noNode)
        #expect(client.children("services/web").isEmpty && client.children("/") == ["zookeeper"])
        #expect(client.machine.descendantsCount(of: .root) == 3 && client.readError("services") == .noNode)
        #expect(client.machine.ephemeralNodes(of: LeaseID(1)).isEmpty && client.changes(after: 1) == [])
    }
}
