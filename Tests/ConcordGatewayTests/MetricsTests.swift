import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState
import Testing

@Suite struct MetricsTests {
    @Test func `the oldest of more locks than one scrape looks at is found, and then kept`() throws {
        let member = WatchDriver()
        member.apply(.lease(.grant(ttlMilliseconds: 60_000)))
        let lease = LeaseID(member.state.revision.rawValue)
        for path in ["/e", "/d", "/c", "/b", "/a"] {
            member.apply(.lock(.acquire(LockClaimRequest(lock: Key(text: path), lease: lease))))
            member.pass(1000)
        }
        var oldest = OldestLocks(locksPerScrape: 2)
        func ages(_ count: Int) -> [Substring?] {
            (0..<count).map { _ in
                var page = MetricsText()
                oldest.write(member.state, wallMilliseconds: 10_000, to: &page)
                return page.text.split(separator: "\n").first { $0.contains(#""lock""#) }?.split(separator: " ").last
            }
        }
        #expect(ages(5) == ["2.0", "4.0", "5.0", "5.0", "5.0"])
        member.apply(.lock(.release(Key(text: "/e"), lease, token: nil)))
        #expect(ages(4).suffix(2) == ["4.0", "4.0"])
    }

    @Test func `a member that lacks a job's zone exports no time of it`() {
        let member = WatchDriver()
        member.apply(.lease(.grant(ttlMilliseconds: 60_000)))
        var start = OccurrenceStart(
            lock: Key(text: "/a"), lease: LeaseID(member.state.revision.rawValue),
            timetable: .calendar(JobCalendar(cron: "0 7 * * *", zone: "Europe/London")))
        start.excerpt.occurrences = (0..<3).map { DueTime(name: $0, time: $0 * 86_400_000) }
        member.apply(.lock(.schedule(.startOccurrence(start))))
        var page = MetricsText()
        page.addSchedules(member.state, wallMilliseconds: 1 << 40)
        #expect(
            page.text.split(separator: "\n").filter { !$0.hasPrefix("#") }
                == [#"concord_schedule_failed{lock="/a"} 0"#, #"concord_schedule_conflicts{lock="/a"} 0"#])
    }

    @Test func `a schedule shows its missed periods although nobody asks for it any more`() throws {
        let member = WatchDriver()
        member.apply(.lease(.grant(ttlMilliseconds: 60_000)))
        let (lock, lease) = (Key(text: "/a\"b"), LeaseID(member.state.revision.rawValue))
        let schedule = try #require(Schedule(.fixed(milliseconds: 60_000)))
        member.apply(.lock(.schedule(.start(RunStart(lock: lock, lease: lease, schedule: schedule)))))
        func values(at now: UInt64) -> [String] {
            var page = MetricsText()
            page.addSchedules(member.state, wallMilliseconds: now)
            return page.text.split(separator: "\n").filter { !$0.hasPrefix("#") }.map {
                String($0.replacing("concord_schedule_", with: "").replacing(#"{lock="/a\"b"}"#, with: ""))
            }
        }
        #expect(
            values(at: 20_000) == [
                "missed_periods 0", "due_seconds 20.0", "period_seconds 60.0", "failed 0", "conflicts 0",
            ])
        let finish = RunFinish(lock: lock, lease: lease, token: member.state.revision, hasSucceeded: true)
        member.apply(.lock(.schedule(.finish(finish))))
        #expect(values(at: 20_000).prefix(2) == ["missed_periods 0", "due_seconds 0.0"])
        #expect(values(at: 119_000).prefix(2) == ["missed_periods 0", "due_seconds 59.0"])
        #expect(values(at: 200_000).prefix(2) == ["missed_periods 2", "due_seconds 140.0"])
        member.apply(.lock(.schedule(.forget(lock))))
        #expect(values(at: .max).isEmpty)
    }
}
