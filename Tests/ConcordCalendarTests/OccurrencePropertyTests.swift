import ConcordBytes
import ConcordCalendar
import ConcordLinux
import Testing

@Suite struct OccurrencePropertyTests {
    /// Lord Howe moves by half an hour, Cairo and Santiago at midnight, and Troll by two hours. Apia skipped a day.
    static let zones = [
        "UTC", "Europe/London", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe", "Africa/Cairo",
        "America/Santiago", "Antarctica/Troll", "Pacific/Apia", "Africa/Casablanca",
    ]

    @Test(arguments: zones) func `occurrences are those that a search minute by minute finds`(name: String) throws {
        let plain = try PlainZone(name)
        let rules = try zone(name)
        var atChanges = 0
        for seed in 0..<Sweep.size(UInt64(3000), short: 500) {
            var random = SeededRandom(seed: seed &* 1000 &+ UInt64(Self.zones.firstIndex(of: name) ?? 0))
            let expression = PlainExpression(&random)
            guard let parsed = try? CronExpression(expression.text) else {
                #expect(!PlainDay.all.contains(where: expression.matches), "\(expression.text) is refused")
                continue
            }
            let anyTime = Int.random(in: 2_000_000..<70_000_000, using: &random)
            let centre = plain.changes.randomElement(using: &random)?.instant ?? anyTime
            let reach = (seed % 20 == 0 ? 35 : 1) * 1440
            let instants = centre - reach..<centre + reach
            let expected = expression.search(instants, in: plain)
            atChanges += expected.count { $0.instant == centre }
            try compare(CronSchedule(parsed, in: rules), with: expected, during: instants, &random)
        }
        #expect(atChanges > 0 || plain.changes.isEmpty)
    }

    private func compare(
        _ schedule: CronSchedule, with expected: [(instant: Int, name: String)], during instants: Range<Int>,
        _ random: inout SeededRandom
    ) throws {
        let start = Int64(instants.lowerBound) * 60_000
        let end = Int64(instants.upperBound) * 60_000
        let label: Comment = "'\(schedule.expression.text)' after \(schedule.zone.format(start))"
        let times = expected.map { Int64($0.instant) * 60_000 }
        try #require(schedule.count(after: start - 1, through: end - 1) == times.count, label)
        let centre = (start + end) / 2
        let probes =
            [centre - 1, centre, centre + 60_000]
            + (0..<10).map { _ in Int64.random(in: start..<end, using: &random) }
            + (0..<10).map { _ in centre + Int64.random(in: -130..<130, using: &random) * 60_000 }
        for time in probes {
            let passed = times.count { $0 <= time }
            let next = schedule.next(after: time)
            let latest = schedule.latest(atOrBefore: time)
            try #require(schedule.count(after: start - 1, through: time) == passed, label)
            try #require(schedule.count(after: time, through: end - 1) == times.count - passed, label)
            try #require(passed < times.count ? next?.time == times[passed] : next?.time ?? end >= end, label)
            try #require(passed > 0 ? latest?.time == times[passed - 1] : latest?.time ?? 0 < start, label)
            guard let next, let latest else { continue }
            try #require(passed == times.count || next.name.description == expected[passed].name, label)
            try #require(passed == 0 || latest.name.description == expected[passed - 1].name, label)
            try #require(latest.name < next.name && schedule.next(after: latest.name) == next, label)
            try #require(try schedule.occurrence(named: next.name.description) == next, label)
            try #require(try schedule.occurrence(named: schedule.zone.format(next.time)) == next, label)
        }
    }

    @Test func `every zone of the database has the offsets that the C library reads`() throws {
        let table = String(decoding: try #require(ZoneFiles().bytes(of: "zone.tab", limit: 1 << 20)), as: UTF8.self)
        let names = table.split(separator: "\n").filter { !$0.hasPrefix("#") }.map { $0.split(separator: "\t")[2] }
        try #require(names.count > 300)
        for (index, name) in names.map(String.init).enumerated() {
            let rules = try zone(name)
            guard index % Sweep.stride(short: 10) == 0 else { continue }
            let plain = try PlainZone(name)
            for instant in plain.changes.flatMap({ [$0.instant - 1, $0.instant] }) + [30_000_000] {
                let text = rules.format(Int64(instant) * 60_000)
                try #require(text.hasPrefix(PlainDay.text(ofMinute: instant + plain.offset(at: instant))), "\(name)")
                try #require(try rules.time(text) == Int64(instant) * 60_000, "\(name)")
            }
        }
    }

    /// systemd requires both day fields to match, and drops a time that is skipped, so these cases have neither.
    @Test(.optimized, arguments: ["UTC", "Europe/London", "Europe/Berlin", "America/New_York", "Asia/Kolkata"])
    func `plain cases agree with systemd`(name: String) throws {
        let cases = [
            "*/5 * * * *": "*:0/5", "5-55/10 * * * *": "*:5/10", "09 * * * *": "*:09", "23 4 * * *": "04:23",
            "@daily": "00:00", "59 23 * * *": "23:59", "0 6 1 * *": "*-*-01 06:00", "@monthly": "*-*-01 00:00",
            "0 0 1,15 * *": "*-*-01,15 00:00", "1 4 1 4 *": "*-04-01 04:01", "0 19 * * 1-5": "Mon..Fri 19:00",
            "0 9,15 * * mon-fri": "Mon..Fri 09,15:00", "59 23 28-31 * *": "*-*-28..31 23:59", "@weekly": "Sun 00:00",
            "0 */3 * * *": "0/3:00", "45 0 * * 0#1": "Sun *-*-01..07 00:45", "0 12 L * *": "*-*~01 12:00",
            "0 12 * * 5L": "Fri *-*~07/1 12:00", "0 0 29 feb *": "*-02-29 00:00",
        ]
        for (expression, event) in cases.sorted(by: <) {
            let count = expression.contains("29") || expression.contains(" 4 *") ? 30 : 400
            let lines = try output(
                of: "systemd-analyze", "calendar", "--base-time=2027-01-01 00:00:30 UTC", "--iterations=\(count)",
                "\(event) \(name)")
            let expected = lines.filter { $0.contains("Next elapse:") || $0.contains("Iter") }.map {
                $0.split(separator: " ").suffix(3).prefix(2).joined(separator: "T") + "Z"
            }
            let found = try schedule(expression, in: name).occurrences(count, after: "2027-01-01T00:00:30Z")
            #expect(found.map { ZoneRules.utc.format($0.time) } == expected, "\(expression)")
        }
    }
}
