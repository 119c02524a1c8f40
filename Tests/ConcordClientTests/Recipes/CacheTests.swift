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
}
