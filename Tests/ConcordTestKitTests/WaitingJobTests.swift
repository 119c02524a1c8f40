import ConcordClient
import ConcordTestKit
import Foundation
import Synchronization
import Testing

/// Jobs by calendar that wait for their time, their lock or their cluster.
@Suite struct WaitingJobTests {
    private let daily = RunCalendar(cron: "0 7 * * *")

    @Test(arguments: [false, true])
    func `waiting processes run each occurrence once, and repeat a failed one only with retries`(retries: Bool)
        async throws
    {
        try await JobDriver.run(members: 3) { job in
            let days = Mutex<[String]>([])
            let errorsCount = Mutex(0)
            try await job.go(to: "03-03 12:00:00")
            let loops = try (0..<3).map { number in
                let machine = try job.cluster.process("m\(number)")
                machine.setClockOffset(.seconds(5 * number - 5))
                return machine.start { client in
                    try await client.runEach("/job", on: daily, retries: retries) { _ in
                        errorsCount.withLock { $0 += 1 }
                    } _: { run in
                        days.withLock { $0.append(String((run.occurrence ?? "").dropFirst(8).prefix(2))) }
                        try await job.cluster.wait(.seconds(1))
                        if run.occurrence == "2030-03-05T07:00", errorsCount.withLock({ $0 }) < 4 {
                            throw JobDriver.Failure()
                        }
                    }
                }
            }
            for day in 4...6 {
                try await job.go(to: "03-0\(day) 06:59:55")
                let leader = try await job.cluster.killLeader()
                try await job.cluster.wait(.seconds(15))
                leader.restart()
            }
            #expect(days.withLock { $0 } == ["04"] + Array(repeating: "05", count: retries ? 5 : 1) + ["06"])
            #expect(errorsCount.withLock { $0 } == (retries ? 4 : 1))
            loops[0].cancel()
            #expect(await outcomeText { try await loops[0].value } == "cancelled")
        }
    }

    @Test func `a loop ends with an error that will not pass`() async throws {
        try await JobDriver.run { job in
            let outcome = await outcomeText {
                try await job.cluster.client.runEach("/job", on: RunCalendar(cron: "x")) { _ in }
            }
            #expect(outcome == "invalid_request")
        }
    }

    @Test func `a loop outlasts a wrong clock at its start`() async throws {
        try await JobDriver.run { job in
            job.cluster.members[0].setClockOffset(.seconds(400))
            try await job.go(to: "03-04 07:00:00")
            try job.cluster.process("a").start { try await $0.runEach("/job", on: daily) { _ in } }
            try await job.cluster.wait(.seconds(5))
            #expect(try await job.cluster.client.runs(of: "/job").isEmpty)
            job.cluster.members[0].setClockOffset(.zero)
            try await job.cluster.wait(.seconds(10))
            #expect(try await job.cluster.client.runs(of: "/job").map(\.result) == [.succeeded])
        }
    }

    @Test(arguments: [false, true], [-90, -280])
    func `a waiting call notices a new leader's clock`(repeats: Bool, offset: Int) async throws {
        try await JobDriver.run(members: 3) { job in
            let calendar = RunCalendar(cron: daily.cron, late: .seconds(60))
            try await job.cluster.leader().setClockOffset(.seconds(offset))
            try await job.go(to: "03-04 06:59:50")
            try job.cluster.process("a").start { client in
                if repeats { try await client.runEach("/job", on: calendar) { _ in } }
                try await client.withLock("/job", on: calendar) { _ in }
            }
            try await job.cluster.wait(.seconds(14))
            #expect(try await job.cluster.client.runs(of: "/job").isEmpty)
            try await job.cluster.killLeader()
            try await job.cluster.wait(.seconds(30))
            #expect(try await job.cluster.client.runs(of: "/job").map(\.occurrence) == ["2030-03-04T07:00"])
        }
    }

    @Test func `calls that come every minute during a long attempt do not pile up`() async throws {
        try await JobDriver.run { job in
            let attemptsCount = Mutex(0)
            let mayEnd = Mutex(false)
            var calls: [Task<Void?, any Error>] = []
            let machine = try job.cluster.process("a")
            for minute in 10..<20 {
                try await job.go(to: "03-04 07:\(minute):00")
                calls.append(
                    machine.start {
                        try await $0.withLock("/job", on: daily, retries: true) { _ in
                            attemptsCount.withLock { $0 += 1 }
                            while !mayEnd.withLock({ $0 }) { try await job.cluster.wait(.seconds(1)) }
                            throw JobDriver.Failure()
                        }
                    })
                try await job.cluster.wait(.seconds(1))
            }
            mayEnd.withLock { $0 = true }
            var outcomes: [String] = []
            for call in calls { outcomes.append(await outcomeText { try await call.value }) }
            #expect(outcomes == Array(repeating: "Failure", count: 3) + Array(repeating: "ok", count: 7))
            #expect(attemptsCount.withLock { $0 } == 3)
        }
    }

    @Test(arguments: [-1, 39])
    func `by default, a run survives 45 s without a quorum, before or after its start`(outageStart: Int) async throws {
        try await JobDriver.run(members: 3) { job in
            func stop() { for member in job.cluster.members.prefix(2) { member.kill() } }
            try await job.go(to: "03-04 07:00:00")
            if outageStart < 0 { stop() }
            let call = try job.cluster.process("a").start {
                try await $0.withLock("/job", on: daily) { _ in try await job.cluster.wait(.seconds(60)) }
            }
            try await job.cluster.wait(.seconds(max(0, outageStart)))
            stop()
            try await job.cluster.wait(.seconds(45))
            job.cluster.members[0].restart()
            #expect(try await call.value != nil)
            #expect(try await job.cluster.client.runs(of: "/job").map(\.result) == [.succeeded])
        }
    }

    @Test func `a caller waits for the lock until its occurrence can no longer start`() async throws {
        try await JobDriver.run { job in
            let calendar = RunCalendar(cron: daily.cron, late: .seconds(60))
            try job.cluster.process("other").start {
                try await $0.withLock("/job") { _ in try await job.cluster.wait(.seconds(30)) }
            }
            try await job.cluster.wait(.seconds(1))
            #expect(try await job.call(calendar, at: "03-04 07:00:50") == "skipped")
            #expect(try (0..<1).contains(job.cluster.date.timeIntervalSince(JobDriver.date("03-04 07:01:00"))))
            #expect(try await job.call(calendar, at: "03-05 07:00:00") == "03-05T07:00")
            #expect(try await job.standing(at: "03-05 07:02:00") == "ok 1")
        }
    }

    @Test func `a run that returns after it was cancelled is no success`() async throws {
        try await JobDriver.run { job in
            try await job.go(to: "03-04 07:00:00")
            let call = try job.cluster.process("a").start {
                try await $0.withLock("/job", on: daily) { _ in _ = try? await job.cluster.wait(.seconds(60)) }
            }
            try await job.cluster.wait(.seconds(1))
            call.cancel()
            #expect(await outcomeText { try await call.value } == "cancelled")
            #expect(try await job.call(daily, at: "03-04 07:05:00", retries: true) == "03-04T07:00")
        }
    }
}
