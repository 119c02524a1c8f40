import ConcordClient
import ConcordCommandLine
import Testing

@Suite struct ToolTokenTests {
    @Test(arguments: [false, true]) func `a rotation whose reply is lost keeps both tokens`(toFile: Bool) async throws {
        let directory = try TemporaryDirectory()
        try directory.write("token", "old")
        let refusal = TransportReply(status: 401, body: Array(#"{"code":"unauthenticated"}"#.utf8))
        let transport = MemberTransport.answering { _, index in index == 0 ? .failure(.timedOut) : .success(refusal) }
        let out = toFile ? ["--out", "\(directory.path)/token"] : []
        let run = await ToolRun.run(["token", "rotate", "admin", "--overlap", "0s"] + out, on: transport)
        let files = try directory.contents().mapValues { String(decoding: $0, as: UTF8.self) }
        let kept = toFile ? files.first { run.errorOutput.contains($0.key) && $0.key != "token" }?.value : run.output
        #expect(kept?.hasPrefix("concord_admin_") == true)
        #expect(run.code != .success && files["token"] == "old" && run.output.isEmpty == toFile)
    }

    @Test(arguments: ["create other --role admin", "rotate other", "init"])
    func `the file of another token is not replaced`(command: String) async throws {
        let (directory, member) = (try TemporaryDirectory(), MemberTransport())
        let token = "concord_admin_" + String(repeating: "5e", count: 32) + "\r\n"
        try directory.write("admin.token", token)
        let words = command.split(separator: " ").map(String.init)
        let run = await ToolRun.run(["token"] + words + ["--out", "\(directory.path)/admin.token"], on: member)
        #expect(run.code == .failure && run.errorOutput.contains("holds the token admin"))
        #expect(try directory.contents() == ["admin.token": Array(token.utf8)] && member.lines.isEmpty)
    }
}
