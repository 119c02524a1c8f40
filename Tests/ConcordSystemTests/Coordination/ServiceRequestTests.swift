import ConcordBytes
import ConcordLinux
import ConcordText
import Testing

/// Tests how service registrations are created, lost and replaced.
@Suite(.serialized) struct ServiceRequestTests {
    @Test func `a service re-registers after losing its lease and is deregistered when it crashes`() throws {
        let scripts = try ShellCluster()
        let port = try freePorts(1)[0]
        let address = try #require(SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: port)))
        // The test listens on the port on behalf of the command.
        let listener = try ListeningSocket(address, name: "a service")
        let service = try scripts.start(
            "exec concord service register web --port \(port) -- sh -c 'echo $$ >server; exec sleep 100'")
        try eventually("it is listed", within: 20_000) { try leases(scripts).count == 1 }
        let first = try leases(scripts)
        #expect(try scripts.cluster.client(0).request("DELETE", "/v1/leases/\(first[0])").status == 200)
        try eventually("it is listed again", within: 20_000) {
            try leases(scripts).count == 1 && leases(scripts) != first
        }
        #expect(try scripts.isRunning("server"))
        #expect(try scripts.run("kill -9 $(cat server)").code == 0)
        #expect(service.exitCode() == 137)
        try eventually("it leaves the list", within: 20_000) { try leases(scripts).isEmpty }
        _ = consume listener
    }

    @Test func `the guide's shell loop re-registers after its lease is revoked`() throws {
        let scripts = try ShellCluster()
        let loop = try scripts.start(
            """
            root=$(dirname '\(#filePath)')/../../..
            bash $root/.ci/block $root/docs/reference/services.md register |
                sed 's/127[.]0[.]0[.]1:74[0-9]*/127.0.0.1:\(scripts.cluster.slots[0].clientPort)/' >register
            . ./register
            echo $service >service
            wait
            """)
        try eventually("it is listed", within: 20_000) {
            try scripts.isRunning("service") && leases(scripts).count == 1
        }
        let first = try leases(scripts)
        #expect(try scripts.cluster.client(0).request("DELETE", "/v1/leases/\(first[0])").status == 200)
        try eventually("it is listed again", within: 20_000) {
            try leases(scripts).count == 1 && leases(scripts) != first
        }
        #expect(try scripts.run("kill $(cat service)").code == 0)
        #expect(loop.exitCode() == 0)
        try eventually("it leaves the list", within: 20_000) { try leases(scripts).isEmpty }
    }

    /// Returns the leases of the instances of `web`.
    private func leases(_ scripts: ShellCluster) throws -> [String] {
        let list = try scripts.cluster.client(0).request("GET", "/v1/services/web").json
        return (list["instances"] as? [[String: Any]] ?? []).compactMap { $0["lease"] as? String }
    }
}
