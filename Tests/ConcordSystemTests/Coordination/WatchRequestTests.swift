import ConcordLinux
import Testing

/// Tests watch streams and long polls from the client's point of view.
@Suite(.serialized) struct WatchRequestTests {
    @Test func `a long poll that times out returns the revision to resume from`() throws {
        let cluster = try CoordinationCluster()
        let node = try cluster.request("PUT", "/v1/kv/a", "1").number("revision")
        for number in 0..<5 { #expect(try cluster.request("PUT", "/v1/kv/b\(number)", "1").status == 201) }
        let quiet = try cluster.request("GET", "/v1/kv/a?wait=100ms&after=\(node)")
        #expect(quiet.status == 200 && quiet.text("value") == "1")
        let after = try #require(quiet.headers["concord-revision"].flatMap { Int($0) })
        #expect(after == node + 5)
        // This change comes between two polls.
        let change = try cluster.request("PUT", "/v1/kv/a", "2").number("revision")
        let news = try cluster.request("GET", "/v1/kv/a?wait=5m&after=\(after)&timeout=60s")
        #expect(news.text("value") == "2" && news.number("revision") == change)
        // Polling from a compacted revision is not an error.
        let settings = #"{"settings":{"history_revisions_max":1}}"#
        #expect(try cluster.request("PUT", "/v1/cluster/settings", settings).status == 200)
        for _ in 0..<5 { #expect(try cluster.request("PUT", "/v1/kv/b0", "2").status == 200) }
        #expect(try cluster.request("GET", "/v1/kv/a?revision=\(node)").code == "compacted")
        #expect(try cluster.request("GET", "/v1/kv/a?wait=100ms&after=\(node)").text("value") == "2")
    }

    @Test func `a long poll returns when its target is deleted`() throws {
        let cluster = try CoordinationCluster()
        let lease = try cluster.lease()
        #expect(try cluster.request("PUT", "/v1/kv/parent/child?parents&lease=\(lease)", "1").status == 201)
        let registration = #"{"lease":"\#(lease)","address":"10.0.0.7","port":80}"#
        #expect(try cluster.request("PUT", "/v1/services/web/1", registration).status == 201)
        let after = try cluster.revision()
        let polls = try ["kv/parent/child?", "kv/parent?children&", "kv?children&recursive&", "services/web?"].map {
            try cluster.begin("GET", "/v1/\($0)wait=5m&after=\(after)&timeout=60s")
        }
        #expect(try cluster.request("DELETE", "/v1/leases/\(lease)").status == 200)
        let answers = try polls.map { try $0.answer() }
        #expect(answers.map(\.status) == [404, 200, 200, 200])
        #expect((answers[1].json["nodes"] as? [Any])?.isEmpty == true)
        #expect((answers[2].json["nodes"] as? [Any])?.count == 1)
        #expect((answers[3].json["instances"] as? [Any])?.isEmpty == true)
    }

    @Test func `a watch sends the initial state and then each complete revision once`() throws {
        let cluster = try CoordinationCluster()
        #expect(try cluster.request("PUT", "/v1/kv/a/b?parents", "1").status == 201)
        let watch = try cluster.documents("/v1/watch?path=/a&scope=subtree&initial")
        var nodes: [String] = []
        var document = try watch.next()
        while let node = document["node"] as? [String: Any] {
            nodes.append(node["path"] as? String ?? "")
            document = try watch.next()
        }
        #expect(nodes.sorted() == ["/a", "/a/b"] && document["type"] as? String == "synced")
        let synced = try #require(document["revision"] as? Int)
        #expect(try cluster.request("PUT", "/v1/kv/elsewhere", "1").status == 201)
        #expect(try cluster.request("PUT", "/v1/kv/a/c/d?parents", "1").status == 201)
        #expect(try cluster.request("DELETE", "/v1/kv/a?recursive").status == 200)
        for (revision, count) in [(synced + 2, 2), (synced + 3, 4)] {
            let changes = try watch.next("events")
            #expect(changes["revision"] as? Int == revision && (changes["events"] as? [Any])?.count == count)
        }
        let future = try cluster.documents("/v1/watch?path=/a&after=\(synced + 1000)").next("end")
        #expect(future["reason"] as? String == "diverged")
    }

    @Test func `a watch can resume on another member when its member shuts down`() throws {
        let cluster = try CoordinationCluster(3)
        let known = try cluster.request("PUT", "/v1/kv/a", "1").number("revision")
        let watches = try (0..<3).map { try cluster.documents("/v1/watch?path=/a&from=\(known)", at: $0) }
        #expect(try watches.allSatisfy { try $0.next("events")["revision"] as? Int == known })
        try #require(cluster.servers.processes[0]).process.send(.terminate)
        let end = try watches[0].next("end")
        #expect(end["reason"] as? String == "stopping")
        let last = try #require(end["revision"] as? Int)
        #expect(last >= known)
        try #require(cluster.servers.processes[0]).expectPlannedStop()
        let change = try cluster.request("PUT", "/v1/kv/a?timeout=30s", "2", at: 1).number("revision")
        #expect(
            try cluster.documents("/v1/watch?path=/a&after=\(last)", at: 2).next("events")["revision"] as? Int == change
        )
        #expect(try watches[1].next("events")["revision"] as? Int == change)
    }

    @Test func `without a leader, streams report no_leader and service listings fail`() throws {
        let cluster = try CoordinationCluster(3)
        let registration = #"{"lease":"\#(try cluster.lease())","address":"10.0.0.7","port":80}"#
        #expect(try cluster.request("PUT", "/v1/services/web/1", registration).status == 201)
        let targets = ["watch?scope=subtree&", "locks/x?watch&", "services/web?watch&"]
        let streams = try targets.map { try cluster.documents("/v1/\($0)progress=100ms") }
        for stream in streams { _ = try stream.next("progress") }
        for member in 1...2 { try #require(cluster.servers.processes[member]).process.send(.stop) }
        defer { for member in 1...2 { cluster.servers.processes[member]?.process.send(.resume) } }
        for stream in streams { for _ in 0..<3 { _ = try stream.next("no_leader") } }
        for target in ["services/web", "services", "services?format=prometheus", "services?format=traefik"] {
            let separator = target.contains("?") ? "&" : "?"
            let answer = try cluster.request("GET", "/v1/\(target)\(separator)timeout=300ms")
            #expect(answer.status == 503, "\(target): \(answer.body)")
        }
        for target in ["/livez", "/v1/status"] { #expect(try cluster.request("GET", target).status == 200) }
        for member in 1...2 { cluster.servers.processes[member]?.process.send(.resume) }
        for stream in streams { _ = try stream.next("progress") }
    }
}
