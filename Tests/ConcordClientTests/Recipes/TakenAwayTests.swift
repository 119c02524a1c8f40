import ConcordAPI
import ConcordClient
import ConcordTestKit
import Testing

/// What every scope does when somebody else takes away what it holds. The TTL is 10 s.
@Suite struct TakenAwayTests {
    enum Scope: CaseIterable {
        case lock, tryLock, permit, reader, writer, item

        func run(_ client: ConcordClient, wait: Duration? = nil, _ body: (ConcordLease) async throws -> Void)
            async throws
        {
            switch self {
            case .lock: try await client.withLock("/x", wait: wait) { try await body($0.lease) }
            case .tryLock: _ = try await client.tryLock("/x") { try await body($0.lease) }
            case .permit: try await client.withPermit("/x", limit: 1, wait: wait) { try await body($0) }
            case .reader: try await client.withReadLock("/x", wait: wait) { try await body($0.lease) }
            case .writer: try await client.withWriteLock("/x", wait: wait) { try await body($0.lease) }
            case .item: try await client.workQueue(at: "/x").withItem(wait: wait) { try await body($0.lease) }
            }
        }

        func prepare(_ client: ConcordClient) async throws {
            if self == .item { try await client.workQueue(at: "/x").enqueue("job") }
        }

        /// Releases the lock or deletes the node, and leaves the lease alive.
        func take(from lease: String, _ client: ConcordClient) async throws {
            let target =
                switch self {
                case .lock, .tryLock: "/v1/locks/x?lease=\(lease)"
                case .item: "/v1/kv/x/claims?recursive"
                case .permit, .reader, .writer: "/v1/kv/x?recursive"
                }
            try await client.operate("DELETE", target)
        }
    }

    @Test(arguments: Scope.allCases)
    func `a scope is cancelled at the next renewal, and its error names the cause`(scope: Scope) async throws {
        let events = try await RecipeScenario.events { run, client in
            try await scope.prepare(client)
            try await run.start("a") { client in
                do {
                    try await scope.run(client) { _ in try await run.hold("a") }
                } catch let error as ConcordError {
                    run.note(error.code.rawValue)
                    run.note(["released by somebody else", "was deleted"].contains { error.detail.contains($0) })
                }
            }
            try await scope.take(from: client.onlyLease(), client)
            try await run.wait(3.4)
        }
        #expect(events == ["+a", "-a", "lease_expired", "true"])
    }

    @Test(arguments: Scope.allCases, [false, true])
    func `a scope that ends before it notices does not report success`(scope: Scope, revokes: Bool) async throws {
        let events = try await RecipeScenario.events { run, client in
            try await scope.prepare(client)
            try await run.start("a") { try await scope.run($0) { _ in try await run.hold("a", for: 0.5) } }
            let lease = try await client.onlyLease()
            if revokes {
                try await client.operate("DELETE", "/v1/leases/\(lease)")
            } else {
                try await scope.take(from: lease, client)
            }
            try await run.wait(1)
        }
        #expect(events == ["+a", "-a", "lease_expired"])
    }

    @Test(arguments: Scope.allCases)
    func `a scope outlives changes to the other things that its lease owns`(scope: Scope) async throws {
        let events = try await RecipeScenario.events { run, client in
            try await scope.prepare(client)
            try await scope.run(client) { lease in
                for _ in 0..<8 {
                    try await lease.put("/mine", "v")
                    try await run.wait(2)
                    try await client.operate("DELETE", "/v1/kv/mine")
                    try await run.wait(2)
                }
            }
            run.note("done")
        }
        #expect(events == ["done"])
    }

    @Test func `a worker that completes its item early may go on`() async throws {
        let events = try await RecipeScenario.events { run, client in
            try await Scope.item.prepare(client)
            try await client.workQueue(at: "/x").withItem { item in
                try await item.complete()
                try await run.hold("a", for: 20)
            }
        }
        #expect(events == ["+a", "-a"])
    }

    @Test(arguments: UInt64(1)...20)
    func `a release whose answer is lost is not taken for a loss`(seed: UInt64) async throws {
        let events = try await RecipeScenario.events(seed: seed, members: 3) { run, _ in
            let process = try run.cluster.process("a")
            await run.attempt {
                try await process.client.withLock("/x") { _ in process.loseAnswers(percent: 50) }
            }
        }
        #expect(events == [])
    }

    @Test func `a leader that has finished does not run again because its lock was released`() async throws {
        let events = try await RecipeScenario.events { run, client in
            try await run.start("a") {
                try await $0.withLeadership(of: "/x", as: "a") { _ in try await run.hold("a", for: 0.5) }
            }
            try await Scope.lock.take(from: client.onlyLease(), client)
            try await run.wait(5)
        }
        #expect(events == ["+a", "-a", "lease_expired"])
    }

    @Test func `a waiter replaces an idle lease that was evicted`() async throws {
        let events = try await RecipeScenario.events { run, client in
            try await client.withLock("/x") { try await client.operate("POST", "/v1/leases/\($0.lease.id)/evict") }
            try await client.withPermit("/s", limit: 1) { _ in run.note("ran") }
        }
        #expect(events == ["ran"])
    }

    @Test func `a leader whose lock is released stops, and campaigns again`() async throws {
        let events = try await RecipeScenario.events { run, client in
            try await run.start("a") {
                try await $0.withLeadership(of: "/x", as: "a") { _ in try await run.hold("a") }
            }
            try await Scope.lock.take(from: client.onlyLease(), client)
            try await run.wait(5)
        }
        #expect(events == ["+a", "-a", "+a"])
    }

    @Test(arguments: [Scope.lock, .permit, .writer, .item], [false, true])
    func `an evicted holder has stopped before the next one starts`(scope: Scope, isCutOff: Bool) async throws {
        let events = try await RecipeScenario.events { run, client in
            try await scope.prepare(client)
            let holder = try await run.start("a") { client in
                try? await scope.run(client) { _ in
                    run.note("+a")
                    try? await run.wait(500)
                    // The shutdown takes a second, although the task is cancelled.
                    try await Task { try await run.wait(1) }.value
                    run.note("-a")
                }
            }
            let lease = try await client.onlyLease()
            try await run.start("b") { try await scope.run($0) { _ in try await run.hold("b") } }
            if isCutOff { run.cluster.partition([holder]) }
            try await client.operate("POST", "/v1/leases/\(lease)/evict")
            try await run.wait(isCutOff ? 11 : 4.5)
        }
        #expect(events == ["+a", "-a", "+b"])
    }

    @Test(arguments: [Scope.lock, .permit, .reader, .writer, .item])
    func `an explicit wait also covers a cluster that is not there yet`(scope: Scope) async throws {
        let events = try await RecipeScenario.events { run, client in
            try await scope.prepare(client)
            let (patient, hasty) = (try run.cluster.process("a"), try run.cluster.process("b"))
            run.cluster.partition([patient, hasty])
            for (process, seconds) in [(patient, 300), (hasty, 40)] {
                _ = process.start { client in
                    do {
                        try await scope.run(client, wait: .seconds(seconds)) { _ in run.note("ran") }
                    } catch {
                        run.note("gave up in time: \(run.cluster.now >= .seconds(seconds))")
                    }
                }
            }
            try await run.wait(100)
            run.cluster.heal()
            try await run.wait(10)
        }
        #expect(events == ["gave up in time: true", "ran"])
    }

    @Test(arguments: 12...36)
    func `a lease that is granted late in its TTL is not lost`(quarterSeconds: Int) async throws {
        let events = try await RecipeScenario.events { run, _ in
            let process = try run.cluster.process("a")
            run.cluster.partition([process])
            _ = process.start { client in
                await run.attempt { try await client.withLock("/x") { _ in try await run.hold("a", for: 20) } }
            }
            try await run.wait(Double(quarterSeconds) / 4)
            run.cluster.heal()
            try await run.wait(40)
        }
        #expect(events == ["+a", "-a"])
    }

    @Test(arguments: [2.0, 20, 45, 70])
    func `a kept lock is free at the later of the scope's end and the end of its time`(seconds: Double) async throws {
        let events = try await RecipeScenario.events { run, client in
            let begun = run.cluster.now
            try await client.withLock("/x", ttl: .seconds(50)) { lock in
                try await lock.lease.keep(for: .seconds(50))
                try await run.wait(seconds)
            }
            let taken = try await run.cluster.process("b").client.withLock("/x") { _ in run.cluster.now - begun }
            let due = Duration.seconds(max(seconds, 50))
            run.note((due...due + .seconds(2)).contains(taken) ? "on time" : "\(taken)")
        }
        #expect(events == ["on time"])
    }
}

extension ConcordClient {
    fileprivate func operate(_ method: String, _ target: String) async throws {
        _ = try await send(TransportRequest(method: method, target: target))
    }

    fileprivate func onlyLease() async throws -> String {
        let reply = try await send(TransportRequest(method: "GET", target: "/v1/leases"))
        let leases = try #require(JSONDocument.decodeReply(LeaseListDocument.self, from: reply.body)).leases
        try #require(leases.count == 1)
        return leases[0].lease
    }
}
