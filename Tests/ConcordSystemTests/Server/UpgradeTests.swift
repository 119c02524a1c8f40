import ConcordClient
import ConcordLinux
import Synchronization
import Testing

/// Tests published member addresses and feature levels with real processes.
@Suite(.serialized) struct UpgradeTests {
    private func document(_ cluster: ServerCluster, _ index: Int) throws -> String {
        let answer = try cluster.client(index).request("GET", "/v1/cluster")
        return answer.status == 200 ? answer.body : ""
    }

    @Test func `a member restarted on new ports under load is reachable by all others`() async throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        let ports = try freePorts(2)
        let urls = cluster.slots.map { "http://127.0.0.1:\($0.clientPort)" }
        var options = ConcordClient.Options()
        options.timeout = .seconds(60)
        let client = try ConcordClient(endpoints: [urls[0], urls[2]], options: options)
        try await client.put("/n", "0")
        let counter = CountingWriters()
        let load = Task { await counter.run(client, "/n") }
        cluster.kill(1)
        // Omit `--cluster`, which still contains the old address.
        let moved = try ServerProcess(
            [
                "serve", "--name", "b", "--data", cluster.dataPath(1), "--listen", "127.0.0.1:\(ports[0])",
                "--peer-listen", "127.0.0.1:\(ports[1])",
            ], in: cluster.scratch, name: "moved")
        let wanted = "\"peer_address\":\"127.0.0.1:\(ports[1])\""
        let wantedURL = "\"client_url\":\"http://127.0.0.1:\(ports[0])\""
        for index in [0, 2] {
            try eventually("member \(index) knows where b is, and b has what the others have", within: 30_000) {
                let text = try document(cluster, index)
                return text.contains(wanted) && text.contains(wantedURL)
            }
        }
        // Restart the other members in turn, so that they know only b's persisted address. While one is down, the other
        // needs b for a quorum.
        for index in [0, 2] {
            cluster.kill(index)
            let before = counter.acknowledged.load(ordering: .relaxed)
            try eventually("the others go on without \(index)", within: 30_000) {
                counter.acknowledged.load(ordering: .relaxed) > before + 20
            }
            try cluster.start(index)
            try cluster.waitUntilReady([index])
            try eventually("member \(index) is told of b again", within: 30_000) {
                try document(cluster, index).contains(wanted)
            }
        }
        #expect(try RawClient(port: ports[0]).request("GET", "/readyz").status == 200)
        counter.isStopped.store(true, ordering: .relaxed)
        await load.value
        #expect(counter.failures.withLock { $0 } == [])
        let total = counter.acknowledged.load(ordering: .relaxed)
        #expect(try await client.get("/n").node.value?.string == "\(total)")
        client.shutdown()
        withExtendedLifetime(moved) {}
    }

    @Test func `the feature level rises automatically once no member caps it`() async throws {
        let cluster = try ServerCluster(adding: ["--feature-level-max", "6"])
        try cluster.waitUntilReady()
        cluster.flags = []
        for index in 0..<2 {
            cluster.kill(index)
            try cluster.start(index)
            try cluster.waitUntilReady()
        }
        for index in 0..<3 {
            let version = try cluster.client(index).request("GET", "/v1/version").body
            #expect(version.contains("\"cluster_feature_level\":6"), "the level rose in spite of the hold")
            #expect(try document(cluster, index).contains("\"feature_level\":6"))
        }
        cluster.kill(2)
        try cluster.start(2)
        try cluster.waitUntilReady()
        for index in 0..<3 {
            try eventually("the level rises at \(index)", within: 30_000) {
                let version = try cluster.client(index).request("GET", "/v1/version").body
                return version.contains("\"cluster_feature_level\":7")
            }
        }
        // The level never decreases: the cap only prevents future increases.
        cluster.kill(0)
        try cluster.start(0, adding: ["--feature-level-max", "6"])
        try cluster.waitUntilReady()
        #expect(try cluster.client(0).request("GET", "/v1/version").body.contains("\"cluster_feature_level\":7"))
        let urls = cluster.slots.map { "http://127.0.0.1:\($0.clientPort)" }.joined(separator: ",")
        let status = await ToolRun.run(["--endpoints", urls, "status"], on: try SocketTransport())
        #expect(status.output.contains(", feature level 7\n"))
        #expect(status.output.contains("BUILD") && status.output.contains("LEVEL"))
        let list = await ToolRun.run(["--endpoints", urls, "member", "list", "--json"], on: try SocketTransport())
        #expect(list.json["feature_level"] as? Int == 7)
    }

    @Test func `a cap below the floor is refused before the directory is touched`() throws {
        let scratch = try ScratchDirectory()
        let server = try ServerProcess(
            ["serve", "--data", "\(scratch.path)/d", "--feature-level-max", "5"], in: scratch)
        #expect(server.exitCode() == .exited(code: 2))
        #expect(try server.log().contains("remove the cap from all members"))
        #expect(try !Directory(scratch.path).list().contains("d"))
    }

    @Test func `a build that is too old for a cluster exits without asking to join`() throws {
        // One document serves as the response to both /v1/status and /v1/cluster.
        let body = """
            {"cluster_id":"000000000000000000000000000000cd","feature_level":999,"members":[],"member":"1","name":"a",
            "boot":1,"role":"leader","term":1,"commit_index":1,"applied_index":1,"last_index":1,"revision":0,"epoch":1,
            "cluster_clock_ms":0,"state_hash":"0","nodes_count":0,"waiting_requests":0,"ready":true,"version":"9",
            "build":"9","consistency":"local"}
            """
        let member = try FakeMember { _, _ in
            .reply(status: 200, headers: [("Content-Type", "application/json")], body: body)
        }
        let scratch = try ScratchDirectory()
        let ports = try freePorts(2)
        let server = try ServerProcess(
            [
                "serve", "--name", "d", "--data", "\(scratch.path)/d", "--listen", "127.0.0.1:\(ports[0])",
                "--peer-listen", "127.0.0.1:\(ports[1])", "--join", member.endpoint,
            ], in: scratch)
        #expect(server.exitCode() == .exited(code: 78))
        let log = try server.log()
        #expect(log.contains("build_too_old") && log.contains("feature level 999"))
        #expect(member.seen.allSatisfy { $0.method == "GET" })
        member.stop()
    }
}
