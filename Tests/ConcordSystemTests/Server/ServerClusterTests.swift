import ConcordLinux
import Testing

@Suite(.serialized) struct ServerClusterTests {
    @Test func `a cluster keeps serving and loses no acknowledged write when its leader is killed`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        let leader = try cluster.leader()
        let other = (leader + 1) % 3
        let client = try cluster.client(other)
        for number in 0..<20 {
            #expect(try client.request("PUT", "/v1/kv/k\(number)", body: "\(number)").status == 201)
        }
        cluster.kill(leader)
        let start = SystemClock.monotonicMilliseconds()
        #expect(try client.request("PUT", "/v1/kv/after", body: "x").status == 201)
        #expect(SystemClock.monotonicMilliseconds() - start < 5_000)
        for number in 0..<20 {
            #expect(try client.request("GET", "/v1/kv/k\(number)?raw").body == "\(number)")
        }
        try cluster.start(leader)
        try cluster.waitUntilReady()
        #expect(try cluster.client(leader).request("GET", "/v1/kv/after?raw").body == "x")
    }

    @Test func `acknowledged writes survive killing all members at once`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        let client = try cluster.client(0)
        for number in 0..<20 {
            #expect(try client.request("PUT", "/v1/kv/k\(number)", body: "\(number)").status == 201)
        }
        for index in 0..<3 { cluster.kill(index) }
        for index in 0..<3 { try cluster.start(index) }
        try cluster.waitUntilReady()
        let again = try cluster.client(2)
        for number in 0..<20 {
            #expect(try again.request("GET", "/v1/kv/k\(number)?raw").body == "\(number)")
        }
    }

    @Test func `a frozen leader is replaced and rejoins as a follower`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        let leader = try cluster.leader()
        let other = (leader + 1) % 3
        let server = try #require(cluster.processes[leader])
        server.process.send(.stop)
        #expect(try cluster.client(other).request("PUT", "/v1/kv/a", body: "1").status == 201)
        server.process.send(.resume)
        try eventually("the old leader follows") {
            try cluster.status(leader).contains("\"role\":\"follower\"")
                && cluster.client(leader).request("GET", "/v1/kv/a?raw").body == "1"
        }
    }

    @Test func `no request is lost when the leader shuts down gracefully`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        let leader = try cluster.leader()
        let (own, other) = (try cluster.client(leader), try cluster.client((leader + 1) % 3))
        #expect(try own.request("PUT", "/v1/kv/before", body: "1").status == 201)
        let server = try #require(cluster.processes[leader])
        // One request is sent just before the shutdown and one during it. Both must succeed.
        try own.send(RawClient.text("PUT", "/v1/kv/during", body: "1"))
        server.process.send(.terminate)
        #expect(try other.request("PUT", "/v1/kv/other", body: "1").status == 201)
        let last = try own.answer()
        #expect(last.status == 201)
        #expect(try own.isEnded())
        try server.expectPlannedStop()
        #expect(try other.request("GET", "/v1/kv/during?raw").body == "1")
    }

    @Test func `a member whose data was wiped cannot rejoin`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        cluster.kill(1)
        let removal = try ChildProcess(path: "/bin/rm", arguments: ["-rf", cluster.dataPath(1)])
        #expect(removal.wait(milliseconds: 10_000) == .exited(code: 0))
        try cluster.start(1)
        let server = try #require(cluster.processes[1])
        #expect(server.exitCode() == .exited(code: 78))
        let log = try server.log()
        #expect(log.contains("not_a_member") && log.contains("was wiped"))
        #expect(try cluster.client(0).request("PUT", "/v1/kv/a", body: "1").status == 201)
    }

    @Test func `a member with the wrong secret is rejected, and both sides log why`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        cluster.kill(2)
        let path = "\(cluster.scratch.path)/secret"
        try Descriptor.appending(path).writeAll(Array("another secret of ours\n".utf8))
        try cluster.start(2, adding: ["--cluster-secret-file", path])
        let stranger = try #require(cluster.processes[2])
        try stranger.waitUntilLogged("start every member with the same --cluster-secret-file")
        try cluster.processes[0]?.waitUntilLogged("start every member with the same --cluster-secret-file")
        #expect(try cluster.client(2).request("GET", "/readyz").status == 503)
        #expect(try cluster.client(0).request("PUT", "/v1/kv/a", body: "1").status == 201)
    }

    @Test func `a member logs and ignores a --cluster list that differs from the initial one`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        cluster.kill(0)
        let own = "a=127.0.0.1:\(cluster.slots[0].peerPort)"
        var arguments = cluster.arguments(0)
        arguments[arguments.count - 1] = own
        let server = try ServerProcess(arguments, in: cluster.scratch, name: "changed")
        try cluster.waitUntilReady([0])
        try server.waitUntilLogged("cluster_flag_ignored")
    }
}
