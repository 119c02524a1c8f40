import ConcordClient
import ConcordCommandLine
import Foundation
import Testing

@Suite struct ToolLifetimeTests {
    private func run(_ line: String, _ cluster: CoordinationCluster) async throws -> ToolRun {
        let url = "http://127.0.0.1:\(cluster.servers.slots[0].clientPort)"
        return await ToolRun.run(line.split(separator: " ").map(String.init) + ["-e", url], on: try SocketTransport())
    }

    @Test func `put sets a lifetime, and ls and history show it`() async throws {
        let cluster = try CoordinationCluster()
        for line in ["/c --container", "/d --container --ttl 10s", "/t v --ttl 1h", "/t w", "/p v --ttl 1h"] {
            #expect(try await run("put " + line, cluster).code == .success, "\(line)")
        }
        #expect(try await run("put /p v --persistent", cluster).code == .success)
        let rows = try await run("ls -l", cluster).output.split(separator: "\n").dropFirst()
        #expect(rows.map { $0.split(separator: " ")[1] } == ["container", "container:10s", "persistent", "ttl:1h"])
        #expect(try await run("get /t --json", cluster).json["ttl_ms"] as? Int == 3_600_000)
        for line in ["put /c/x v", "rm /c/x"] { #expect(try await run(line, cluster).code == .success) }
        #expect(try await run("history /c", cluster).output.contains("(container)"))
        for line in ["put /x v --ttl 0s", "put /x v --persistent --container"] {
            #expect(try await run(line, cluster).code == .usage, "\(line)")
        }
    }

    @Test(arguments: [false, true])
    func `rm succeeds when its last batch finds the container gone`(isConditional: Bool) async throws {
        let cluster = try CoordinationCluster()
        #expect(
            try cluster.request("PUT", "/v1/cluster/settings", #"{"settings":{"nodes_changed_max":2}}"#).status == 200)
        let revision = try cluster.request("PUT", "/v1/kv/c?container", "").number("revision")
        for number in 0..<4 { #expect(try cluster.request("PUT", "/v1/kv/c/\(number)", "").status == 201) }
        let removal = try await run("rm -r /c --json" + (isConditional ? " --if-match \(revision)" : ""), cluster)
        #expect(removal.code == .success && removal.json["deleted_count"] as? Int == 4, "\(removal.errorOutput)")
        #expect(try cluster.request("GET", "/v1/kv/c").status == 404)
    }
}
