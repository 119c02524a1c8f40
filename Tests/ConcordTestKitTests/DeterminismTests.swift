import ConcordClient
import ConcordTestKit
import Testing

@Suite struct DeterminismTests {
    /// Uses the ways of starting work that escape an executor preference: unstructured tasks and a contended actor.
    private actor Worker {
        private var steps = 0

        func work(_ client: ConcordClient, _ cluster: VirtualCluster) async throws {
            try await client.withLock("/lock", ttl: .seconds(2)) { lock in
                let helpers = (0..<3).flatMap { number in
                    [Task { step(number, cluster) }, Task.detached { await self.step(10 + number, cluster) }]
                }
                for helper in helpers { await helper.value }
                async let count = client.increment("/count")
                cluster.note("token \(lock.token.rawValue), count \(try await count.number ?? 0)")
            }
        }

        private func step(_ helper: Int, _ cluster: VirtualCluster) {
            steps += 1
            cluster.note("helper \(helper) takes step \(steps)")
        }
    }

    private func trace(seed: UInt64) async throws -> [TraceEvent] {
        try await VirtualCluster.run(seed: seed) { cluster in
            let worker = Worker()
            for name in ["a", "b", "c"] {
                let process = try cluster.process(name)
                process.loseAnswers(percent: 10)
                process.start { client in
                    while true {
                        try? await worker.work(client, cluster)
                        try await cluster.wait(.milliseconds(400))
                    }
                }
                process.start { for try await update in $0.watch("/count") { cluster.note("\(update)") } }
            }
            let killed = try await cluster.killLeader()
            try await cluster.wait(.seconds(1))
            killed.restart()
            cluster.partition([try await cluster.leader()])
            try await cluster.wait(.seconds(1))
            cluster.heal()
            try await cluster.wait(.seconds(1))
            return cluster.trace
        }
    }

    @Test(arguments: 1...Sweep.size(UInt64(10), short: 2))
    func `one seed gives one trace, even beside other runs, and another seed gives another`(seed: UInt64) async throws {
        async let runs = (trace(seed: seed), trace(seed: seed + 100))
        let first = try await trace(seed: seed)
        let (second, other) = try await runs
        #expect(first.count { $0.text.hasPrefix("token") } >= 5)
        #expect(first == second)
        #expect(first != other)
    }

    @Test func `a wait takes exactly its time, and a task that only yields does not stop the clock`() async throws {
        let taken = try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let taken = try await cluster.clock.measure { try await cluster.wait(.milliseconds(1234)) }
            let end = cluster.now + .seconds(1)
            while cluster.now < end { await Task.yield() }
            return taken
        }
        #expect(taken == .milliseconds(1234))
    }

    @Test(arguments: [
        (0, 10, "invalid_argument"), (1, 10, "ok"), (7, 10, "ok"), (8, 10, "invalid_argument"),
        (1, 0, "invalid_argument"), (1, 1, "TimeLimitExceeded"), (1, 31_536_000, "ok"),
        (1, 31_536_001, "invalid_argument"),
    ])
    func `a run is limited in members and time`(members: Int, seconds: Int, expected: String) async {
        let outcome = await outcomeText {
            try await VirtualCluster.run(seed: 1, members: members, timeLimit: .seconds(seconds)) { cluster in
                try await cluster.wait(.seconds(1))
            }
        }
        #expect(outcome == expected)
    }

    @Test func `a run ends with its caller's cancellation, and leaves no task or client behind`() async throws {
        let endless = Task {
            try await VirtualCluster.run(seed: 1, timeLimit: .seconds(1_000_000)) { try await $0.wait { false } }
        }
        endless.cancel()
        let (task, client) = try await VirtualCluster.run(seed: 1) { cluster in
            let task = try cluster.process("a").start { _ in try await cluster.wait(.seconds(Int.max / 2)) }
            try await cluster.wait(.milliseconds(1))
            return (task, cluster.client)
        }
        let outcomes = await [
            outcomeText { try await endless.value }, outcomeText { try await task.value },
            outcomeText { try await client.get("/") },
        ]
        #expect(outcomes == ["CancellationError", "CancellationError", "closed"])
    }

    @Test func `the trace keeps its latest 100,000 events`() async throws {
        let oldest = try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            [1...100_000, 100_001...100_001, 100_002...200_001].map { numbers in
                for number in numbers { cluster.note(String(number)) }
                return cluster.trace[0].text
            }
        }
        #expect(oldest == ["1", "2", "100002"])
    }
}
