import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordTool
import Foundation
import Testing

@Suite(.serialized) struct ServerBackupTests {
    private func tool(_ words: [String], _ endpoints: [String]) async throws -> ToolRun {
        let transport = try SocketTransport()
        defer { transport.close() }
        let flags = endpoints.isEmpty ? [] : ["--endpoints", endpoints.joined(separator: ",")]
        return await ToolRun.run(flags + words, on: transport)
    }

    @Test func `a saved backup matches the member's state and is only overwritten with --force`() async throws {
        let scratch = try ScratchDirectory()
        let server = try StandaloneServer("a", in: scratch)
        try server.start()
        try server.fill(300, bytes: 10_000)
        let file = "\(scratch.path)/one.snapshot"
        let saved = try await tool(["snapshot", "save", file, "--json"], [server.url])
        #expect(saved.code == .success, "\(saved.errorOutput)")
        #expect(saved.json["revision"] as? Int == 300)
        let size = try FileManager.default.attributesOfItem(atPath: file)[.size] as? Int
        #expect(saved.json["bytes"] as? Int == size && (size ?? 0) > 3_000_000)
        let mode = try FileManager.default.attributesOfItem(atPath: file)[.posixPermissions] as? Int
        #expect(mode == 0o600)
        #expect(try !FileManager.default.contentsOfDirectory(atPath: scratch.path).contains { $0.hasSuffix(".part") })
        let inspected = try await tool(["snapshot", "inspect", file, "--json"], ["http://127.0.0.1:1"])
        #expect(inspected.code == .success, "\(inspected.errorOutput)")
        #expect(inspected.json["nodes"] as? Int == 300 && inspected.json["revision"] as? Int == 300)
        #expect(inspected.json["checksum"] as? String == saved.json["checksum"] as? String)
        let status = try server.client().request("GET", "/v1/status").body
        let hash = try #require(inspected.json["state_hash"] as? String)
        #expect(!status.contains(hash), "the file has the member's state without its history")
        let text = try await tool(["snapshot", "inspect", file], ["http://127.0.0.1:1"])
        #expect(text.output.contains("revision       300\n") && text.output.contains("a \(server.peerAddress) voter"))

        let again = try await tool(["snapshot", "save", file], [server.url])
        #expect(again.code == .failure && again.errorOutput.contains("exists already"))
        #expect(try server.client().request("PUT", "/v1/kv/more", body: "1").status == 201)
        try FileManager.default.setAttributes([.posixPermissions: NSNumber(value: 0o644)], ofItemAtPath: file)
        let forced = try await tool(["snapshot", "save", file, "--force", "--json"], [server.url])
        #expect(forced.code == .success && forced.json["revision"] as? Int == 301, "\(forced.errorOutput)")
        #expect(try await tool(["snapshot", "inspect", file, "--json"], []).json["revision"] as? Int == 301)
        let modeAfter = try FileManager.default.attributesOfItem(atPath: file)[.posixPermissions] as? Int
        #expect(modeAfter == 0o600, "the new file must not inherit the old permissions")
        #expect(try Directory(scratch.path).list().filter { $0.hasPrefix("one.snapshot") } == ["one.snapshot"])
        let nowhere = try await tool(["snapshot", "save", "\(scratch.path)/no/such/x"], [server.url])
        #expect(nowhere.code == .failure && nowhere.errorOutput.contains("cannot be created"))
    }

    @Test func `a member streams at most two backups at once and disconnects a stalled reader`() throws {
        let server = try StandaloneServer()
        try server.fill(64, bytes: 1_000_000)
        let before = try server.residentBytes()
        let slow = try server.client().open("/v1/snapshot")
        let other = try server.client().open("/v1/snapshot?consistency=local")
        #expect(try server.client().request("GET", "/v1/snapshot").status == 429)
        // Other clients can still write while the backups are streaming.
        let client = try server.client()
        for number in 0..<20 { #expect(try client.request("PUT", "/v1/kv/x\(number)", body: "1").status == 201) }
        #expect(try server.residentBytes() - before < 40 << 20, "the 61 MiB state must not be buffered")
        let whole = try other.rest()
        #expect(whole.isWhole && whole.body.count > 60 << 20)
        _ = try server.client().backup()
        try eventually("the stalled reader is disconnected", within: 60_000) {
            try server.process?.log().contains("backup_cut") == true
        }
        let cut = try slow.rest()
        #expect(!cut.isWhole && !cut.body.isEmpty && cut.body.count < whole.body.count)
        try server.process?.waitUntilLogged("backup_sent")
        _ = try server.client().open("/v1/snapshot")
    }

    @Test func `a backup interrupted by a graceful shutdown is logged`() throws {
        let server = try StandaloneServer()
        try server.fill(32, bytes: 1_000_000)
        let slow = try server.client().open("/v1/snapshot")
        let process = try #require(server.process)
        process.process.send(.terminate)
        try process.expectPlannedStop()
        let line = try process.log().split(separator: "\n").first { $0.contains("\"event\":\"backup_cut\"") }
        #expect(line?.contains("this member stopped") == true, "\(line ?? "nothing")")
        withExtendedLifetime(slow) {}
    }

    @Test func `an interrupted backup restarts on the next member`() async throws {
        let scratch = try ScratchDirectory()
        let server = try StandaloneServer("a", in: scratch)
        try server.start()
        try server.fill(20, bytes: 1000)
        let fake = try FakeMember { _, _ in
            .lastRaw("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConcord-Revision: 7\r\n\r\n6\r\nCSNP")
        }
        defer { fake.stop() }
        let file = "\(scratch.path)/file"
        let saved = try await tool(["snapshot", "save", file, "--json"], [fake.endpoint, server.url])
        #expect(saved.code == .success && saved.json["revision"] as? Int == 20, "\(saved.errorOutput)")
        #expect(fake.seen.map(\.target).first?.hasPrefix("/v1/snapshot?timeout=") == true)
        #expect(try await tool(["snapshot", "inspect", file], []).code == .success)
        // With no other member to try, the command fails and leaves no file behind.
        let alone = try await tool(["snapshot", "save", "\(scratch.path)/none"], [fake.endpoint])
        #expect(alone.code == .unavailable && alone.errorOutput.contains("was interrupted"), "\(alone.errorOutput)")
        #expect(try Directory(scratch.path).list().filter { $0.hasPrefix("none") } == [])
    }

    @Test func `a response that is not a valid snapshot is not saved`() async throws {
        let scratch = try ScratchDirectory()
        let fake = try FakeMember { _, _ in .reply(status: 200, headers: [], body: "CSNP and then something else") }
        let short = try FakeMember { _, _ in .reply(status: 200, headers: [], body: "CSNP") }
        let busy = try FakeMember { _, _ in
            .reply(
                status: 429, headers: [("Content-Type", "application/problem+json")],
                body: #"{"code":"overloaded","detail":"two are enough","retryable":true,"retry_after_ms":1}"#)
        }
        defer { for member in [fake, short, busy] { member.stop() } }
        let file = "\(scratch.path)/file"
        let expected = [
            (fake, "is damaged at offset 0"), (short, "is truncated: it ends at byte 4"), (busy, "two are enough"),
        ]
        for (member, sentence) in expected {
            let run = try await tool(["snapshot", "save", file], [member.endpoint])
            let code: ExitCode = member === busy ? .unavailable : .failure
            #expect(run.code == code && run.errorOutput.contains(sentence), "\(run.errorOutput)")
            #expect(try Directory(scratch.path).list().filter { $0.hasPrefix("file") } == [])
        }
        #expect(busy.seen.count == 2)
    }

    @Test func `snapshot inspect rejects an invalid file and explains why`() async throws {
        let scratch = try TemporaryDirectory()
        try scratch.write("empty", "")
        try scratch.write("text", "hello")
        let expected = [
            ("empty", "is empty"), ("text", "is not a snapshot"), ("missing", "cannot be read"), ("", "cannot be read"),
        ]
        for (name, sentence) in expected {
            let run = try await tool(["snapshot", "inspect", "\(scratch.path)/\(name)"], [])
            #expect(run.code == .failure && run.errorOutput.contains(sentence), "\(name): \(run.errorOutput)")
        }
    }
}
