import ConcordClient
import ConcordTestKit
import Testing

/// The example of docs/reference/test-kit.md.
@Test(arguments: UInt64(1)...3)
func `the standby takes over from a worker that is cut off`(seed: UInt64) async throws {
    try await VirtualCluster.run(seed: seed) { cluster in
        let (active, standby) = try (cluster.process("active"), cluster.process("standby"))
        for worker in [active, standby] {
            worker.start { client in
                try await client.withLock("/jobs", ttl: .seconds(2)) { _ in
                    try await client.put("/owner", worker.name)
                    try await cluster.wait(.seconds(3600))
                }
            }
            try await cluster.wait(.milliseconds(100))
        }

        cluster.partition([active])
        try await cluster.wait(.seconds(3))
        #expect(try await cluster.client.get("/owner").node.value == "standby")
    }
}
