import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel
import Foundation
import Synchronization
import Testing

/// Tests `concord import-zookeeper` between a mock ensemble and a mock cluster. `Tests/EndToEnd/ZooKeeper/test_import.py` uses real ones.
@Suite struct ToolZooKeeperTests {
    private typealias Node = MockEnsemble.Node

    /// Keeps imported nodes, and refuses those that exist or have no parent.
    private final class Target: ConcordTransport {
        let nodes = Mutex(["/": ImportedNode(key: .root, value: nil)])
        /// The paths in the order of their writes.
        let writes = Mutex<[String]>([])
        let revision = Atomic<UInt64>(0)
        let mayRaise = Atomic(true)

        func send(_ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration) async -> TransportReply
        {
            let body = String(decoding: request.body ?? [], as: UTF8.self)
            if let least = body.firstMatch(of: /"min_revision":(\d+)/).flatMap({ UInt64($0.1) }) {
                guard mayRaise.load(ordering: .relaxed) else { return reply(403, Problem(.forbidden, "refused")) }
                revision.store(least, ordering: .relaxed)
                return reply(200, ImportDocument(revision: least, importedCount: 0))
            }
            guard let parsed = try? ParsedImport(request.body ?? []) else {
                return reply(200, SettingsDocument(settings: ["value_bytes_max": 100, "nodes_changed_max": 8]))
            }
            return nodes.withLock { nodes in
                var next = nodes
                for (index, node) in parsed.nodes.enumerated() {
                    let isOrphan = node.key.parent.map { next[$0.text] == nil } ?? false
                    if next.updateValue(node, forKey: node.key.text) != nil && !parsed.overwrites || isOrphan {
                        let problem = Problem(isOrphan ? .parentNotFound : .alreadyExists, "refused")
                        return reply(problem.status, problem.at(index, of: "nodes"))
                    }
                }
                nodes = next
                writes.withLock { $0 += parsed.nodes.map(\.key.text) }
                return reply(200, ImportDocument(revision: 1, importedCount: UInt64(parsed.nodes.count)))
            }
        }

        func close() {}

        subscript(path: String) -> ImportedNode? { nodes.withLock { $0[path] } }

        private func reply(_ status: Int, _ document: some Encodable) -> TransportReply {
            TransportReply(status: status, headers: [], body: JSONDocument.encode(document))
        }
    }

    private let target = Target()

    private func run(
        _ nodes: [String: Node], _ arguments: [String] = [], environment: [String: String] = [:],
        fault: @escaping MockEnsemble.Fault = { $1 }
    ) async throws -> ToolRun {
        let source = try MockEnsemble(nodes, fault: fault)
        defer { source.stop() }
        return await run(source, arguments, environment: environment)
    }

    private func run(_ source: MockEnsemble, _ arguments: [String] = [], environment: [String: String] = [:]) async
        -> ToolRun
    {
        await ToolRun.run(
            ["import-zookeeper", source.address, "--json"] + arguments, on: target, environment: environment)
    }

    private func skipped(_ run: ToolRun) -> Set<String> {
        Set((run.json["skipped"] as? [[String: String]] ?? []).compactMap { $0["name"] })
    }

    @Test(arguments: ["1", "64"])
    func `nodes keep their metadata, and a parent is written again after its children`(window: String) async throws {
        var nodes = [
            "/": Node(value: [1], createdCount: 9), "/a": Node(value: nil, createdCount: .max),
            "/a/session": Node(owner: 5), "/a/kerberos": Node(acl: [("sasl", "alice")]),
            "/zookeeper/quota": Node(),
        ]
        for number in 0..<20 { nodes["/a/\(number)"] = Node(value: [0xFF, UInt8(number)]) }
        nodes["/a"]?.extraNames = [[UInt8]("vanished".utf8)]
        let run = try await run(nodes, ["--in-flight", window, "--force"])
        #expect(run.code == .success, "\(run.errorOutput)")
        #expect(["nodes", "ephemeral", "vanished", "unmatched_acls"].map { run.json[$0] as? Int } == [23, 1, 1, 1])
        #expect(run.json["source_changed"] as? Bool == false && run.errorOutput.contains("sasl or x509"))
        var expected = ImportedNode(key: Key(text: "/a"), value: nil)
        (expected.createdAt, expected.modifiedAt, expected.version, expected.aclVersion) = (1000, 2000, 3, 4)
        expected.nextSequence = UInt64(Int32.max)
        #expect(target["/a"] == expected && target["/a/7"]?.value == [0xFF, 7])
        #expect(target["/"]?.value == [1] && target["/"]?.nextSequence == 9)
        let writes = target.writes.withLock { $0.filter { $0 != "/" } }
        #expect(writes.count == 23 && writes.first == "/a" && writes.last == "/a")
    }

    @Test(arguments: [false, true])
    func `nodes that cannot be read or do not fit are named, and the rest is copied`(isDryRun: Bool) async throws {
        let bad = [
            "/secret": Node(secret: "u:p"), "/masked": Node(acl: [("digest", "u:x")]),
            "/scheme": Node(acl: [("custom", "u")]), "/time": Node(createdAt: -1),
            "/large": Node(value: [UInt8](repeating: 0, count: 101)), "/" + String(repeating: "n", count: 4096): Node(),
        ]
        let good = ["/good": Node(extraNames: [[], [0x2E], [0x61, 0x2F, 0x62], [0xFF]]), "/large/below": Node()]
        let run = try await run(bad.merging(good) { first, _ in first }, isDryRun ? ["--dry-run"] : [])
        #expect(run.code == .partial)
        #expect(skipped(run) == Set(bad.keys).union(["/good/", "/good/.", "/good/a/b", "/good/\u{FFFD}"]))
        #expect(run.errorOutput.contains("value_bytes_max (100); anything below it is skipped too"))
        #expect(target.writes.withLock { Set($0) } == (isDryRun ? [] : ["/", "/good"]))
    }

    @Test func `a session that still owns a node is named, and the rest is copied`() async throws {
        let nodes = ["/a": Node(), "/a/lock": Node(owner: 0x5E)]
        #expect(try await run(nodes, ["--dry-run"]).code == .success)
        let held = try await run(nodes)
        #expect(held.code == .partial && held.errorOutput.contains("0x5e owns /a/lock"), "\(held.errorOutput)")
        #expect(target["/a"] != nil && target["/a/lock"] == nil)
    }

    @Test func `the revision rises above the zxid before the first write, unless that is waived`() async throws {
        target.mayRaise.store(false, ordering: .relaxed)
        let refused = try await run(["/a": Node()])
        #expect(refused.code != .success && refused.errorOutput.contains("--allow-lower-revisions"))
        #expect(target.writes.withLock { $0.isEmpty })
        #expect(try await run(["/a": Node()], ["--dry-run"]).code == .success)
        #expect(try await run(["/a": Node()], ["--allow-lower-revisions"]).code == .success)
        target.mayRaise.store(true, ordering: .relaxed)
        #expect(try await run(["/b": Node()]).code == .success)
        let revision = target.revision.load(ordering: .relaxed)
        #expect(revision > 7)
    }

    @Test func `a path in the connection string comes before PATH`() async throws {
        let source = try MockEnsemble(["/kafka": Node(), "/kafka/a": Node(value: [1]), "/a": Node(value: [2])])
        defer { source.stop() }
        let run = await ToolRun.run(["import-zookeeper", source.address + "/kafka", "/a", "--to", "/x"], on: target)
        #expect(run.code == .success && target["/x"]?.value == [1], "\(run.errorOutput)")
    }

    @Test func `credentials come from a file or the environment`() async throws {
        let (nodes, directory) = (["/a": Node(secret: "u:p w")], try TemporaryDirectory())
        try directory.write("digest", "\u{FEFF}other:1\r\nu:p w\r\n")
        #expect(try await run(nodes, ["--dry-run", "--digest-file", "\(directory.path)/digest"]).code == .success)
        #expect(try await run(nodes, environment: ["CONCORD_ZOOKEEPER_DIGEST": "u:p w"]).code == .success)
        let invalid = try await run(nodes, environment: ["CONCORD_ZOOKEEPER_DIGEST": "hunter2"])
        #expect(invalid.code == .failure && !invalid.errorOutput.contains("hunter2"))
    }

    @Test func `an existing node is replaced only on request`() async throws {
        #expect(try await run(["/a": Node(value: [1]), "/a/b": Node()], ["/a"]).code == .success)
        let nodes = ["/a": Node(value: [2]), "/a/b": Node(), "/a/c": Node()]
        let second = try await run(nodes, ["/a"])
        #expect(second.code == .partial && skipped(second) == ["/a", "/a/b"])
        #expect(target["/a"]?.value == [1] && target["/a/c"] != nil)
        #expect(try await run(nodes, ["/a", "--overwrite"]).code == .success)
        #expect(target["/a"]?.value == [2] && !target.writes.withLock { $0.contains("/") })
    }

    @Test func `a subtree can go to another path, also from or to the root`() async throws {
        let nodes = ["/": Node(value: [1]), "/a": Node(value: [2]), "/a/b": Node(), "/a/zookeeper": Node()]
        #expect(try await run(nodes, ["--to", "/x"]).code == .success)
        #expect(target["/x"]?.value == [1] && target["/x/a/b"] != nil && target["/x/zookeeper"] == nil)
        #expect(target["/"]?.value == nil && target["/a"] == nil)
        #expect(skipped(try await run(nodes, ["/a", "--to", "/"])) == ["/a/zookeeper"])
        #expect(target["/"]?.value == [2] && target["/b"] != nil)
        #expect(try await run(nodes, ["--to", "/zookeeper/a"]).code == .usage)
    }

    @Test func `a lost connection is resumed, and a change of the source is reported`() async throws {
        let source = Mutex<MockEnsemble?>(nil)
        let ensemble = try MockEnsemble(["/a": Node(), "/a/b": Node()]) { number, packet in
            guard number == 6 else { return packet }
            source.withLock { $0.take() }?.zxid.store(8, ordering: .relaxed)
            return nil
        }
        defer { ensemble.stop() }
        source.withLock { $0 = ensemble }
        let run = await run(ensemble)
        #expect(run.code == .success && run.json["source_changed"] as? Bool == true && target["/a/b"] != nil)
        let sessions = ensemble.sessionsCount.load(ordering: .relaxed)
        #expect(sessions == 1)
    }

    @Test func `a missing or reserved path copies nothing`() async throws {
        #expect(try await run([:], ["/a"]).code == .failure)
        #expect(try await run([:], ["/zookeeper/quota"]).code == .usage)
        #expect(target.writes.withLock { $0.isEmpty })
    }

    @Test(arguments: 0..<8)
    func `a truncated or overwritten reply never passes as a complete copy`(damaged: Int) async throws {
        let damages: [@Sendable ([UInt8]) -> [UInt8]] = [
            { Array($0.prefix(10)) }, { $0.map { _ in 0xFF } }, { $0.map { _ in 0x7F } },
            { Array($0.prefix(12)) + $0.dropFirst(12).map { _ in 0x80 } },
        ]
        // The replies to the sync have no fields that the last damage could invalidate.
        for damage in damaged == 1 ? Array(damages.dropLast()) : damages {
            let run = try await run(["/a": Node()], ["--dry-run"]) { $0 == damaged ? damage($1) : $1 }
            #expect(run.code == .failure || run.code == .partial, "\(run.output)")
        }
    }
}
