import ConcordClient
import Testing

/// Tests the client's counting semaphore.
@Suite struct PermitTests {
    let cluster: CoordinationCluster
    let client: ConcordClient

    init() throws {
        cluster = try CoordinationCluster()
        client = try ConcordClient(endpoints: ["http://127.0.0.1:\(cluster.servers.slots[0].clientPort)"])
    }

    private func isRefused(limit: Int) async throws -> Bool {
        do {
            try await client.withPermit("/jobs", limit: limit, wait: .milliseconds(300)) { _ in }
            return false
        } catch let error as ConcordError where error.code == .lockTimeout {
            return true
        }
    }

    @Test func `the limit of each holder holds against callers with a larger one`() async throws {
        let client = client
        try await client.withPermit("/jobs", limit: 5) { _ in
            #expect(try await isRefused(limit: 1))
            try await client.withPermit("/jobs", limit: 3) { _ in
                #expect(try await !isRefused(limit: 5))
                try await client.withPermit("/jobs", limit: 5) { _ in
                    let isFull = try await isRefused(limit: 5)
                    #expect(isFull)
                }
            }
        }
        #expect(try await client.count("/jobs") == 0)
    }

    @Test func `permits are granted in FIFO order`() async throws {
        let client = client
        let order = try await client.withPermit("/jobs", limit: 1) { _ in
            var waiters: [Task<ContinuousClock.Instant, any Error>] = []
            for count in 2...4 {
                waiters.append(Task.detached { try await client.withPermit("/jobs", limit: 1) { _ in .now } })
                while try await client.count("/jobs") < count { try await Task.sleep(for: .milliseconds(5)) }
            }
            return waiters
        }
        var last: ContinuousClock.Instant?
        for waiter in order {
            let began = try await waiter.value
            if let last { #expect(began > last) }
            last = began
        }
    }

    @Test func `a semaphore limit out of range is rejected`() async throws {
        for limit in [-1, 0, 1001] {
            await #expect(throws: ConcordError.self) { try await client.withPermit("/jobs", limit: limit) { _ in } }
        }
    }

    @Test func `a wait of zero takes a free permit and gives up on a taken one`() async throws {
        let client = client
        let error = try await client.withPermit("/jobs", limit: 1, wait: .zero) { _ in
            await #expect(throws: ConcordError.self) {
                try await client.withPermit("/jobs", limit: 1, wait: .zero) { _ in }
            }
        }
        #expect(error?.code == .lockTimeout)
    }
}
