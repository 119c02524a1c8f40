import ConcordBytes
import ConcordCalendar
import ConcordClient
import ConcordTestKit
import Foundation
import Synchronization
import Testing

/// Schedules as people write them, through a year. Three machines call when their own cron would, and the wall clock
/// jumps from call to call.
@Suite struct CalendarYearTests {
    struct Job: Sendable, CustomTestStringConvertible {
        let cron: String
        var zone: String
        /// How many occurrences a year has; `nil` if only the days on which the clock changes are tried.
        let yearly: Int?
        /// Each machine delays its call at random by up to this many hours.
        var delay = 0

        var testDescription: String { "'\(cron)' in \(zone)" + (delay > 0 ? ", up to \(delay) h late" : "") }
        var late: Duration? { delay > 0 ? .seconds(delay * 3600 + 60) : nil }
    }

    /// The machines' own rules, and the days of 2030 on which they change the clock.
    static let zones: [String: (rule: String, changes: [String])] = [
        "Europe/London": ("GMT0BST,M3.5.0/1,M10.5.0", ["2030-03-31", "2030-10-27"]),
        "Europe/Berlin": ("CET-1CEST,M3.5.0,M10.5.0/3", ["2030-03-31", "2030-10-27"]),
        "America/New_York": ("EST5EDT,M3.2.0,M11.1.0", ["2030-03-10", "2030-11-03"]),
        "Asia/Kolkata": ("IST-5:30", ["2030-03-31"]),
    ]

    static let jobs = [
        Job(cron: "*/5 * * * *", zone: "Europe/London", yearly: nil),
        Job(cron: "5-55/10 * * * *", zone: "America/New_York", yearly: nil),
        Job(cron: "09 * * * *", zone: "Europe/Berlin", yearly: nil),
        Job(cron: "23 4 * * *", zone: "Asia/Kolkata", yearly: 365),
        Job(cron: "31 1 * * *", zone: "Europe/London", yearly: 365),
        Job(cron: "0 0 * * *", zone: "Europe/Berlin", yearly: 365),
        Job(cron: "59 23 * * *", zone: "America/New_York", yearly: 365),
        Job(cron: "0 6 1 * *", zone: "America/New_York", yearly: 12),
        Job(cron: "0 0 1 * *", zone: "Europe/London", yearly: 12),
        Job(cron: "0 0 1,15 * *", zone: "Europe/Berlin", yearly: 24),
        Job(cron: "1 2 1 4 *", zone: "Europe/Berlin", yearly: 1),
        Job(cron: "0 19 * * 1-5", zone: "America/New_York", yearly: 261),
        Job(cron: "0 9,15 * * 1-5", zone: "Asia/Kolkata", yearly: 522),
        Job(cron: "59 23 28-31 * *", zone: "Europe/London", yearly: 41),
        Job(cron: "45 0 * * 0#1", zone: "America/New_York", yearly: 12),
        Job(cron: "@daily", zone: "Europe/London", yearly: 365, delay: 1),
        Job(cron: "@weekly", zone: "Europe/Berlin", yearly: 52, delay: 1),
        Job(cron: "0 0,12 * * *", zone: "America/New_York", yearly: 730, delay: 1),
        Job(cron: "0 6,18 * * *", zone: "Europe/Berlin", yearly: 730, delay: 12),
        Job(cron: "0 */3 * * *", zone: "Europe/London", yearly: nil, delay: 3),
    ]

    /// A full sweep tries each job in every zone.
    static let cases = jobs.flatMap { job in
        (Sweep.isShort ? [job.zone] : zones.keys.sorted()).map {
            Job(cron: job.cron, zone: $0, yearly: job.yearly, delay: job.delay)
        }
    }

    @Test func `the alerts that these tests judge are the supplied ones`() throws {
        #expect(try ScheduleAlerts.suppliedRules() == ScheduleAlerts.rules)
    }

    @Test(arguments: cases)
    func `each occurrence runs once without an alert, and one that is dropped raises one`(job: Job) async throws {
        let zone = try #require(Self.zones[job.zone])
        let schedule = try CronSchedule(CronExpression(job.cron), in: ZoneRules(name: job.zone, posix: zone.rule))
        let hour: Int64 = 3_600_000
        var spans = try [schedule.zone.time("2030-01-02")..<schedule.zone.time("2031-01-02")]
        if let yearly = job.yearly { #expect(schedule.occurrences(in: spans[0]).count == yearly) }
        // A debug build takes the whole year only for rare jobs, and of the most frequent only the night.
        if job.yearly == nil || Sweep.isSlow && job.yearly ?? 0 > 24 {
            let hours: Range<Int64> = job.yearly != nil ? -48..<72 : Sweep.isSlow && job.delay == 0 ? 0..<3 : 0..<25
            spans = try zone.changes.map(schedule.zone.time).map {
                $0 + hours.lowerBound * hour..<$0 + hours.upperBound * hour
            }
        }
        for (number, span) in spans.enumerated() {
            let seed = UInt64(CRC32C.checksum(Array("\(job.testDescription) \(number)".utf8)))
            try await VirtualCluster.run(seed: seed, timeLimit: .seconds(86_400)) { cluster in
                var fleet = try CronFleet(job, schedule, in: cluster)
                let due = schedule.occurrences(in: span)
                try await fleet.call(for: due)
                try await fleet.dropOccurrence(after: #require(due.last))
            }
        }
    }
}

private struct CronFleet {
    private final class Runs: Sendable {
        let all = Mutex<[(name: String?, due: Date, started: Date)]>([])
    }

    /// In milliseconds, for the members and for the machines.
    private static let offsets: [Int64] = [-5000, 0, 5000]

    private let job: CalendarYearTests.Job
    private let schedule: CronSchedule
    private let cluster: VirtualCluster
    private let machines: [VirtualProcess]
    private let runs = Runs()
    private var alerts = ScheduleAlerts(of: "/job")
    private var random: SeededRandom

    init(_ job: CalendarYearTests.Job, _ schedule: CronSchedule, in cluster: VirtualCluster) throws {
        self.job = job
        self.schedule = schedule
        self.cluster = cluster
        random = SeededRandom(seed: cluster.seed)
        machines = try Self.offsets.indices.map { try cluster.process("m\($0)") }
        for (index, offset) in Self.offsets.enumerated() {
            machines[index].setClockOffset(.milliseconds(offset))
            cluster.members[index].setClockOffset(.milliseconds(offset))
        }
    }

    private var now: Int64 { Int64(cluster.date.timeIntervalSince1970 * 1000) }

    mutating func call(for due: [Occurrence]) async throws {
        let calls = calls(for: due)
        var pending: [Task<Void?, any Error>] = []
        for (number, call) in calls.enumerated() {
            // Calls that are seconds apart sometimes overlap, which takes virtual time. Otherwise they take turns.
            if call.time - now <= 5000, random.chance(percent: 10) {
                try await cluster.wait(.milliseconds(max(0, call.time - now)))
            } else {
                while let earlier = pending.popLast() { _ = try await earlier.value }
                // The metrics only get worse between two calls, so this is when an alert would fire.
                if jump(to: call.time) { try #require(alerts.firing(in: cluster) == [], "at \(cluster.date)") }
            }
            pending.append(start(on: machines[call.machine]))
            guard number == calls.count / 2 || random.chance(percent: 1) else { continue }
            try await cluster.killLeader().restart()
            _ = try await cluster.client.schedule(of: "/job")
        }
        for call in pending { _ = try await call.value }
        let runs = runs.all.withLock { $0 }
        #expect(runs.map(\.name) == due.map(\.name.description))
        #expect(runs.map(\.due) == due.map { Date(milliseconds: $0.time) })
        #expect(runs.allSatisfy { $0.started >= $0.due - 5.001 }, "a run started before the fastest clock allowed it")
        #expect(try await cluster.client.schedule(of: "/job")?.missed == 0)
    }

    mutating func dropOccurrence(after last: Occurrence) async throws {
        let dropped = try #require(schedule.next(after: last.time))
        jump(to: dropped.time - 10_000)
        #expect(alerts.firing(in: cluster) == [])
        jump(to: dropped.time + Int64((job.late ?? .seconds(300)) / .milliseconds(1)) + 10_000)
        #expect(alerts.firing(in: cluster) != [])
        jump(to: try #require(schedule.next(after: dropped.time)).time + 10_000)
        _ = try await start(on: machines[0]).value
        #expect(try await cluster.client.schedule(of: "/job")?.missed == 1)
    }

    /// When each machine calls, by the true time. No delay reaches the next occurrence, which would rightly replace it.
    private mutating func calls(for due: [Occurrence]) -> [(time: Int64, machine: Int)] {
        var calls: [(time: Int64, machine: Int)] = []
        for occurrence in due {
            let gap = (schedule.next(after: occurrence.time)?.time ?? .max) - occurrence.time
            let delays = 0...min(Int64(job.delay) * 3_600_000, gap - 60_000)
            for (machine, offset) in Self.offsets.enumerated() {
                calls.append((occurrence.time - offset + Int64.random(in: delays, using: &random), machine))
            }
        }
        return calls.sorted { $0 < $1 }
    }

    @discardableResult
    private func jump(to time: Int64) -> Bool {
        guard time > now else { return false }
        cluster.setDate(Date(milliseconds: time))
        return true
    }

    private func start(on machine: VirtualProcess) -> Task<Void?, any Error> {
        machine.start { [job, cluster, runs] client in
            try await client.withLock("/job", on: RunCalendar(cron: job.cron, zone: job.zone, late: job.late)) { run in
                runs.all.withLock { $0.append((run.occurrence, run.period.start, cluster.date)) }
            }
        }
    }
}

extension CronSchedule {
    fileprivate func occurrences(in span: Range<Int64>) -> [Occurrence] {
        guard let first = next(after: span.lowerBound - 1) else { return [] }
        return Array(sequence(first: first) { next(after: $0.time) }.prefix { $0.time < span.upperBound })
    }
}

extension Date {
    fileprivate init(milliseconds: Int64) { self.init(timeIntervalSince1970: Double(milliseconds) / 1000) }
}
