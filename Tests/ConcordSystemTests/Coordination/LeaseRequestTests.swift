import ConcordLinux
import Testing

/// Tests lease lifetimes with real clocks, across leader changes and process pauses.
@Suite(.serialized) struct LeaseRequestTests {
    @Test func `a lease lasts at least its TTL from when the last acknowledged keep-alive was sent`() throws {
        let cluster = try CoordinationCluster()
        var renewed = SystemClock.boottimeMilliseconds()
        let lease = try cluster.lease("500ms")
        for _ in 0..<10 {
            let sent = SystemClock.boottimeMilliseconds()
            // On a busy machine the lease may already have expired. The check below still applies.
            guard try cluster.keepAlive(lease).status == 200 else { break }
            renewed = sent
        }
        try eventually("the lease ends") { try cluster.request("GET", "/v1/leases/\(lease)").status == 410 }
        #expect(SystemClock.boottimeMilliseconds() - renewed >= 500)
        let late = try cluster.keepAlive(lease)
        #expect(late.status == 410 && late.code == "lease_expired")
    }

    @Test func `a resumed member processes pending keep-alives before it expires leases`() throws {
        let cluster = try CoordinationCluster()
        let client = try cluster.servers.client(0)
        let server = try #require(cluster.servers.processes[0]).process
        var (lease, begun) = ("", UInt64(0))
        repeat {
            server.send(.resume)
            begun = SystemClock.monotonicMilliseconds()
            lease = try client.request("POST", "/v1/leases", body: #"{"ttl":"2s"}"#).text("lease")
            server.send(.stop)
            // Retry if the lease could have expired before the member was paused.
        } while SystemClock.monotonicMilliseconds() - begun >= 2000
        let stopped = SystemClock.monotonicMilliseconds()
        try client.send(RawClient.text("POST", "/v1/leases/\(lease)/keepalive"))
        try eventually("the TTL is long over") { SystemClock.monotonicMilliseconds() > stopped + 3000 }
        server.send(.resume)
        #expect(try client.answer().status == 200)
    }

    @Test func `a lease restored from a backup cannot be renewed and expires`() throws {
        let cluster = try CoordinationCluster()
        #expect(try cluster.request("PUT", "/v1/kv/stays", "1").status == 201)
        var (lease, backup) = ("", [UInt8]())
        repeat {
            lease = try cluster.lease("2s")
            _ = try cluster.request("PUT", "/v1/kv/mine?lease=\(lease)", "1")
            backup = try cluster.servers.client(0).backup()
            // Retry if the lease could have expired before the backup was taken.
        } while try cluster.keepAlive(lease).status != 200

        let files = try TemporaryDirectory()
        try files.write("backup", backup)
        let scratch = try ScratchDirectory()
        let server = try StandaloneServer("restored", in: scratch)
        let restored = try OfflineRun(
            [
                "restore", "--drill", "--from", "\(files.path)/backup", "--data", server.data, "--name", "restored",
                "--peer-listen", server.peerAddress,
            ], in: scratch)
        #expect(restored.code == .exited(code: 0) && restored.output.contains("restored 2 nodes"), "\(restored.output)")
        try server.start()
        let refused = try server.client().request("POST", "/v1/leases/\(lease)/keepalive")
        #expect(refused.status == 410 && refused.code == "lease_expired")
        let attached = try server.client().request("PUT", "/v1/kv/new?lease=\(lease)", body: "1")
        #expect(attached.status == 410 && attached.code == "lease_expired")
        try eventually("its node goes") { try server.client().request("GET", "/v1/kv/mine").status == 404 }
        #expect(try server.client().request("GET", "/v1/kv/stays").status == 200)
    }
}
