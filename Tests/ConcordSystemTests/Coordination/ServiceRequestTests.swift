import ConcordBytes
import ConcordLinux
import Testing

/// Tests how service registrations are created, lost and replaced.
@Suite(.serialized) struct ServiceRequestTests {
    @Test func `a draining instance stays draining when it re-registers`() throws {
        let cluster = try CoordinationCluster()
        let lease = try cluster.lease()
        let registration = { (weight: Int) in
            #"{"lease":"\#(lease)","address":"fd00::7","port":80,"weight":\#(weight)}"#
        }
        #expect(try cluster.request("PUT", "/v1/services/web/1", registration(1)).status == 201)
        for format in ["prometheus", "traefik"] {
            #expect(try cluster.request("GET", "/v1/services?format=\(format)").body.contains("[fd00::7]:80"))
        }
        let drain = "/v1/services/web/1/drain?lease=\(lease)"
        #expect(try cluster.request("PUT", drain, #"{"draining":true}"#).status == 200)
        let again = try cluster.request("PUT", "/v1/services/web/1", registration(5))
        #expect(again.status == 200 && again.json["draining"] as? Bool == true)
        #expect(try instances(cluster, "web").isEmpty)
        let draining = try instances(cluster, "web?draining")
        #expect(draining.map { $0["lease"] as? String } == [lease] && draining[0]["weight"] as? Int == 5)
        #expect(try !cluster.request("GET", "/v1/services?format=prometheus").body.contains("fd00"))
        #expect(try cluster.request("PUT", drain, #"{"draining":false}"#).status == 200)
        #expect(try instances(cluster, "web").count == 1)
    }

    @Test func `a replaced process cannot modify its successor's registration`() throws {
        let cluster = try CoordinationCluster()
        let (old, new) = (try cluster.lease(), try cluster.lease())
        for lease in [old, new] {
            let registration = #"{"lease":"\#(lease)","address":"10.0.0.7","port":80}"#
            #expect([200, 201].contains(try cluster.request("PUT", "/v1/services/web/1", registration).status))
        }
        let late = #"{"lease":"\#(old)","address":"10.0.0.6","port":80}"#
        for (method, target, body) in [
            ("PUT", "1", late), ("PUT", "1/drain?lease=\(old)", #"{"draining":true}"#),
            ("DELETE", "1?lease=\(old)", nil),
        ] {
            let refused = try cluster.request(method, "/v1/services/web/\(target)", body)
            #expect(refused.status == 409 && refused.code == "conflict", "\(method) \(target): \(refused.body)")
        }
        #expect(try cluster.request("DELETE", "/v1/leases/\(old)").status == 200)
        let left = try instances(cluster, "web")
        #expect(left.map { $0["lease"] as? String } == [new] && left[0]["address"] as? String == "10.0.0.7")
    }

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

    private func instances(_ cluster: CoordinationCluster, _ service: String) throws -> [[String: Any]] {
        try #require(try cluster.request("GET", "/v1/services/\(service)").json["instances"] as? [[String: Any]])
    }
}
