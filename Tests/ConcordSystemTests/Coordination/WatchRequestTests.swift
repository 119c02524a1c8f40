import ConcordLinux
import Testing

/// Tests watch streams while members stop.
@Suite(.serialized) struct WatchRequestTests {
    @Test func `at a shutdown, a long poll is answered, and a watch can resume on another member`() throws {
        let cluster = try CoordinationCluster(3)
        let known = try cluster.request("PUT", "/v1/kv/a", "1").number("revision")
        let poll = try cluster.begin("GET", "/v1/kv/a?wait=5m&after=\(known)")
        let watches = try (0..<3).map { try cluster.documents("/v1/watch?path=/a&from=\(known)", at: $0) }
        #expect(try watches.allSatisfy { try $0.next("events")["revision"] as? Int == known })
        try #require(cluster.servers.processes[0]).process.send(.terminate)
        #expect(try poll.answer().text("value") == "1")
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
