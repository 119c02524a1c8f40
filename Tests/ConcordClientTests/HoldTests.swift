import ConcordAPI
import ConcordClient
import ConcordTestKit
import Testing

/// A lock that is kept beyond its scope, as by `concord lock --hold`.
@Suite struct HoldTests {
    @Test(arguments: [0.0, 12])
    func `a hold ends on time although the leader changes just before`(work: Double) async throws {
        let events = try await RecipeScenario.events(members: 3) { run, client in
            let begun = run.cluster.now
            try await client.hold(for: 20) { try await run.wait(work) }
            try await run.wait(17 - work)
            try await run.cluster.killLeader()
            let taken = try await run.cluster.process("b").client.withLock("/x") { _ in run.cluster.now - begun }
            run.note((.seconds(20)...(.seconds(25))).contains(taken) ? "on time" : "\(taken)")
        }
        #expect(events == ["on time"])
    }

    @Test func `a crash leaves the lock for the rest of the hold, and no longer`() async throws {
        let events = try await RecipeScenario.events { run, client in
            let begun = run.cluster.now
            let holder = try await run.start("a") { try await $0.hold(for: 60) { try await run.wait(500) } }
            try await run.wait(45)
            holder.kill()
            let taken = try await client.withLock("/x") { _ in run.cluster.now - begun }
            run.note((.seconds(60)...(.seconds(64))).contains(taken) ? "on time" : "\(taken)")
        }
        #expect(events.last == "on time")
    }

    @Test(arguments: ["evict", "release", "cut off"])
    func `the work stops at the pace of the TTL, whatever the hold`(fault: String) async throws {
        let events = try await RecipeScenario.events { run, client in
            let holder = try await run.start("a") { try await $0.hold(for: 90) { try await run.hold("a") } }
            try await run.wait(10)
            let reply = try await client.send(TransportRequest(method: "GET", target: "/v1/locks/x"))
            let lease = try #require(JSONDocument.decodeReply(LockDocument.self, from: reply.body)?.holder?.lease)
            run.note(fault)
            switch fault {
            case "evict":
                _ = try await client.send(TransportRequest(method: "POST", target: "/v1/leases/\(lease)/evict"))
            case "release":
                _ = try await client.send(TransportRequest(method: "DELETE", target: "/v1/locks/x?lease=\(lease)"))
            default: run.cluster.partition([holder])
            }
            try await run.wait(fault == "cut off" ? 2.5 : 1.2)
            run.note("due")
        }
        #expect(events.prefix(5) == ["+a", fault, "-a", "lease_expired", "due"])
    }

    @Test func `work that outlasts its hold keeps the lock until it ends`() async throws {
        let events = try await RecipeScenario.events { run, client in
            try await run.start("a") { try await $0.hold(for: 10) { try await run.hold("a", for: 35) } }
            let taken = try await client.withLock("/x") { _ in run.cluster.now }
            run.note(taken < .seconds(38) ? "taken" : "\(taken)")
        }
        #expect(events == ["+a", "-a", "taken"])
    }

    @Test func `time in the queue does not shorten a hold, even across a crash`() async throws {
        let events = try await RecipeScenario.events { run, client in
            let waiter = try await client.withLock("/x") { _ in
                let waiter = try await run.start("a") { try await $0.hold(for: 60) { try await run.wait(500) } }
                try await run.wait(10)
                return waiter
            }
            let granted = run.cluster.now
            try await run.wait(1)
            waiter.kill()
            let taken = try await client.withLock("/x") { _ in run.cluster.now - granted }
            run.note(taken >= .seconds(60) ? "not early" : "\(taken)")
        }
        #expect(events.last == "not early")
    }
}

extension ConcordClient {
    /// Does what `concord lock --ttl 3s --hold SECONDS /x` does.
    fileprivate func hold(for seconds: Int, _ body: () async throws -> Void) async throws {
        try await withLock("/x", ttl: .seconds(seconds + 1)) { lock in
            try await lock.lease.keep(for: .seconds(seconds), pace: .seconds(3))
            try await body()
        }
    }
}
