import ConcordClient
import ConcordCommandLine
import ConcordTool
import Foundation
import Testing

@Suite struct ToolTransferTests {
    private func run(_ words: [String], on tree: MemberTransport) async -> ToolRun {
        await ToolRun.run(words, on: tree)
    }

    @Test func `import followed by export reproduces a directory`() async throws {
        let tree = MemberTransport()
        let directory = try TemporaryDirectory()
        for index in 0..<1200 { try directory.write("many/\(index % 7)/f\(index)", "value \(index)") }
        try directory.write("bytes", [UInt8](0...255))
        try directory.write("empty file", [])
        try directory.write("ü/a b%2F?#", "odd")
        try FileManager.default.createDirectory(atPath: "\(directory.path)/empty", withIntermediateDirectories: true)
        tree.awaitOverlap(of: "POST /v1/txn")
        let imported = await run(["import", directory.path, "/copy", "--in-flight", "8", "--json"], on: tree)
        #expect(imported.code == .success, "\(imported.errorOutput)")
        #expect(imported.json["files"] as? Int == 1203)
        #expect(tree.inFlightMax > 1 && tree.inFlightMax <= 8)
        #expect(tree.values["/copy/empty"] == .some(nil))
        #expect(tree.values["/copy/empty file"] == .some([]))
        let other = try TemporaryDirectory()
        let exported = await run(["export", "/copy", "\(other.path)/new/dir"], on: tree)
        #expect(exported.code == .success, "\(exported.errorOutput)")
        #expect(try other.contents(of: "new/dir") == directory.contents())
    }

    @Test func `only the owner can read what an export writes`() async throws {
        let (tree, directory) = (MemberTransport(), try TemporaryDirectory())
        #expect(await run(["put", "/a/b/secret", "1", "-p"], on: tree).code == .success)
        #expect(await run(["export", "/a", directory.path], on: tree).code == .success)
        let modes = try ["b", "b/secret"].map {
            try FileManager.default.attributesOfItem(atPath: "\(directory.path)/\($0)")[.posixPermissions] as? Int
        }
        #expect(modes == [0o700, 0o600])
    }

    @Test func `a mounted ConfigMap is imported once, and a second import writes only what has changed`() async throws {
        let tree = MemberTransport()
        let directory = try TemporaryDirectory()
        for name in ["mode", "size", "sub/key"] { try directory.write("..2026_01_02_03_04_05.6/\(name)", "1") }
        try directory.link("..data", to: "..2026_01_02_03_04_05.6")
        for name in ["mode", "size", "sub"] { try directory.link(name, to: "..data/\(name)") }
        let words = ["import", directory.path, "/c", "--json"]
        func revision() async -> Int? { Int(await run(["put", "/mark", "x"], on: tree).output.filter(\.isNumber)) }
        #expect(await run(words, on: tree).code == .success)
        #expect(Set(tree.values.keys) == ["/", "/c", "/c/mode", "/c/size", "/c/sub", "/c/sub/key"])
        let before = try #require(await revision())
        #expect(await run(words, on: tree).json["unchanged"] as? Int == 3)
        #expect(await revision() == before + 1)
        try directory.write("..data/size", "2")
        #expect(await run(words, on: tree).json["unchanged"] as? Int == 2)
        #expect(await revision() == before + 3)
        #expect(tree.values["/c/size"] == [UInt8]("2".utf8))
    }

    @Test func `import keeps other names that begin with dots, and writes without the right to read`() async throws {
        let tree = MemberTransport()
        let directory = try TemporaryDirectory()
        try directory.write("..data/a", "1")
        tree.setFault { $0.method == "GET" ? .answer(TransportReply(status: 403)) : nil }
        #expect(await run(["import", directory.path, "/c"], on: tree).code == .success)
        #expect(tree.values["/c/..data/a"] == [UInt8]("1".utf8))
    }

    @Test func `import follows symlinks and skips cycles`() async throws {
        let tree = MemberTransport()
        let directory = try TemporaryDirectory()
        let outside = try TemporaryDirectory()
        try outside.write("inner/file", "outside")
        try directory.write("real/file", "inside")
        try directory.link("alias", to: "real")
        try directory.link("file", to: "real/file")
        try directory.link("away", to: outside.path)
        try directory.link("real/up", to: "..")
        try directory.link("real/self", to: ".")
        try directory.link("nowhere", to: "no/such/file")
        try directory.link("ring", to: "ring")
        let run = await run(["import", directory.path, "/", "--json"], on: tree)
        #expect(run.code == .partial)
        #expect(tree.values["/real/file"] == [UInt8]("inside".utf8))
        #expect(tree.values["/alias/file"] == [UInt8]("inside".utf8))
        #expect(tree.values["/file"] == [UInt8]("inside".utf8))
        #expect(tree.values["/away/inner/file"] == [UInt8]("outside".utf8))
        let skipped = run.json["skipped"] as? [[String: String]] ?? []
        let names = skipped.compactMap { $0["name"]?.dropFirst(directory.path.count) }
        #expect(Set(names) == ["/real/up", "/real/self", "/alias/up", "/alias/self", "/nowhere", "/ring"])
        #expect(tree.values.keys.allSatisfy { $0.split(separator: "/").count <= 3 })
    }

    @Test func `import reports and skips files that cannot be written`() async throws {
        let tree = MemberTransport()
        tree.limitValues(to: 100)
        let directory = try TemporaryDirectory()
        try directory.write("good", "1")
        try directory.write("large", String(repeating: "x", count: 101))
        try directory.write("new\nline", "2")
        try directory.write("edge", String(repeating: "x", count: 100))
        let run = await run(["import", directory.path, "/d", "--in-flight", "1"], on: tree)
        #expect(run.code == .partial)
        #expect(Set(tree.values.keys) == ["/", "/d", "/d/good", "/d/edge"])
        #expect(run.errorOutput.contains("large: too_large"))
        #expect(run.errorOutput.contains("new\u{FFFD}line: the path contains a control character"))
        #expect(run.output.contains("imported 2 files"))
        #expect(run.output.contains("2 skipped"))
    }

    @Test func `a cluster outage aborts the import`() async throws {
        let tree = MemberTransport.answering { request, index in
            guard request.method != "GET", index > 10 else { return nil }
            return .failure(.notSent("connection refused"))
        }
        let directory = try TemporaryDirectory()
        for index in 0..<100 { try directory.write("f\(index)", "x") }
        let run = await run(["import", directory.path, "/d", "--timeout", "200ms", "--batch", "2"], on: tree)
        #expect(run.code == .unavailable)
        #expect(run.errorOutput.hasPrefix("concord import: "))
        #expect(run.output.contains("before it failed"))
    }

    @Test func `import retries transient member failures`() async throws {
        let tree = MemberTransport.answering { _, index in
            switch index % 5 {
            case 1: .failure(.interrupted("reset"))
            case 3: .success(TransportReply(status: 503))
            default: nil
            }
        }
        let directory = try TemporaryDirectory()
        for index in 0..<200 { try directory.write("f\(index)", "value \(index)") }
        let run = await run(["import", directory.path, "/d", "--in-flight", "4", "--batch", "5"], on: tree)
        #expect(run.code == .success)
        #expect(tree.values.count == 202)
    }

    @Test func `import prints periodic counts with --progress lines`() async throws {
        let directory = try TemporaryDirectory()
        for index in 0..<25 { try directory.write("f\(index)", "x") }
        let words = ["import", directory.path, "/d", "--progress", "lines", "--progress-every", "10"]
        let lines = await run(words, on: MemberTransport()).errorOutput
        #expect(lines == "imported 10\nimported 20\nimported 25\n")
        #expect(await run(["import", directory.path, "/d"], on: MemberTransport()).errorOutput == "")
    }

    @Test func `export keeps both the value and the children of a node`() async throws {
        let tree = MemberTransport()
        for (path, value) in [
            ("/r", "root"), ("/r/both", "b"), ("/r/both/child", "c"), ("/r/taken", "t"), ("/r/taken/x", "x"),
            ("/r/taken.value", "other"),
        ] {
            _ = await run(["put", path, value, "--parents"], on: tree)
        }
        let directory = try TemporaryDirectory()
        let run = await run(["export", "/r", "\(directory.path)/out"], on: tree)
        #expect(run.code == .partial)
        #expect(run.errorOutput.contains("skipped /r/taken: it has a value and children"))
        let contents = try directory.contents(of: "out").mapValues { String(decoding: $0, as: UTF8.self) }
        #expect(
            contents == [
                ".value": "root", "both/": "", "both.value": "b", "both/child": "c", "taken/": "", "taken/x": "x",
                "taken.value/": "", "taken.value.value": "other",
            ])
    }

    @Test func `export rejects a non-empty directory and leaves it unchanged`() async throws {
        let tree = MemberTransport()
        _ = await run(["put", "/a", "x"], on: tree)
        let directory = try TemporaryDirectory()
        try directory.write("mine", "keep")
        let refused = await run(["export", "/", directory.path], on: tree)
        #expect(refused.code == .failure)
        #expect(refused.errorOutput.contains("is not empty"))
        #expect(try directory.contents() == ["mine": [UInt8]("keep".utf8)])
        #expect(await run(["export", "/none", "\(directory.path)/out"], on: tree).code == .failure)
    }

    @Test func `no node path can escape the export directory`() {
        #expect(Tool.names(of: "/a/b", below: "/a") == ["b"])
        #expect(Tool.names(of: "/a", below: "/a") == [])
        #expect(Tool.names(of: "/a/b", below: "/") == ["a", "b"])
        for path in ["/a/..", "/a/../b", "/a/.", "/a//b", "/a/b/", "/ab", "/b", "a/b", "/a/\u{0}", ""] {
            #expect(Tool.names(of: path, below: "/a") == nil, "\(path)")
        }
        #expect(Tool.names(of: "/a/" + String(repeating: "x", count: 256), below: "/a") == nil)
    }

    @Test(arguments: [
        ["/r", "/r/app", "/r/app/port", "/r/app/.value", "/r/..value"],
        ["/r/.value", "/r/folder/x", "/r/folder.value", "/r/leaf", "/r/leaf.value", "/r/alone.value"],
    ])
    func `import undoes export`(paths: [String]) async throws {
        let (source, copy) = (MemberTransport(), MemberTransport())
        for path in paths { _ = await run(["put", path, path, "--parents"], on: source) }
        let directory = try TemporaryDirectory()
        #expect(await run(["export", "/r", directory.path], on: source).code == .success)
        #expect(await run(["import", directory.path, "/r"], on: copy).code == .success)
        #expect(copy.values == source.values)
        withExtendedLifetime(directory) {}
    }

    @Test(
        arguments: [[0xEF, 0xBB, 0xBF, 97], [0xFF, 0xFE, 97, 0], [97, 0, 10, 0], [32, 97, 13, 10, 10]] as [[UInt8]])
    func `byte-order marks, UTF-16 and line ends are preserved`(bytes: [UInt8]) async throws {
        let tree = MemberTransport()
        let directory = try TemporaryDirectory()
        try directory.write("f", bytes)
        _ = await run(["import", directory.path, "/d"], on: tree)
        _ = await run(["put", "/p", "@\(directory.path)/f"], on: tree)
        for path in ["/d/f", "/p"] { #expect(await run(["get", path], on: tree).outputBytes == bytes) }
        withExtendedLifetime(directory) {}
    }

    @Test func `a dash is not taken as the name of a directory`() async {
        #expect(await run(["export", "/", "-"], on: MemberTransport()).code == .usage)
        #expect(await run(["import", "-", "/"], on: MemberTransport()).code == .usage)
    }
}
