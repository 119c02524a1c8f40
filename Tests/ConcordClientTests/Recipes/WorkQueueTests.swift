import ConcordClient
import ConcordTestKit
import Testing

@Suite struct WorkQueueTests {
    @Test func `items come in order, and one that was not finished comes again`() async throws {
        let events = try await RecipeScenario.events { run, client in
            let queue = client.workQueue(at: "/q")
            let ids = try await queue.enqueue(contentsOf: ["a", "b"])
            await run.attempt { try await queue.withItem { _ in throw CancellationError() } }
            let cancelled = Task { try await queue.withItem { _ in try? await run.wait(9) } }
            try await run.wait(1)
            cancelled.cancel()
            await run.attempt { _ = try await cancelled.value }
            await run.attempt { try await queue.withItem { try await $0.complete(with: [.delete("/missing")]) } }
            for _ in 1...3 {
                run.note(try await queue.withItem(wait: .zero) { "\($0.value) \($0.attempt) \(ids.contains($0.id))" })
            }
            run.note(try await client.count("/q", recursive: true))
        }
        #expect(events == ["CancellationError", "cancelled", "not_found", "a 4 true", "b 1 true", "nil", "2"])
    }

    @Test func `an item is hidden while its worker lives, and a paused worker cannot complete it late`() async throws {
        let events = try await RecipeScenario.events { run, client in
            let slow = try await run.start("slow") {
                try await $0.workQueue(at: "/q").withItem { item in
                    run.note("taken")
                    try? await run.wait(30)
                    try await item.complete(with: [.put("/result", "slow")])
                }
            }
            let queue = client.workQueue(at: "/q")
            try await queue.enqueue("a")
            try await run.wait(0.5)
            run.note(try await queue.withItem(wait: .seconds(25)) { $0.id })
            slow.pause()
            try await queue.withItem(wait: .seconds(12)) { try await $0.complete(with: [.put("/result", "fast")]) }
            slow.resume()
            try await run.wait(5)
            run.note(try await client.get("/result").node.value)
        }
        #expect(events == ["taken", "nil", "lease_expired", "fast"])
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `competing workers take each item once despite lost answers and a failover`(seed: UInt64) async throws {
        let names = (10..<50).map { "\($0)" }
        let events = try await RecipeScenario.events(seed: seed, members: 3) { run, client in
            for index in 0..<4 {
                try await run.start("worker\(index)") { client in
                    while true { try await client.workQueue(at: "/q").withItem { run.note($0.value) } }
                }.loseAnswers(percent: 10)
            }
            let queue = client.workQueue(at: "/q")
            try await queue.enqueue(contentsOf: names.map { ConcordValue($0) })
            try await run.wait(0.03)
            try await run.cluster.killLeader().restart()
            while try await queue.count() > 0 { try await run.wait(0.5) }
        }
        #expect(events.sorted() == names)
    }

    @Test func `a batch holds 1,000 items, and taking one from a long queue costs two revisions`() async throws {
        let events = try await RecipeScenario.events { run, client in
            let queue = client.workQueue(at: "/q")
            for count in [1001, 1000] {
                run.note(try? await queue.enqueue(contentsOf: Array(repeating: "a", count: count)).count)
            }
            try await queue.withItem { _ in }
            let before = try await client.get("/q").position.revision
            try await queue.withItem { _ in }
            run.note(try await client.get("/q").position.revision - before)
        }
        #expect(events == ["nil", "1000", "2"])
    }
}
