import ConcordClient
import ConcordTestKit
import Testing

/// Tests elections, semaphores, read-write locks and barriers.
@Suite struct ExclusionRecipeTests {
    @Test func `a leader that is cut off stops before its successor starts, and leads again after a long outage`()
        async throws
    {
        let events = try await RecipeScenario.events { run, _ in
            let a = try await run.start("a") {
                try await $0.withLeadership(of: "/e", as: "a") { _ in try await run.hold("a") }
            }
            try await run.start("b") {
                try await $0.withLeadership(of: "/e", as: "b") { _ in try await run.hold("b", for: 5) }
            }
            run.cluster.partition([a])
            try await run.wait(80)
            run.cluster.heal()
            try await run.wait(15)
        }
        #expect(events == ["+a", "-a", "+b", "-b", "+a"])
    }

    @Test func `a leader campaigns again after a revocation, but not after an error of its own`() async throws {
        let events = try await RecipeScenario.events { run, client in
            var terms = 0
            await run.attempt {
                try await client.withLeadership(of: "/e", as: "a") { term in
                    terms += 1
                    if terms == 1 { run.cluster.lose(term.lease) }
                    try await run.wait(0.1)
                    try await client.put("/k", "v")
                    try await client.withLease { inner in
                        run.cluster.lose(inner)
                        try await run.wait(20)
                    }
                }
            }
            run.note(terms)
        }
        #expect(events == ["lease_expired", "2"])
    }

    @Test func `a permit passes on at once although another waiter has just joined`() async throws {
        let events = try await RecipeScenario.events { run, _ in
            for name in ["a", "b", "c"] {
                try await run.start(name) {
                    try await $0.withPermit("/s", limit: 1) { _ in try await run.hold(name, for: 0.6) }
                }
            }
            try await run.wait(0.3)
        }
        #expect(events == ["+a", "-a", "+b"])
    }

    @Test(arguments: ["permit", "lock", "barrier"])
    func `a waiter that wakes into an outage keeps its place while its lease lives`(recipe: String) async throws {
        let events = try await RecipeScenario.events { run, client in
            let enter: @Sendable (ConcordClient) async throws -> Void = { client in
                let ttl = Duration.seconds(120)
                switch recipe {
                case "permit": try await client.withPermit("/r", limit: 1, ttl: ttl) { _ in try await run.wait(1) }
                case "lock": try await client.withWriteLock("/r", ttl: ttl) { _ in try await run.wait(1) }
                default: try await client.waitAtBarrier("/r", parties: 2, ttl: ttl)
                }
                run.note("passed")
            }
            if recipe != "barrier" { try await run.start("holder", enter) }
            let waiter = try await run.start("waiter", enter)
            // The long poll that is already open still gets its answer.
            waiter.loseAnswers(percent: 100)
            if recipe == "barrier" { try await enter(client) }
            try await run.wait(35)
            waiter.loseAnswers(percent: 0)
            try await run.wait(5)
        }
        #expect(events == ["passed", "passed"])
    }

    @Test func `readers share, a waiting writer holds later readers back, and a dead reader only delays it`()
        async throws
    {
        let events = try await RecipeScenario.events { run, _ in
            let dying = try await run.start("r1") { try await $0.withReadLock("/l") { _ in try await run.hold("r1") } }
            try await run.start("r2") { try await $0.withReadLock("/l") { _ in try await run.hold("r2", for: 2) } }
            try await run.start("w") { try await $0.withWriteLock("/l") { _ in try await run.hold("w", for: 1) } }
            try await run.start("x") { try await $0.withWriteLock("/l", wait: .seconds(1)) { _ in run.note("x") } }
            try await run.start("r3") { try await $0.withReadLock("/l") { _ in run.note("r3") } }
            try await run.wait(5)
            run.note("pause")
            dying.pause()
            try await run.wait(15)
        }
        #expect(events == ["+r1", "+r2", "lock_timeout", "-r2", "pause", "+w", "-w", "r3"])
    }

    @Test func `a read-write lock refuses nesting, and its tokens increase`() async throws {
        let events = try await RecipeScenario.events { run, client in
            await run.attempt {
                try await client.withReadLock("/l") { _ in try await client.withWriteLock("/l") { _ in } }
            }
            let first = try await client.withWriteLock("/l", wait: .zero) { $0.token }
            run.note(try await client.withWriteLock("/l", wait: .zero) { $0.token > first })
        }
        #expect(events == ["invalid_argument", "true"])
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a barrier keeps parties in step through lost answers and a failover`(seed: UInt64) async throws {
        let events = try await RecipeScenario.events(seed: seed, members: 3) { run, _ in
            let parties = try (0..<3).map { index in
                let process = try run.cluster.process("party\(index)")
                process.loseAnswers(percent: 10)
                return process.start { client in
                    for phase in 0..<4 {
                        if index == 0, phase == 2 { try await run.cluster.killLeader().restart() }
                        if index == phase { try await run.wait(0.5) }
                        run.note(phase)
                        try await client.waitAtBarrier("/b", parties: 3)
                    }
                }
            }
            for party in parties { try await party.value }
        }
        #expect(events.joined() == "000111222333")
    }

    @Test func `a barrier counts no party that timed out, lost its lease or asked for another size`() async throws {
        let events = try await RecipeScenario.events { run, client in
            let waiting = try await run.start("a") { try await $0.waitAtBarrier("/b", parties: 2) }
            await run.attempt { try await client.waitAtBarrier("/b", parties: 3) }
            waiting.loseLeases()
            try await run.wait(1)
            for parties in [2, 2, 1000, 1001, 0, 1] {
                await run.attempt { try await client.waitAtBarrier("/b", parties: parties, wait: .seconds(1)) }
            }
        }
        let refusals = ["lock_timeout", "lock_timeout", "lock_timeout", "invalid_argument", "invalid_argument"]
        #expect(events == ["conflict", "lease_expired"] + refusals)
    }
}
