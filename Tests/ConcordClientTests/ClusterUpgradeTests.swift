import ConcordClient
import Synchronization
import Testing

/// Tests calls that need a feature level that a rolling upgrade has not enabled yet.
@Suite struct ClusterUpgradeTests {
    let clock = ManualClock()
    let cluster: MemberTransport

    init() {
        cluster = clock.member()
    }

    /// Rejects the first `times` requests that start with `line`.
    private func refuse(_ line: String, times: Int) {
        let left = Mutex(times)
        cluster.setFault { request in
            let isRefused = left.withLock { left in
                guard request.line.hasPrefix(line), left > 0 else { return false }
                left -= 1
                return true
            }
            guard isRefused else { return nil }
            return .answer(.problem(409, "conflict", retryable: true, retryAfter: 100))
        }
    }

    @Test func `a lock waits until the last member is upgraded`() async throws {
        let client = try clock.client(of: cluster)
        refuse("POST /v1/leases", times: 20)
        let scope = Task { try await client.withLock("/x") { _ in 17 } }
        #expect(try await clock.pass(until: scope).get() == 17)
        #expect(cluster.lines.count { $0 == "POST /v1/leases" } == 21)
    }

    @Test func `setting a guard waits until the last member is upgraded`() async throws {
        let client = try clock.client(of: cluster)
        refuse("PUT /v1/guards", times: 5)
        let call = Task { try await client.guardPath("/own", by: "/x") }
        #expect(try await clock.pass(until: call).get().lock == "/x")
    }

    @Test func `a registration is retried when a newly started member rejects it`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault {
            $0.method == "PUT" && $0.port == 1 ? .answer(.problem(409, "conflict", retryable: true)) : nil
        }
        try await client.withRegistration(of: ServiceInstance(address: "10.0.0.7", port: 80), as: "web") {
            await eventually { cluster.instances.count == 1 }
        }
    }

    @Test func `a call that times out during an upgrade reports the cause`() async throws {
        var options = ConcordClient.Options()
        options.timeout = .seconds(5)
        let client = try clock.client(of: cluster, options: options)
        refuse("POST /v1/leases", times: .max)
        let begun = clock.now
        let scope = Task { try await client.withLease { _ in } }
        let result = await clock.pass(until: scope)
        let error = #expect(throws: ConcordError.self) { try result.get() }
        #expect(error?.code == .conflict && error?.outcomeUnknown == false)
        #expect(error?.detail == "why")
        #expect((Duration.seconds(3)..<Duration.seconds(6)).contains(clock.now - begun))
    }
}
