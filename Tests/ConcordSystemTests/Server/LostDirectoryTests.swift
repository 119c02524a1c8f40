import ConcordLinux
import Foundation
import Testing

/// Data directories that are reverted, removed or restored too often, under real processes.
@Suite(.serialized) struct LostDirectoryTests {
    @Test func `a reverted member exits with its remedy, and does so at every start`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        let member = (try cluster.leader() + 1) % 3
        let (data, copy) = (cluster.dataPath(member), cluster.dataPath(member) + ".copy")
        cluster.kill(member)
        try FileManager.default.copyItem(atPath: data, toPath: copy)
        try cluster.start(member)
        try cluster.waitUntilReady()
        #expect(try cluster.client(member).request("PUT", "/v1/kv/forgotten", body: "1").status == 201)
        try eventually("the leader has the member's acknowledgement") {
            try cluster.client(member).request("GET", "/v1/cluster").body.matches(of: /"lag":0\b/).count == 3
        }
        cluster.kill(member)
        try FileManager.default.removeItem(atPath: data)
        try FileManager.default.moveItem(atPath: copy, toPath: data)
        for _ in 0..<2 {
            try cluster.start(member)
            #expect(cluster.processes[member]?.exitCode() == .exited(code: 78))
            let line = try cluster.processes[member]?.log().split(separator: "\n").last { $0.contains("rolled_back") }
            #expect(line?.contains("concord member remove \(cluster.slots[member].name)") == true)
        }
        #expect(try cluster.client((member + 1) % 3).request("PUT", "/v1/kv/later", body: "1").status == 201)
    }

    @Test func `members whose directories are removed stop acknowledging, and still give a backup`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        #expect(try cluster.client(0).request("PUT", "/v1/kv/kept", body: "the last copy").status == 201)
        for member in 0..<3 { try FileManager.default.removeItem(atPath: cluster.dataPath(member)) }
        for process in cluster.processes { try process?.waitUntilLogged("directory_removed") }
        let refused = try cluster.client(0).request("PUT", "/v1/kv/lost?timeout=100ms", body: "1")
        #expect(refused.status == 503 && refused.body.contains("data directory is gone"))
        let backup = try cluster.client(0).backup("?consistency=local")
        #expect(backup.firstRange(of: "the last copy".utf8) != nil)
    }

    @Test func `a restored directory does not start as one of several listed members, unless it has run`() throws {
        let scratch = try ScratchDirectory()
        let source = try StandaloneServer("source", in: scratch)
        try source.start()
        try source.fill(3, bytes: 100)
        let file = "\(scratch.path)/backup"
        try Descriptor.appending(file).writeAll(try source.client().backup())
        let server = try StandaloneServer("a", in: scratch)
        let restore = ["restore", "--drill", "--from", file, "--data", server.data, "--name", "a"]
        #expect(try OfflineRun(restore, in: scratch).code == .exited(code: 0))
        let ports = [server.ports[1]] + (try freePorts(2))
        let list = ["--cluster", zip("abc", ports).map { "\($0)=127.0.0.1:\($1)" }.joined(separator: ",")]
        let serve = ["serve", "--name", "a", "--data", server.data, "--listen", "127.0.0.1:\(server.ports[0])"]
        for _ in 0..<2 {
            let refused = try OfflineRun(serve + ["--peer-listen", "127.0.0.1:\(ports[0])"] + list, in: scratch)
            #expect(refused.code == .exited(code: 78) && refused.errorOutput.contains("restore on one machine only"))
        }
        try server.start()
        try server.stop()
        try server.start(list)
        #expect(try server.client().request("GET", "/v1/kv/n1?raw").body.hasPrefix("1 "))
    }
}
