import ConcordClient
import ConcordTestKit
import Foundation
import Testing

/// `withLock(_:oncePer:)` on a whole cluster in virtual time, which begins at the start of a month.
@Suite struct ScheduledRunTests {
    private struct Failure: Error {}

    @Test func `of five callers, one runs in each period, and the runs are listed`() async throws {
        let (counts, runs) = try await VirtualCluster.run(seed: 1) { cluster in
            let machines = try (0..<5).map { try cluster.process("m\($0)") }
            var counts: [Int] = []
            for period in 1...3 {
                // The second round is slightly early, and the third has a new leader.
                try await cluster.wait(.seconds(period * 20) - .seconds(period == 2 ? 1 : 0) - cluster.now)
                if period == 3 { try await cluster.killLeader() }
                let calls = machines.map { machine in
                    machine.start {
                        try await $0.withLock("/job", oncePer: .every(.seconds(20))) { _ in
                            try await cluster.wait(.seconds(2))
                        }
                    }
                }
                var count = 0
                for call in calls where try await call.value != nil { count += 1 }
                counts.append(count)
            }
            return (counts, try await cluster.client.runs(of: "/job"))
        }
        #expect(counts == [1, 1, 1])
        #expect(runs.map { $0.periodStart.timeIntervalSince1970 - 1_893_456_000 } == [60, 40, 20])
        #expect(runs.allSatisfy { $0.result == .succeeded })
        // The early run has waited for its period.
        for (run, seconds) in zip(runs, [2.0, 2.9, 2.0]) {
            #expect((seconds..<seconds + 0.2).contains((run.duration ?? .zero) / .seconds(1)))
        }
    }

    @Test(arguments: [false, true])
    func `only with retries does another process take over a run that fails or is lost`(retries: Bool) async throws {
        let results = try await VirtualCluster.run(seed: 2) { cluster in
            let machines = try (0..<4).map { try cluster.process("m\($0)") }
            var calls: [Task<Void?, any Error>] = []
            for (number, machine) in machines.enumerated() {
                let call = machine.start {
                    try await $0.withLock("/job", oncePer: .month, retries: retries, ttl: .seconds(2)) { _ in
                        try await cluster.wait(.seconds(1))
                        if number == 0 { throw Failure() }
                        if number == 1 { machine.kill() }
                    }
                }
                calls.append(call)
                try await cluster.wait(.milliseconds(100))
            }
            for call in calls { _ = await call.result }
            #expect(await outcomeText { try await calls[0].value } == "Failure")
            #expect(try await calls[3].value == nil)
            return try await cluster.client.runs(of: "/job").map(\.result)
        }
        #expect(results == (retries ? [.succeeded, .lost, .failed] : [.failed]))
    }

    @Test func `a caller waits for an overrun, but not beyond its own period`() async throws {
        try await VirtualCluster.run(seed: 3) { cluster in
            let period = RunPeriod.every(.seconds(10))
            try cluster.process("slow").start {
                try await $0.withLock("/job", oncePer: period) { _ in try await cluster.wait(.seconds(24)) }
            }
            try await cluster.wait(.seconds(10) - cluster.now)
            #expect(try await cluster.client.withLock("/job", oncePer: period, wait: .zero) { _ in 1 } == nil)
            #expect(try await cluster.client.withLock("/job", oncePer: period) { _ in 1 } == nil)
            #expect((Duration.seconds(19)..<Duration.seconds(20)).contains(cluster.now))
            let begin = try await cluster.client.withLock("/job", oncePer: period) { $0.period.start }
            #expect(begin?.timeIntervalSince1970 == 1_893_456_020 && cluster.now > .seconds(24))
        }
    }

    @Test func `a cancelled run is recorded as a failure, and a forgotten schedule runs again`() async throws {
        try await VirtualCluster.run(seed: 4) { cluster in
            let call = try cluster.process("a").start {
                try await $0.withLock("/job", oncePer: .day) { _ in try await cluster.wait(.seconds(60)) }
            }
            try await cluster.wait(.seconds(1))
            #expect(await outcomeText { try await cluster.client.forgetRuns(of: "/job") } == "conflict")
            call.cancel()
            _ = await call.result
            #expect(try await cluster.client.runs(of: "/job").map(\.result) == [.failed])
            try await cluster.client.forgetRuns(of: "/job")
            #expect(try await cluster.client.runs(of: "/job").isEmpty)
            #expect(try await cluster.client.withLock("/job", oncePer: .day) { _ in 1 } == 1)
        }
    }

    @Test(arguments: [
        RunPeriod.every(.milliseconds(999)), .every(.seconds(Int64.max)), .every(.seconds(-5)),
        .day.offset(by: .seconds(-86_400)),
    ])
    func `an invalid period is refused`(period: RunPeriod) async throws {
        let outcome = try await VirtualCluster.run(seed: 5, members: 1) { cluster in
            await outcomeText { try await cluster.client.withLock("/job", oncePer: period) { _ in 1 } }
        }
        #expect(outcome == "invalid_argument")
    }
}
