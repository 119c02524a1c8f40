import ConcordClient
import Synchronization
import Testing

@Suite(OneThread()) struct LockTests {
    let clock = ManualClock()
    let cluster: MemberTransport

    init() {
        cluster = clock.member()
    }

    private func requests(_ line: String) -> [MemberTransport.Request] {
        cluster.requests.filter { $0.line == line }
    }

    /// Holds the lock from another client until `latch` opens.
    private func hold(_ path: String, until latch: Latch) async throws -> Task<Void, any Error> {
        let other = try clock.client(of: cluster)
        let begun = Latch()
        let task = Task {
            try await other.withLock(path) { _ in
                begun.open()
                await latch.wait()
            }
        }
        await begun.wait()
        return task
    }

    @Test func `a lock is held during its scope and released afterwards`() async throws {
        let client = try clock.client(of: cluster)
        let token = try await client.withLock("/x") { lock in
            #expect(cluster.holder(of: "/x") == lock.lease.id)
            #expect(lock.path == "/x")
            return lock.token
        }
        #expect(cluster.holder(of: "/x") == nil)
        let next = try await client.withLock("/x") { $0.token }
        #expect(next > token)
    }

    @Test func `a silent member does not use up the time of a release`() async throws {
        var options = ConcordClient.Options()
        options.attemptTimeout = .seconds(5)
        let client = try clock.client(of: cluster, options: options)
        let task = Task {
            try await client.withLock("/x") { _ in
                cluster.setFault { $0.line == "DELETE /v1/locks/x" && cluster.count($0.line) == 1 ? .lost : nil }
            }
        }
        try await clock.pass(until: task).get()
        #expect(cluster.count("DELETE /v1/locks/x") == 2 && cluster.holder(of: "/x") == nil)
    }

    @Test func `the next scope reuses the lease if every request was answered`() async throws {
        let client = try clock.client(of: cluster)
        let first = try await client.withLock("/x") { $0.lease }
        let second = try await client.withLock("/y") { $0.lease }
        #expect(first.id == second.id)
        #expect(cluster.lines.count { $0 == "POST /v1/leases" } == 1)
        #expect(throws: ConcordError.self, "its scope is over, although the lease lives") { try first.requireValid() }
        await clock.pass(.seconds(90), step: .seconds(1))
        #expect(cluster.leases.isEmpty, "an idle lease runs out after a minute")
    }

    @Test func `overlapping scopes have separate leases`() async throws {
        let client = try clock.client(of: cluster)
        try await client.withLock("/x") { outer in
            try await client.withLock("/y") { inner in
                #expect(outer.lease.id != inner.lease.id)
            }
            try outer.lease.requireValid()
        }
    }

    @Test func `acquiring a lock that the task already holds throws immediately`() async throws {
        let client = try clock.client(of: cluster)
        let same = try clock.client(of: cluster)
        try await client.withLock("/x") { _ in
            for client in [client, same] {
                let sent = cluster.lines.count
                await #expect(throws: ConcordError.self) { try await client.withLock("/x") { _ in } }
                await #expect(throws: ConcordError.self) { _ = try await client.tryLock("/x") { _ in } }
                #expect(cluster.lines.count == sent)
            }
        }
    }

    @Test func `a holder's value is published with the lock`() async throws {
        let client = try clock.client(of: cluster)
        func holder(of path: String) async throws -> LockHolder? {
            var holders = client.holders(of: path).makeAsyncIterator()
            return try await holders.next() ?? nil
        }
        try await client.withLock("/leader", value: "10.0.0.7:80") { lock in
            let leader = try await holder(of: "/leader")
            #expect(leader?.value == "10.0.0.7:80" && leader?.token == lock.token)
        }
        let next = try await client.tryLock("/leader", value: "10.0.0.8:80") { _ in try await holder(of: "/leader") }
        #expect(next??.value == "10.0.0.8:80")
        let silent = try await client.withLock("/leader") { _ in try await holder(of: "/leader") }
        #expect(silent != nil && silent?.value == nil)
    }

    @Test func `a waiter acquires the lock when it is released`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        let client = try clock.client(of: cluster)
        let waiter = Task { try await client.withLock("/x") { _ in clock.now } }
        await eventually { cluster.count("POST /v1/locks/x") == 2 }
        latch.open()
        try await holder.value
        _ = try await waiter.value
        #expect(cluster.holder(of: "/x") == nil)
    }

    @Test func `tryLock returns nil without running its body if the lock is held`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        let client = try clock.client(of: cluster)
        let result = try await client.tryLock("/x") { _ in 17 }
        #expect(result == nil)
        latch.open()
        try await holder.value
        #expect(try await client.tryLock("/x") { _ in 17 } == 17)
    }

    @Test func `a wait that times out throws lockTimeout`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        let client = try clock.client(of: cluster)
        let begun = clock.now
        let waiter = Task { try await client.withLock("/x", wait: .seconds(30)) { _ in } }
        #expect(code(await clock.pass(until: waiter)) == .lockTimeout)
        #expect((Duration.seconds(30)..<Duration.seconds(32)).contains(clock.now - begun))
        latch.open()
        try await holder.value
        #expect(cluster.holder(of: "/x") == nil, "a waiter that timed out has left the queue")
    }

    @Test func `after a lost reply the lock is requested again and its lease is not reused`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.line == "POST /v1/locks/x" && $0.port == 1 ? .answerLost : nil }
        let scope = Task {
            try await client.withLock("/x", wait: .seconds(60)) { lock in
                #expect(cluster.holder(of: "/x") == lock.lease.id)
                return lock.lease.id
            }
        }
        let id = try await clock.pass(until: scope).get()
        #expect(requests("POST /v1/locks/x").map(\.port) == [1, 2])
        #expect(cluster.count("DELETE /v1/leases/\(id)") == 1)
        #expect(cluster.count("DELETE /v1/locks") == 0, "revoking the lease releases the lock")
        #expect(cluster.holder(of: "/x") == nil)
    }

    @Test func `a lock that was granted over a dead connection is found within 20 s`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        let client = try clock.client(of: cluster)
        // With this TTL no keep-alive is due in time, so only the periodic resend can discover the grant.
        cluster.setFault { request in
            guard request.line == "POST /v1/locks/x" else { return nil }
            return request.port == 1 ? .answerLost : nil
        }
        let waiter = Task { try await client.withLock("/x", ttl: .seconds(100)) { _ in clock.now } }
        await eventually { cluster.count("POST /v1/locks/x") == 2 }
        latch.open()
        try await holder.value
        let granted = clock.now
        let begun = try await clock.pass(until: waiter).get()
        #expect(begun - granted <= .seconds(21))
    }

    @Test func `a keep-alive that reports a change makes the waiter fetch its grant immediately`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.line == "POST /v1/locks/x" && $0.port == 1 ? .answerLost : nil }
        let waiter = Task { try await client.withLock("/x", ttl: .seconds(10)) { _ in clock.now } }
        await eventually { cluster.count("POST /v1/locks/x") == 2 }
        latch.open()
        try await holder.value
        let granted = clock.now
        let begun = try await clock.pass(until: waiter).get()
        #expect(begun - granted <= .seconds(4))
    }

    @Test func `a waiter keeps its queue position even with a long attempt timeout`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        var options = ConcordClient.Options()
        options.attemptTimeout = .seconds(60)
        let client = try clock.client(of: cluster, options: options)
        let first = Task { try await client.withLock("/x") { _ in } }
        await eventually { cluster.claims(on: "/x").count == 2 }
        let place = try #require(cluster.claims(on: "/x").last)
        await clock.pass(.seconds(30), step: .seconds(1))
        let second = Task { try await client.withLock("/x") { _ in } }
        await eventually { cluster.claims(on: "/x").count == 3 }
        await clock.pass(.seconds(40), step: .seconds(1))
        #expect(cluster.claims(on: "/x")[1] == place)
        latch.open()
        try await holder.value
        try await first.value
        try await second.value
    }

    @Test func `a cancelled waiter leaves the queue`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        let client = try clock.client(of: cluster)
        let waiter = Task { try await client.withLock("/x") { _ in } }
        await eventually { cluster.claims(on: "/x").count == 2 }
        waiter.cancel()
        #expect(code(await waiter.result) == .cancelled)
        await eventually { cluster.claims(on: "/x").count == 1 }
        latch.open()
        try await holder.value
    }

    @Test func `a waiter whose lease has ended queues again under a new one`() async throws {
        let latch = Latch()
        let holder = try await hold("/x", until: latch)
        let client = try clock.client(of: cluster)
        let waiter = Task { try await client.withLock("/x") { $0.lease.id } }
        await eventually { cluster.claims(on: "/x").count == 2 }
        let first = try #require(cluster.claims(on: "/x").last)
        cluster.setFault { $0.path.contains(first) ? .answer(.problem(410, "lease_expired")) : nil }
        await clock.pass(.seconds(6))
        latch.open()
        try await holder.value
        #expect(try await clock.pass(until: waiter).get() != first)
    }

    @Test func `a nested lock does not run its body if the outer lease was lost while waiting`() async throws {
        let latch = Latch()
        let holder = try await hold("/y", until: latch)
        let client = try clock.client(of: cluster)
        let scope = Task {
            try await client.withLock("/x") { _ in
                try await client.withLock("/y") { _ in Issue.record("the body ran without its outer lock") }
            }
        }
        await eventually { cluster.claims(on: "/y").count == 2 }
        let outer = try #require(cluster.holder(of: "/x"))
        cluster.setFault { $0.path.contains(outer) ? .lost : nil }
        await clock.pass(.seconds(9))
        latch.open()
        try await holder.value
        #expect(code(await clock.pass(until: scope)) == .leaseExpired)
        await eventually { cluster.holder(of: "/y") == nil }
    }

    @Test func `a grant received after its lease was lost is not used`() async throws {
        let client = try clock.client(of: cluster)
        let isFirst = Mutex(true)
        cluster.setFault { [clock] request in
            guard request.line == "POST /v1/locks/x" else { return nil }
            let isFrozen = isFirst.withLock { isFirst in
                defer { isFirst = false }
                return isFirst
            }
            if isFrozen { clock.advance(.seconds(9)) }
            return nil
        }
        let scope = Task { try await client.withLock("/x", ttl: .seconds(10)) { $0.lease.remaining } }
        #expect(try await clock.pass(until: scope).get() > .zero)
    }

    @Test func `an unanswered release is not an error`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.method == "DELETE" ? .lost : nil }
        let scope = Task { try await client.withLock("/x") { _ in 17 } }
        #expect(try await clock.pass(until: scope).get() == 17)
        cluster.setFault(nil)
        await clock.pass(.seconds(15), step: .seconds(1))
        #expect(cluster.holder(of: "/x") == nil)
    }
}
