import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation
import Testing

@Suite struct ToolBatchTests {
    private let member = MemberTransport()
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func run(_ words: String...) async -> ToolRun { await ToolRun.run(words, on: member) }

    @Test func `an import, its repetition and an export each take a few requests for a thousand files`() async throws {
        for index in 0..<1100 { try directory.write("in/\(index % 3)/f\(index)", [UInt8(index % 256)]) }
        try directory.write("in/large", [UInt8](repeating: 0xFF, count: 100_000))
        let commands = [
            ["import", "\(directory.path)/in", "/d"], ["import", "\(directory.path)/in", "/d"],
            ["export", "/d", "\(directory.path)/out"],
        ]
        for (words, unchanged) in zip(commands, [nil, 1101, nil]) {
            let before = member.requests.count
            let run = await ToolRun.run(words + ["--json"], on: member)
            #expect(run.code == .success, "\(run.errorOutput)")
            #expect(member.requests.count - before <= 8)
            #expect(["files", "directories", "unchanged"].map { run.json[$0] as? Int } == [1101, 4, unchanged])
        }
        #expect(try directory.contents(of: "out") == directory.contents(of: "in"))
    }

    @Test func `a refused file costs only itself, and its directories are still created`() async throws {
        member.limitValues(to: 10)
        #expect(await run("guard", "/d/f7", "--lock", "/lock").code == .success)
        for index in 0..<20 { try directory.write("f\(index)", "x") }
        try directory.write("a/b/large", "12345678901")
        let run = await run("import", directory.path, "/d", "--json")
        let skipped = (run.json["skipped"] as? [[String: String]] ?? []).map { $0["name"]?.split(separator: "/").last }
        #expect(run.code == .partial)
        #expect(skipped == ["large", "f7"])
        #expect(!run.errorOutput.contains("then["))
        #expect(["files", "directories"].map { run.json[$0] as? Int } == [19, 3])
        #expect(member.values["/d/a/b"] == .some(nil))
    }

    @Test func `a batch erases no value, also if it may not read`() async throws {
        #expect(await run("put", "/d/empty", "kept", "-p").code == .success)
        try FileManager.default.createDirectory(atPath: "\(directory.path)/empty", withIntermediateDirectories: true)
        for name in ["a", "z"] { try directory.write(name, "x") }
        member.setFault { $0.method == "GET" ? .answer(TransportReply(status: 403)) : nil }
        #expect(await run("import", directory.path, "/d").code == .success)
        #expect(member.values["/d/empty"] == [UInt8]("kept".utf8))
        #expect(member.values["/d/z"] == [UInt8]("x".utf8))
    }

    @Test func `batches shrink to the cluster's limit of changed nodes`() async throws {
        let _: Problem? = member.ask(
            "/v1/cluster/settings", method: "PUT", body: #"{"settings":{"nodes_changed_max":100}}"#)
        for index in 0..<300 { try directory.write("f\(index)", "x") }
        #expect(await run("import", directory.path, "/d").code == .success)
        #expect(member.values.count == 302)
        #expect(member.count("POST /v1/txn") == 7)
    }

    @Test func `an export reads the nodes one by one if its revision has become too costly to list`() async throws {
        let long = String(repeating: "x", count: 255)
        for name in ["a", long] { #expect(await run("put", "/d/\(name)", "1", "-p").code == .success) }
        let refusal = TransportReply(status: 429, body: Array(#"{"code":"limit_exceeded","retryable":false}"#.utf8))
        member.setFault { $0.sent.target.contains("values") ? .answer(refusal) : nil }
        #expect(await run("export", "/d", directory.path).code == .success)
        #expect(try directory.contents() == ["a": [0x31], long: [0x31]])
    }

    @Test func `a listing's JSON is what Foundation encodes`() async throws {
        for name in ["é", #"a"b\"#, "a/b"] { #expect(await run("put", "/d/\(name)", "1", "-p").code == .success) }
        #expect(await run("put", "/d/timed", "1", "--ttl", "1h").code == .success)
        for (path, count) in [("/d", 5), ("/d/timed", 0)] {
            let run = await run("tree", path, "--json")
            let listing = try #require(JSONDocument.decodeReply(ListingDocument.self, from: run.outputBytes))
            #expect(listing == member.ask("/v1/kv\(path)?children&recursive"))
            #expect(listing.nodes.count == count)
            #expect(run.outputBytes == JSONDocument.encode(listing) + [0x0A])
        }
    }

    @Test func `a tree keeps names apart that differ only in their bytes, also at an old revision`() async {
        var revision = ""
        for path in ["/d/\u{E9}/a", "/d/e\u{301}/b", "/d/\u{301}"] {
            revision = await run("put", path, "1", "-p").output.filter(\.isNumber)
        }
        #expect(await run("rm", "-r", "/d").code == .success)
        let lines = "/d\n├── e\u{301}\n│   └── b\n├── \u{E9}\n│   └── a\n└── \u{301}\n"
        #expect(await run("tree", "/d", "--at", revision).outputBytes == Array(lines.utf8))
    }
}
