import ConcordClient
import ConcordCommandLine
import ConcordTool
import Foundation
import Testing

@Suite struct ToolNodeTests {
    private let tree = MemberTransport()

    private func run(_ line: String, input: [UInt8] = []) async -> ToolRun {
        await ToolRun.run(line.split(separator: " ").map(String.init), on: tree, input: input)
    }

    @Test func `every example in the help parses`() {
        #expect(ToolDeclaration.program.invalidExamples() == [])
    }

    @Test func `get returns the value that put wrote`() async throws {
        #expect(await run("put /a hello").output == "1\n")
        #expect(await run("get /a").output == "hello")
        #expect(await ToolRun.run(["get", "/a"], on: tree, isTerminal: true).output == "hello\n")
        #expect(await run("get /a --raw").output == "hello")
        #expect(await run("get /a --revision").output == "1\n")
        let node = await run("get /a --json").json
        #expect(node["value"] as? String == "hello")
        #expect(node["revision"] as? Int == 1)
    }

    @Test func `put reads values from standard input and from files`() async throws {
        let directory = try TemporaryDirectory()
        try directory.write("f", [0, 255])
        #expect(await run("put /in -", input: [UInt8]("x\n".utf8)).code == .success)
        #expect(await run("get /in").output == "x\n")
        #expect(await run("put /file @\(directory.path)/f").code == .success)
        #expect(await run("get /file --raw").outputBytes == [0, 255])
        let missing = await run("put /file @\(directory.path)/none")
        #expect(missing.code == .failure)
        #expect(missing.errorOutput.contains("cannot be read"))
        #expect(await run("put /empty").code == .success)
        #expect(tree.values["/empty"] == .some(nil))
        #expect(await run("get /empty").errorOutput == "/empty has no value\n")
    }

    @Test func `put honours --create and --if-match`() async throws {
        #expect(await run("put /a 1 --create").code == .success)
        let again = await run("put /a 2 --create")
        #expect(again.code == .failure)
        #expect(again.errorOutput.hasPrefix("concord put: already_exists: "))
        #expect(await run("put /a 2 --if-match 7,1").code == .success)
        #expect(await run("put /a 3 --if-match 1").code == .failure)
        #expect(await run("put /a 3 --if-match 2 --create").code == .usage)
        #expect(await run("get /a").output == "2")
    }

    @Test func `deleting a subtree requires --recursive`() async throws {
        _ = await run("put /a/b/c x --parents")
        #expect(await run("rm /a").code == .failure)
        let gone = await run("rm -r /a --json")
        #expect(gone.json["deleted_count"] as? Int == 3)
        #expect(await run("get /a").errorOutput.hasPrefix("concord get: not_found: there is no such node"))
        #expect(await run("rm /a").code == .failure)
    }

    @Test func `ls prints a node's children and tree prints its subtree`() async throws {
        for path in ["/b/x", "/b/y/z", "/a"] { _ = await run("put \(path) v --parents") }
        #expect(await run("ls").output == "a\nb\n")
        #expect(await run("ls /b").output == "x\ny\n")
        let long = await run("ls -l").output.split(separator: "\n")
        #expect(long[0] == "NAME  KIND        REVISION  CREATED  VERSION  CHILDREN")
        #expect(long.count == 3)
        #expect(
            await run("tree").output == """
                /
                ├── a
                └── b
                    ├── x
                    └── y
                        └── z

                """)
        let nodes = await run("tree /b --json").json["nodes"] as? [[String: Any]]
        #expect(nodes?.compactMap { $0["path"] as? String } == ["/b/x", "/b/y", "/b/y/z"])
    }

    @Test func `errors are printed as JSON with --json`() async throws {
        let run = await run("get /none --json")
        #expect(run.code == .failure)
        let object = try JSONSerialization.jsonObject(with: Data(run.errorOutput.utf8)) as? [String: Any]
        let error = object?["error"] as? [String: Any]
        #expect(error?["code"] as? String == "not_found")
        #expect(error?["outcome_unknown"] as? Bool == false)
    }

    @Test func `usage errors are explained and --help shows examples`() async throws {
        #expect(await run("get").code == .usage)
        #expect(await run("gte /a").errorOutput.contains("did you mean 'get'?"))
        #expect(await run("--endpoints 7400 get /a").code == .usage)
        let help = await run("import --help")
        #expect(help.code == .success)
        #expect(help.output.contains("Examples:"))
        #expect(await run("get a").errorOutput.contains("a path must begin with /"))
    }

    @Test func `terminal control characters in names are replaced`() {
        #expect(Tool.sanitized("a\u{1B}[2J\u{202E}b\u{9B}c") == "a\u{FFFD}[2J\u{FFFD}b\u{FFFD}c")
    }

    @Test func `put erases a value only with --no-value`() async {
        _ = await run("put /a old")
        for line in ["put /a", "put /a --if-match 1"] {
            let refused = await run(line, input: [1])
            #expect(refused.code == .failure && refused.errorOutput.contains("--no-value"))
        }
        #expect(await run("put /a new --no-value").code == .usage)
        #expect(await run("get /a").output == "old")
        #expect(await run("put /a --no-value").code == .success)
        #expect(tree.values["/a"] == .some(nil))
        #expect(await run("put /a").code == .success)
    }

    @Test func `put without a value keeps a value that was written concurrently`() async {
        let missing = TransportReply(status: 404, body: Array(#"{"code":"not_found"}"#.utf8))
        // The first read misses the node, as if it had been created just afterwards.
        let tree = MemberTransport.answering { _, index in index == 1 ? .success(missing) : nil }
        _ = await ToolRun.run(["put", "/a", "x"], on: tree)
        #expect(await ToolRun.run(["put", "/a"], on: tree).code == .failure)
        #expect(tree.values["/a"] == [UInt8]("x".utf8))
    }

    @Test func `a value that looks like a flag or a file gets a hint`() async {
        #expect(await run("put /a -1").errorOutput.contains("must follow '--'"))
        #expect(await run("put /a @nobody").errorOutput.contains("begins with '@'"))
        #expect(await run("put /a -- -1").code == .success)
    }

    @Test func `a diff is minimal and leads from one text to the other`() {
        let texts = (1..<32).map { String($0, radix: 2).dropFirst().map(String.init) }
        for old in texts {
            for new in texts where old != new {
                let bytes = [old, new].map { Array($0.map { $0 + "\n" }.joined().utf8) }
                let lines = LineDiff(bytes[0], bytes[1]).hunks.dropFirst()
                let sides = ["+", "-"].map { sign in lines.filter { !$0.hasPrefix(sign) }.map { String($0.dropFirst()) }
                }
                #expect(sides == [old, new] && lines.count { $0.first != " " } == new.difference(from: old).count)
            }
        }
    }
}
