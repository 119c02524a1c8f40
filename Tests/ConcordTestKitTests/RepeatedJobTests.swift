import ConcordClient
import ConcordTestKit
import Foundation
import Synchronization
import Testing

/// The intervals, retries and graceful stop of `runEach`.
@Suite struct RepeatedJobTests {
    private let daily = RunCalendar(cron: "0 7 * * *")

    private func results(_ job: JobDriver) async throws -> [RecordedRun.Result] {
        try await job.cluster.client.runs(of: "/job").reversed().map(\.result)
    }

    @Test func `processes share a job of every 30 s, and ask once in each period`() async throws {
        try await JobDriver.run { job in
            let starts = Mutex<[Double]>([])
            try await job.go(to: "03-04 07:00:10")
            let first = try JobDriver.date("03-04 07:00:00")
            for name in ["a", "b", "c"] {
                try job.cluster.process(name).start { client in
                    try await client.runEach("/job", oncePer: .every(.seconds(30))) { _ in
                        starts.withLock { $0.append(job.cluster.date.timeIntervalSince(first).rounded(.down)) }
                    }
                }
            }
            try await job.cluster.wait(.seconds(120))
            #expect(starts.withLock { $0 } == [10, 30, 60, 90, 120])
            #expect(job.cluster.trace.count { $0.text.contains("POST /v1/schedules/job") } == 15)
        }
    }

    @Test(arguments: [false, true]) func `waiting for a run writes nothing`(isCalendar: Bool) async throws {
        try await JobDriver.run { job in
            try await job.go(to: "03-04 06:51:00")
            let process = try job.cluster.process("a")
            for number in 0..<20 {
                process.start { client in
                    if isCalendar { try await client.runEach("/job\(number)", on: daily, ttl: .seconds(10)) { _ in } }
                    try await client.runEach("/job\(number)", oncePer: .hour) { _ in }
                }
            }
            // By then, the idle leases of the first questions have expired.
            try await job.cluster.wait(.seconds(90))
            let before = try await job.cluster.client.put("/mark", "1").position.revision
            try await job.cluster.wait(.seconds(90))
            #expect(try await job.cluster.client.put("/mark", "2").position.revision == before + 1)
        }
    }

    @Test(arguments: [false, true], [1, 4])
    func `the day's run outlasts a database that is away for 5 s`(isCalendar: Bool, processesCount: Int) async throws {
        try await JobDriver.run { job in
            try await job.go(to: "03-04 07:00:00")
            let back = job.cluster.now + .seconds(5)
            @Sendable func work(_: ConcordRun) throws { if job.cluster.now < back { throw JobDriver.Failure() } }
            for number in 0..<processesCount {
                try job.cluster.process("p\(number)").start { client in
                    if isCalendar { try await client.runEach("/job", on: daily, retries: true) { try work($0) } }
                    try await client.runEach("/job", oncePer: .day, retries: true) { try work($0) }
                }
            }
            try await job.cluster.wait(.seconds(60))
            let results = try await results(job)
            #expect(results.last == .succeeded && results.dropLast().allSatisfy { $0 == .failed })
            #expect((4...4 * processesCount + 1).contains(results.count))
        }
    }

    @Test func `the pauses between retries double up to a minute, and end when the run is too late`() async throws {
        try await JobDriver.run { job in
            let starts = Mutex<[Duration]>([])
            try await job.go(to: "03-04 07:00:00")
            let calendar = RunCalendar(cron: daily.cron, late: .seconds(300))
            try job.cluster.process("a").start { client in
                try await client.runEach("/job", on: calendar, retries: true) { _ in
                    starts.withLock { $0.append(job.cluster.now) }
                    throw JobDriver.Failure()
                }
            }
            try await job.cluster.wait(.seconds(420))
            let times = starts.withLock { $0 }
            for (index, pause) in zip(times, times.dropFirst()).map({ $1 - $0 }).enumerated() {
                let longest = Duration.seconds(min(60, 1 << index))
                #expect((longest / 2...longest + .milliseconds(100)).contains(pause))
            }
            #expect((Duration.seconds(239)...Duration.seconds(301)).contains(try #require(times.last) - times[0]))
        }
    }

    @Test func `without retries, a failed period is not run again`() async throws {
        try await JobDriver.run { job in
            try await job.go(to: "03-04 07:00:00")
            try job.cluster.process("a").start { client in
                try await client.runEach("/job", oncePer: .every(.seconds(30))) { _ in throw JobDriver.Failure() }
            }
            try await job.cluster.wait(.seconds(50))
            #expect(try await results(job) == [.failed, .failed])
        }
    }

    @Test func `a stop lets a begun run succeed, and takes a standby out of the queue at once`() async throws {
        try await JobDriver.run { job in
            let stop = ConcordStop()
            try await job.go(to: "03-04 07:00:00")
            var loops: [Task<Void, any Error>] = []
            for name in ["runner", "standby"] {
                let process = try job.cluster.process(name)
                loops.append(
                    process.start { client in
                        defer { client.shutdown() }
                        try await client.runEach("/job", on: daily, retries: true, stop: stop) { _ in
                            try await job.cluster.wait(.seconds(20))
                        }
                    })
                try await job.cluster.wait(.seconds(1))
            }
            let stopped = job.cluster.now
            stop.request()
            try await loops[1].value
            #expect(job.cluster.now - stopped < .milliseconds(100))
            try await loops[0].value
            #expect(try await results(job) == [.succeeded])
            #expect(try await job.cluster.client.tryLock("/job") { _ in true } == true)
        }
    }

    @Test(arguments: [false, true], [false, true])
    func `a stop ends the wait for the next run at once`(isCalendar: Bool, isOutage: Bool) async throws {
        try await JobDriver.run { job in
            let stop = ConcordStop()
            if isOutage { job.cluster.members[0].kill() }
            let loop = try job.cluster.process("a").start { client in
                if isCalendar { return try await client.runEach("/job", on: daily, stop: stop) { _ in } }
                try await client.runEach("/job", oncePer: .day, stop: stop) { _ in }
            }
            try await job.cluster.wait(.milliseconds(5500))
            let stopped = job.cluster.now
            stop.request()
            try await loop.value
            #expect(job.cluster.now - stopped < .milliseconds(100))
        }
    }

    @Test func `a stop does not abandon a start whose answer is lost`() async throws {
        try await JobDriver.run { job in
            let (stop, process) = (ConcordStop(), try job.cluster.process("a"))
            try await job.go(to: "03-04 07:00:00")
            let loop = process.start { try await $0.runEach("/job", oncePer: .every(.seconds(5)), stop: stop) { _ in } }
            try await job.cluster.wait(.milliseconds(4900))
            process.loseAnswers(percent: 100)
            try await job.cluster.wait(.seconds(1))
            stop.request()
            process.loseAnswers(percent: 0)
            try await loop.value
            #expect(try await results(job) == [.succeeded, .succeeded])
        }
    }

    @Test(arguments: [VirtualProcess.RefusalKind.token, .errorPage(status: 500), .errorPage(status: 404)])
    func `a job outlasts a refusal, in which its run ends`(kind: VirtualProcess.RefusalKind) async throws {
        try await JobDriver.run { job in
            let process = try job.cluster.process("a")
            try await job.go(to: "03-04 07:00:00")
            process.start { client in
                try await client.runEach("/job", oncePer: .every(.seconds(30))) { _ in
                    try await job.cluster.wait(.seconds(2))
                }
            }
            // The first refusal covers the end of a run, and the second the beginning of a period.
            for pause in [1, 25] {
                try await job.cluster.wait(.seconds(pause))
                process.refuseRequests(with: kind)
                try await job.cluster.wait(.seconds(3))
                process.refuseRequests(with: nil)
            }
            try await job.cluster.wait(.seconds(10))
            #expect(try await results(job) == [.succeeded, .succeeded])
        }
    }

    @Test func `a refusal of the first request ends the call`() async throws {
        try await JobDriver.run { job in
            let process = try job.cluster.process("a")
            process.refuseRequests(with: .token)
            let outcome = await outcomeText { try await process.client.runEach("/job", oncePer: .day) { _ in } }
            #expect(outcome == "unauthenticated")
        }
    }
}
