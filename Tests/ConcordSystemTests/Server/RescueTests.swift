import ConcordClient
import ConcordCommandLine
import ConcordLinux
import Foundation
import Testing

/// Tests recovery from the last member's disk after two of three members are permanently lost.
@Suite(.serialized) struct RescueTests {
    /// Writes data, kills all three members and returns a follower that has every write.
    private func survivor(_ cluster: ServerCluster) throws -> Int {
        try cluster.waitUntilReady()
        let leader = try cluster.leader()
        let last = (leader + 1) % 3
        // A follower can apply an entry before its own disk has it, unless the quorum needs that disk.
        cluster.kill((leader + 2) % 3)
        let client = try cluster.client(leader)
        for number in 0..<50 {
            #expect(try client.request("PUT", "/v1/kv/n\(number)", body: "value \(number)").status == 201)
        }
        try eventually("it has everything") {
            try cluster.client(last).request("GET", "/v1/kv/n49?raw&consistency=local").body == "value 49"
        }
        for index in 0..<3 { cluster.kill(index) }
        return last
    }

    private func expectRestored(_ source: String, in scratch: ScratchDirectory, named name: String) throws {
        let server = try StandaloneServer(name, in: scratch)
        let run = try OfflineRun(
            [
                "restore", "--drill", "--from", source, "--data", server.data, "--name", name, "--peer-listen",
                server.peerAddress,
            ],
            in: scratch)
        #expect(run.code == .exited(code: 0), "\(run.errorOutput)")
        try server.start()
        for number in 0..<50 {
            #expect(try server.client().request("GET", "/v1/kv/n\(number)?raw").body == "value \(number)")
        }
    }

    @Test func `a cluster can be restored from the last member's directory or local snapshot`() async throws {
        let cluster = try ServerCluster()
        let last = try survivor(cluster)
        try expectRestored(cluster.dataPath(last), in: cluster.scratch, named: "by-directory")
        // The member has no snapshot on disk and no leader to learn the commit index from.
        try cluster.start(last)
        let file = "\(cluster.scratch.path)/rescued"
        let transport = try SocketTransport()
        defer { transport.close() }
        let url = "http://127.0.0.1:\(cluster.slots[last].clientPort)"
        let run = await ToolRun.run(
            ["--endpoints", url, "--timeout", "30s", "snapshot", "save", file, "--local"], on: transport)
        #expect(run.code == .success, "\(run.errorOutput)")
        let restored = try OfflineRun(
            ["restore", "--drill", "--from", cluster.dataPath(last), "--data", "\(file).x"], in: cluster.scratch)
        #expect(
            restored.code == .exited(code: 73) && restored.errorOutput.contains("is in use"), "\(restored.errorOutput)")
        try expectRestored(file, in: cluster.scratch, named: "by-snapshot")
    }

    @Test func `restore reads a backup from standard input and rejects a corrupt or empty directory`() throws {
        let scratch = try ScratchDirectory()
        let server = try StandaloneServer("a", in: scratch)
        try server.start()
        try server.fill(3, bytes: 100)
        let file = "\(scratch.path)/backup"
        try Descriptor.appending(file).writeAll(try server.client().backup())
        try server.stop()
        let piped = try ServerProcess(
            ["restore", "--drill", "--from", "-", "--data", "\(scratch.path)/piped"], in: scratch, name: "piped",
            through: "exec <'\(file)'")
        #expect(piped.exitCode() == .exited(code: 0))
        let member = try Directory(server.data).open("member", creating: false)
        try member.write([0xFF], at: 20)
        _ = try Directory.create("\(scratch.path)/empty")
        for (source, code, complaint) in [
            (server.data, Int32(65), "is damaged: member at offset"),
            ("\(scratch.path)/empty", 78, "is neither a backup"),
        ] {
            let run = try OfflineRun(
                ["restore", "--drill", "--from", source, "--data", "\(scratch.path)/none"], in: scratch)
            #expect(run.code == .exited(code: code) && run.errorOutput.contains(complaint), "\(run.errorOutput)")
            #expect(throws: SystemError.self) { _ = try Directory("\(scratch.path)/none") }
        }
    }
}
