import ConcordClient
import Synchronization
import Testing

struct DiskFull: Error {}

/// Suspends until the task is cancelled, then throws `CancellationError`.
func workUntilCancelled() async throws {
    let latch = Latch()
    await withTaskCancellationHandler {
        await latch.wait()
    } onCancel: {
        latch.open()
    }
    try Task.checkCancellation()
}

func code(_ result: Result<some Any, any Error>) -> ConcordError.Code? {
    if case .failure(let error) = result { (error as? ConcordError)?.code } else { nil }
}

@Suite(OneThread()) struct LeaseTests {
    let clock = ManualClock()
    let cluster: MemberTransport

    init() {
        cluster = clock.member()
    }

    @Test func `a lease is renewed about three times per TTL until its scope ends`() async throws {
        let client = try clock.client(of: cluster)
        let escaped = try await client.withLease(ttl: .seconds(10)) { lease in
            await clock.pass(.seconds(60))
            #expect(lease.remaining > .seconds(6))
            try lease.requireValid(for: .seconds(5))
            let error = try await failure { () throws(ConcordError) in try lease.requireValid(for: .seconds(11)) }
            #expect(error.code == .leaseExpired)
            return lease
        }
        #expect((17...25).contains(cluster.count("POST /v1/leases/")), "\(cluster.count("POST /v1/leases/"))")
        #expect(cluster.count("DELETE /v1/leases/\(escaped.id)") == 1)
        #expect(throws: ConcordError.self) { try escaped.requireValid() }
        #expect(escaped.remaining == .zero)
    }

    @Test func `when renewals fail the body is cancelled with a fifth of the TTL left`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.line.hasSuffix("keepalive") ? .lost : nil }
        let begun = clock.now
        let ended = Mutex(Duration.zero)
        let scope = Task {
            try await client.withLease(ttl: .seconds(10)) { _ in
                defer { ended.withLock { $0 = clock.now } }
                try await workUntilCancelled()
            }
        }
        let result = await clock.pass(until: scope)
        #expect(code(result) == .leaseExpired)
        #expect((Duration.seconds(8)..<Duration.seconds(9)).contains(ended.withLock(\.self) - begun))
    }

    @Test func `an unanswered keep-alive is also sent to the next member`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.line.hasSuffix("keepalive") && $0.port == 1 ? .lost : nil }
        try await client.withLease(ttl: .seconds(10)) { lease in
            await clock.pass(.seconds(40))
            try lease.requireValid()
        }
        let ports = cluster.requests.filter { $0.line.hasSuffix("keepalive") }.map(\.port)
        #expect(ports.starts(with: [1, 2]))
        #expect(ports.count { $0 == 1 } == 1, "the member that answers is asked first from then on")
    }

    /// Waiting for the attempt timeout of 3 s would lose this lease, unlike one of 10 s.
    @Test func `a lease of 5 s survives a frozen member`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.line.hasSuffix("keepalive") && $0.port == 1 ? .lost : nil }
        try await client.withLease(ttl: .seconds(5)) { lease in
            await clock.pass(.seconds(6), step: .milliseconds(125))
            try lease.requireValid()
        }
    }

    @Test func `the body is cancelled as soon as the cluster reports its lease expired`() async throws {
        let client = try clock.client(of: cluster)
        let begun = clock.now
        let scope = Task {
            try await client.withLease(ttl: .seconds(10)) { _ in
                cluster.setFault {
                    $0.line.hasSuffix("keepalive") ? .answer(.problem(410, "lease_expired")) : nil
                }
                try await workUntilCancelled()
            }
        }
        #expect(code(await clock.pass(until: scope)) == .leaseExpired)
        #expect(clock.now - begun < .seconds(5))
    }

    @Test func `after a pause that loses the lease every call fails with leaseExpired`() async throws {
        let client = try clock.client(of: cluster)
        let scope = Task {
            try await client.withLease(ttl: .seconds(10)) { lease in
                clock.advance(.seconds(9))
                let sent = cluster.count("PUT")
                let error = try await failure { () throws(ConcordError) in try await client.put("/a", "x") }
                #expect(error.code == .leaseExpired && !error.outcomeUnknown)
                #expect(cluster.count("PUT") == sent, "nothing is sent under a lease that may have ended")
                let read = try await failure { () throws(ConcordError) in _ = try await client.get("/a") }
                #expect(read.code == .leaseExpired)
                #expect(throws: ConcordError.self) { try lease.requireValid() }
            }
        }
        #expect(code(await clock.pass(until: scope)) == .leaseExpired)
    }

    @Test func `an unstructured task does not retry a write after the lease was lost`() async throws {
        var options = ConcordClient.Options()
        options.timeout = .seconds(60)
        let client = try clock.client(of: cluster, options: options)
        cluster.setFault { [clock] request in
            guard request.method == "PUT" else { return nil }
            clock.advance(.seconds(9))
            return .lost
        }
        let scope = Task {
            try await client.withLease(ttl: .seconds(10)) { _ in
                let write = Task { try await failure { () throws(ConcordError) in try await client.put("/a", "x") } }
                let error = try await write.value
                #expect(error.code == .leaseExpired && error.outcomeUnknown, "\(error)")
            }
        }
        #expect(code(await clock.pass(until: scope)) == .leaseExpired)
        #expect(cluster.count("PUT") == 1)
    }

    @Test func `a write acknowledged after its lease was lost has an unknown outcome`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { [clock] request in
            if request.method == "PUT" { clock.advance(.seconds(9)) }
            return nil
        }
        let scope = Task {
            try await client.withLease(ttl: .seconds(10)) { _ in
                let error = try await failure { () throws(ConcordError) in try await client.put("/a", "x") }
                #expect(error.code == .leaseExpired && error.outcomeUnknown, "\(error)")
            }
        }
        #expect(code(await clock.pass(until: scope)) == .leaseExpired)
        try await client.put("/a", "x")
    }

    @Test func `the error for a lost lease reports how the body ended`() async throws {
        let client = try clock.client(of: cluster)
        for (fails, expected) in [(false, "returned"), (true, "threw(ConcordClientTests.DiskFull())")] {
            do {
                _ = try await client.withLease(ttl: .seconds(10)) { _ in
                    clock.advance(.seconds(9))
                    if fails { throw DiskFull() }
                    return 17
                }
                Issue.record("the lease was lost")
            } catch let error as ConcordError {
                #expect(error.code == .leaseExpired)
                #expect(error.bodyOutcome.map { "\($0)" } == expected)
            }
        }
    }

    @Test func `cancelling the caller cancels the body and revokes the lease`() async throws {
        let client = try clock.client(of: cluster)
        let begun = Latch()
        let scope = Task {
            try await client.withLease { _ in
                begun.open()
                try await workUntilCancelled()
            }
        }
        await begun.wait()
        scope.cancel()
        let result = await scope.result
        #expect(throws: CancellationError.self) { try result.get() }
        #expect(cluster.leases.isEmpty)
    }

    @Test func `ephemeral nodes are written under the lease`() async throws {
        let client = try clock.client(of: cluster)
        let id = try await client.withLease { lease in
            try await lease.put("/a", "x", if: .absent)
            try await lease.createSequential(in: "/", prefix: "n-", "x")
            return lease.id
        }
        let writes = cluster.requests.filter { $0.path.hasPrefix("/v1/kv") }
        #expect(writes.map(\.method) == ["PUT", "POST"])
        #expect(writes.allSatisfy { $0.sent.target.contains("lease=\(id)") })
    }

    @Test func `a TTL out of bounds is refused`() async throws {
        let client = try clock.client(of: cluster)
        for ttl in [Duration.milliseconds(999), .seconds(86_401)] {
            await #expect(throws: ConcordError.self) { try await client.withLease(ttl: ttl) { _ in } }
        }
        #expect(cluster.lines.isEmpty)
    }
}
