import ConcordClient
import ConcordTestKit
import Testing

@Suite struct LifetimeTests {
    @Test func `a write restarts a TTL, and the removal names its cause`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            let client = cluster.client
            let first = try await client.put("/t", "1", lifetime: .ttl(.seconds(10)))
            #expect(first.node?.kind == "ttl" && first.node?.ttl == .seconds(10))
            try await cluster.wait(.seconds(6))
            let second = try await client.put("/t", "2")
            try await cluster.wait(.seconds(6))
            #expect(try await client.get("/t").node.ttl == .seconds(10))
            let update = try await client.watch("/t", .node, after: second.position.revision).first { _ in true }
            guard case .changes(let changes, _) = update else { throw ConcordError(.invalidReply, detail: "no change") }
            #expect(changes.map(\.cause) == ["ttl"])
        }
    }

    @Test func `a container goes in the revision after its last child`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            let client = cluster.client
            try await client.put("/c", nil, lifetime: .container)
            let child = try await client.createSequential(in: "/c", prefix: "n", "v", lifetime: .ttl(.seconds(60)))
            let cache = try await client.cache(of: "/c")
            let revision = try await client.delete(child.node?.path ?? "").position.revision
            #expect(revision == child.position.revision + 1)
            #expect(try await client.get("/c", at: revision).node.ttl == .zero)
            #expect(try await client.getIfPresent("/c") == nil)
            #expect(try await cache.snapshot(including: revision + 1).count == 0)
        }
    }

    @Test func `steps take lifetimes, and a persistent write ends one`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            let client = cluster.client
            let result = try await client.transaction(then: [
                .create("/c", nil).lifetime(.container(delay: .microseconds(1500))),
                .put("/t", "v").lifetime(.ttl(.seconds(1))), .get("/c"),
            ])
            #expect(result.results[2].node?.kind == "container" && result.results[2].node?.ttl == .milliseconds(2))
            try await client.put("/t", "v", lifetime: .persistent)
            try await cluster.wait(.seconds(5))
            #expect(try await client.get("/t").node.ttl == nil)
            for time in [Duration.zero, .seconds(-1), .seconds(Int64.max)] {
                let error = await #expect(throws: ConcordError.self) {
                    try await client.put("/t", "v", lifetime: .ttl(time))
                }
                #expect(error?.code == .invalidRequest)
            }
        }
    }
}
