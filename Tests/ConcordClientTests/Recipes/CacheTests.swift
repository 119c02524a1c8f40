import ConcordClient
import ConcordTestKit
import Testing

@Suite struct CacheTests {
    @Test func `a cache shows whole revisions, keeps its contents in an outage and catches up`() async throws {
        let events = try await RecipeScenario.events(members: 3) { run, client in
            let reader = try await run.start("reader") { client in
                for try await snapshot in try await client.cache(of: "/c").snapshots {
                    run.note(snapshot.entries.map { "\($0.path)=\($0.value ?? "")" }.joined(separator: " "))
                }
            }
            try await client.transaction(then: [.put("/c/a/x", "1", parents: true), .put("/c/b", "2"), .put("/d", "")])
            try await run.wait(1)
            run.cluster.partition([reader])
            try await client.delete("/c/a", recursive: true)
            try await run.cluster.killLeader().restart()
            try await run.wait(35)
            run.note("heal")
            run.cluster.heal()
            try await run.wait(35)
            reader.client.shutdown()
            try await run.wait(1)
        }
        #expect(events == ["", "/c= /c/a= /c/a/x=1 /c/b=2", "heal", "/c= /c/b=2", "closed"])
    }

    @Test func `a cache tells equivalent Unicode paths apart, and fails one byte past its limit`() async throws {
        let events = try await RecipeScenario.events { run, client in
            try await client.put("/\u{E9}", "1")
            let cache = try await client.cache(of: "/")
            let write = try await client.put("/e\u{301}", "2")
            let snapshot = try await cache.snapshot(including: write.position.revision)
            run.note(snapshot.children(of: "/").compactMap(\.value))
            run.note(snapshot["/\u{E9}"]?.value)
            let full = try await client.cache(of: "/", bytesMax: snapshot.bytesCount)
            await run.attempt { _ = try await client.cache(of: "/", bytesMax: snapshot.bytesCount - 1) }
            let larger = try await client.put("/\u{E9}", "12")
            await run.attempt { _ = try await full.snapshot(including: larger.position.revision) }
            await run.attempt { _ = try await cache.snapshot(including: .max) }
            await run.attempt { _ = try await client.cache(of: "/a//b") }
        }
        #expect(events == ["[2, 1]", "1", "too_large", "too_large", "timeout", "invalid_path"])
    }

    @Test func `a cache waits for a cluster that is down for as long as it is told to`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            let client = cluster.client
            try await client.put("/c", "1")
            for member in cluster.members { member.kill() }
            let start = cluster.now
            let patient = Task { try await client.cache(of: "/c", wait: nil).snapshot["/c"]?.value }
            let cancelled = Task { try await client.cache(of: "/c", wait: nil) }
            await #expect(throws: ConcordError.self) { try await client.cache(of: "/c") }
            #expect((.seconds(30) ... .seconds(35)).contains(cluster.now - start))
            await #expect(throws: ConcordError.self) { try await client.cache(of: "/c", wait: .seconds(100)) }
            #expect((.seconds(130) ... .seconds(140)).contains(cluster.now - start))
            cancelled.cancel()
            let error = await #expect(throws: ConcordError.self) { try await cancelled.value }
            #expect(error?.code == .cancelled)
            for member in cluster.members { member.restart() }
            #expect(try await patient.value == "1")
        }
    }
}
