import ConcordLinux
import Testing

/// A request that nobody waits for must not keep one of a member's places.
@Suite(.serialized) struct WaitingPlaceTests {
    let cluster: CoordinationCluster

    init() throws {
        cluster = try CoordinationCluster()
    }

    private func awaitPlaces(_ count: Int) throws {
        try eventually("\(count) requests wait") {
            try cluster.request("GET", "/v1/status").number("waiting_requests") == count
        }
    }

    @Test func `long polls and lock waits whose clients have closed hold no place, and the claim stays`() throws {
        #expect(try cluster.request("PUT", "/v1/kv/k", "v").status == 201)
        _ = try cluster.lock("/x", cluster.lease())
        let lease = try cluster.lease()
        let targets = ["/v1/kv/k", "/v1/locks/y", "/v1/services/web", "/v1/topics/news"]
        var clients = try [cluster.wait("/x", lease)] + targets.map { try cluster.begin("GET", $0 + "?wait=5m") }
        try awaitPlaces(clients.count)
        clients.removeAll()
        // This client closes before its request is applied.
        let hasty = try cluster.lease()
        _ = try cluster.begin("POST", "/v1/locks/x", #"{"lease":"\#(hasty)","wait":"1h"}"#)
        try eventually("both have a claim") { try cluster.queue("/x") == [lease, hasty] }
        try awaitPlaces(0)
        #expect(try cluster.queue("/x") == [lease, hasty])
    }

    @Test func `a client that has only stopped sending gets an answer that needs no wait`() throws {
        let client = try cluster.begin("POST", "/v1/locks/x", #"{"lease":"\#(try cluster.lease())","wait":"1h"}"#)
        client.stream.socket.shutdownWrite()
        #expect(try client.answer().status == 200)
    }

    @Test func `a client that asks again for a lock holds one place, and keeps its turn`() throws {
        let (holder, lease, next) = try (cluster.lease(), cluster.lease(), cluster.lease())
        _ = try cluster.lock("/x", holder)
        let first = try cluster.wait("/x", lease, "50m")
        let other = try cluster.wait("/x", next)
        let again = try cluster.wait("/x", lease, "1h")
        let answer = try first.answer()
        #expect(answer.status == 504 && answer.text("outcome") == "unknown")
        try awaitPlaces(2)
        #expect(try first.request("DELETE", "/v1/leases/\(holder)").status == 200)
        #expect(try again.answer().text("lease") == lease)
        extendLifetime(other)
    }
}
