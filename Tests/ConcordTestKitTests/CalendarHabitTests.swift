import ConcordBytes
import ConcordClient
import ConcordTestKit
import Foundation
import Testing

/// How people really call a job by calendar, judged by what the test knows it has done.
@Suite struct CalendarHabitTests {
    private struct Failure: Error {}

    private enum Fate: CaseIterable { case succeeds, fails, dies, nobodyCalls, callsTooLate, madeUp, retried }

    private static let midnight = Date(timeIntervalSince1970: 1_893_456_000 + 86_400)

    @Test(arguments: ["0 0 * * *", "59 23 * * *"])
    func `a daily job that is asked for every minute starts at its time, once a night`(cron: String) async throws {
        let delays = try await VirtualCluster.run(seed: 1) { cluster in
            let offsets = [4.0, 0]
            let machines = try offsets.map { try cluster.process("ahead by \($0)") }
            for (machine, offset) in zip(machines, offsets) { machine.setClockOffset(.seconds(offset)) }
            var delays: [Double] = []
            for minute in Array(-3...2) + Array(1437...1442) {
                for (machine, offset) in zip(machines, offsets) {
                    cluster.setDate(max(cluster.date, Self.midnight + Double(minute * 60) - offset))
                    let call = machine.start {
                        try await $0.withLock("/job", on: RunCalendar(cron: cron)) {
                            cluster.date.timeIntervalSince($0.period.start)
                        }
                    }
                    if let delay = try await call.value { delays.append(delay) }
                }
            }
            return delays
        }
        #expect(delays.count == 2 && delays.allSatisfy { (0..<1).contains($0) }, "\(delays)")
    }

    @Test(arguments: 1...UInt64(Sweep.size(16, debug: 2)))
    func `a running job outlasts a minute without a quorum, wherever its last renewal fell`(seed: UInt64) async throws {
        try await VirtualCluster.run(seed: seed) { cluster in
            cluster.setDate(Self.midnight)
            let before = Duration.seconds(50 - Int(seed))
            let call = try cluster.process("a").start {
                try await $0.withLock("/job", on: RunCalendar(cron: "@daily")) { _ in
                    try await cluster.wait(before + .seconds(70))
                }
            }
            try await cluster.wait(before)
            cluster.members.dropFirst().forEach { $0.kill() }
            try await cluster.wait(.seconds(60))
            cluster.members.dropFirst().forEach { $0.restart() }
            #expect(try await call.value != nil)
            #expect(try await cluster.client.runs(of: "/job").map(\.result) == [.succeeded])
        }
    }

    @Test(arguments: 1...Sweep.size(UInt64(60), short: 15))
    func `the missed count and the alerts follow what became of each occurrence`(seed: UInt64) async throws {
        try await VirtualCluster.run(seed: seed, timeLimit: .seconds(3600)) { cluster in
            var random = SeededRandom(seed: seed)
            var alerts = ScheduleAlerts(of: "/job")
            var fates: [Fate] = []
            for day in 0..<30 {
                let due = Self.midnight + Double(day * 86_400)
                let fate = day == 0 ? .succeeds : try #require(Fate.allCases.randomElement(using: &random))
                cluster.setDate(due)
                try await live(fate, due: due, in: cluster)
                if random.chance(percent: 10) { try await cluster.killLeader().restart() }
                cluster.setDate(due + 3 * 3600)
                let status = try #require(try await cluster.client.schedule(of: "/job"))
                let hasSucceeded = [.succeeds, .madeUp, .retried].contains(fate)
                // A failed occurrence can still be retried, so it is missed only when the next one comes.
                let missed = fates.count { ![.succeeds, .madeUp, .retried].contains($0) }
                fates.append(fate)
                #expect(status.missed == missed + ([.nobodyCalls, .callsTooLate].contains(fate) ? 1 : 0), "\(fates)")
                #expect((status.state == .ok) == hasSucceeded, "\(fates)")
                // This alert is still about the day before.
                let firing = alerts.firing(in: cluster).filter { $0 != "Missed" }
                #expect(firing.isEmpty == hasSucceeded, "\(firing) after \(fates)")
            }
        }
    }

    @Test func `a job counts as failed through its retries, until one succeeds`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            cluster.setDate(Self.midnight)
            for attempt in 0..<3 {
                _ = try? await cluster.client.withLock("/job", on: RunCalendar(cron: "@daily"), retries: true) { _ in
                    try await cluster.wait(.seconds(1))
                    var alerts = ScheduleAlerts(of: "/job")
                    #expect(alerts.firing(in: cluster) == (attempt == 0 ? [] : ["Failed"]))
                    if attempt < 2 { throw Failure() }
                }
            }
            try await cluster.wait(.seconds(1))
            var alerts = ScheduleAlerts(of: "/job")
            #expect(alerts.firing(in: cluster) == [])
            #expect(try await cluster.client.runs(of: "/job").map(\.result) == [.succeeded, .failed, .failed])
        }
    }

    @Test func `another spelling of an expression is the same schedule`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            cluster.setDate(Self.midnight)
            for (number, cron) in ["@daily", "0 0 * * *", "@daily", "00 0 * * *"].enumerated() {
                try await cluster.client.withLock("/job", on: RunCalendar(cron: cron)) { _ in }
                if number == 0 { cluster.setDate(Self.midnight + 2.5 * 86_400) }
                try await cluster.wait(.seconds(1))
            }
            let status = try #require(try await cluster.client.schedule(of: "/job"))
            #expect(status.missed == 2 && status.conflict == nil)
        }
    }

    private func live(_ fate: Fate, due: Date, in cluster: VirtualCluster) async throws {
        func call(for time: String? = nil, retries: Bool = false, ending: Fate = .succeeds) async throws -> String {
            let machine = try cluster.process("machine")
            let task = machine.start {
                try await $0.withLock("/job", on: .init(cron: "@daily"), for: time, retries: retries, ttl: .seconds(2))
                {
                    #expect($0.period.start == due)
                    if ending == .dies { machine.kill() }
                    if ending == .fails { throw Failure() }
                }
            }
            let outcome = await outcomeText { try await task.value }
            if ending == .dies { try await cluster.wait(.seconds(4)) }
            guard outcome == "ok" else { return outcome }
            return try await task.value == nil ? "skipped" : outcome
        }
        let name = due.formatted(.iso8601)
        switch fate {
        case .nobodyCalls: return
        case .succeeds: #expect(try await call() == "ok")
        case .fails: #expect(try await call(ending: .fails) == "Failure")
        case .dies: _ = try await call(ending: .dies)
        case .retried:
            #expect(try await call(retries: true, ending: .fails) == "Failure")
            cluster.setDate(due + 2 * 3600)
            #expect(try await call(retries: true) == "ok")
        case .callsTooLate, .madeUp:
            cluster.setDate(due + 2 * 3600)
            #expect(try await call() == "skipped")
            guard fate == .madeUp else { return }
            #expect(try await call(for: name) == "ok")
        }
        #expect(try await call() == "skipped")
        #expect(try await call(for: name) == "conflict")
    }
}
