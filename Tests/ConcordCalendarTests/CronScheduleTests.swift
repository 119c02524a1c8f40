import ConcordCalendar
import Testing

@Suite struct CronScheduleTests {
    @Test func `a fixed time that is skipped runs at the change, under its own name`() throws {
        let job = try schedule("30 2 * * *", in: "Europe/Berlin")
        #expect(try job.times(2, after: "2027-03-28") == ["2027-03-28T03:00:00+02:00", "2027-03-29T02:30:00+02:00"])
        #expect(try job.names(1, after: "2027-03-28") == ["2027-03-28T02:30"])
        let several = try schedule("0,30 2,3 * * *", in: "Europe/Berlin")
        #expect(try several.names(2, after: "2027-03-28") == ["2027-03-28T03:00", "2027-03-28T03:30"])
    }

    @Test func `a fixed time that is repeated runs once`() throws {
        let job = try schedule("31 1 * * *", in: "Europe/London")
        #expect(try job.times(2, after: "2027-10-31") == ["2027-10-31T01:31:00+01:00", "2027-11-01T01:31:00Z"])
    }

    @Test func `a job of every hour goes on`() throws {
        let job = try schedule("09 * * * *", in: "Europe/London")
        #expect(try job.names(2, after: "2027-03-28") == ["2027-03-28T00:09", "2027-03-28T02:09"])
        let names = ["2027-10-31T01:09", "2027-10-31T01:09-again", "2027-10-31T02:09"]
        #expect(try job.names(3, after: "2027-10-31 00:30") == names)
        #expect(try job.count(after: job.zone.time("2027-01-01"), through: job.zone.time("2028-01-01")) == 8760)
    }

    @Test func `two databases that disagree give an occurrence one name`() throws {
        let expression = try CronExpression("30 2 * * *")
        let old = CronSchedule(expression, in: try zone("Europe/Berlin"))
        let new = CronSchedule(expression, in: try ZoneRules(name: "Europe/Berlin", posix: "CET-1"))
        let pairs = try Array(zip(old.occurrences(400, after: "2027-01-01"), new.occurrences(400, after: "2027-01-01")))
        #expect(pairs.allSatisfy { $0.name == $1.name } && pairs.contains { $0.time != $1.time })
        #expect(zip(pairs, pairs.dropFirst()).allSatisfy { new.next(after: $0.0.name) == $1.1 })
        let again = try schedule("@hourly", in: "Europe/Berlin").occurrence(named: "2027-10-31T02:00-again")
        let hourly = CronSchedule(try CronExpression("@hourly"), in: new.zone)
        #expect(hourly.next(after: again.name)?.name.description == "2027-10-31T03:00")
    }

    @Test func `any time and any name has an answer`() throws {
        let job = try schedule("* * * * *", in: "America/Santiago")
        #expect(job.next(after: .min)?.time == 0 && job.latest(atOrBefore: -1) == nil && job.next(after: .max) == nil)
        let last = try #require(job.latest(atOrBefore: .max))
        #expect(ZoneRules.utc.format(last.time) == "2399-12-31T23:59:00Z" && job.next(after: last.name) == nil)
        #expect(job.count(after: .min, through: .max) == last.time / 60_000 + 1)
        #expect(job.count(after: .max, through: .min) == 0)
        #expect(try job.next(after: #require(OccurrenceName(rawValue: 0)))?.time == 0)
        #expect(OccurrenceName(rawValue: -1) == nil && OccurrenceName(rawValue: .max) == nil)
        #expect(OccurrenceName(rawValue: last.name.rawValue) == last.name)
        #expect(job.zone.format(.min) == "1969-12-31T21:00:00-03:00")
    }

    @Test func `rare occurrences are found, and a search for one that is always skipped ends`() throws {
        #expect(try schedule("0 0 29 2 *").names(1, after: "2096-03-01") == ["2104-02-29T00:00"])
        #expect(try schedule("0 0 * 2 0#5").names(1, after: "2089-01-01") == ["2128-02-29T00:00"])
        let skipped = try schedule("* 2 * 3 0L", in: "Europe/Berlin")
        #expect(try skipped.next(after: skipped.zone.time("2027-01-01")) == nil)
    }

    @Test(arguments: [
        ("30 2 * * *", "2027-03-28", "2027-03-28T02:30"), ("30 2 * * *", "2027-03-28 02:30", "2027-03-28T02:30"),
        ("30 2 * * *", "2027-03-28T03:00", "2027-03-28T02:30"), ("30 2 * * *", " 2027-7-1 2:30 ", "2027-07-01T02:30"),
        ("30 2 * * *", "2027-07-01t00:30:00.000z", "2027-07-01T02:30"), ("@daily", "2027-07-01", "2027-07-01T00:00"),
        ("30 * * * *", "2027-10-31 02:30", "2027-10-31T02:30"),
        ("30 * * * *", "2027-10-31 02:30 +0100", "2027-10-31T02:30-again"),
    ])
    func `an occurrence can be named in several ways`(expression: String, text: String, name: String) throws {
        #expect(try schedule(expression, in: "Europe/Berlin").occurrence(named: text).name.description == name)
    }

    @Test(arguments: [
        ("0 7 * * 1-5", "2027-01-02", "the nearest: 2027-01-01T07:00 and 2027-01-04T07:00"),
        ("0 7 * * *", "2027-01-02T07:00Z", "is not an occurrence of '0 7 * * *' in Europe/Berlin"),
        ("0 7 * * *", "2027-01-02T07:00:01", "not an occurrence"), ("30 2 * * *", "2027-03-28 02:15", "not an occ"),
        ("0 * * * *", "2027-03-28 02:00", "not an occurrence"), ("0 9,15 * * *", "2027-01-02", "several occurrences"),
        ("0 * * * *", "2027-01-02T02:00-again", "is not repeated"), ("@daily", "2027-02-29", "is not a time such as"),
        ("@daily", "yesterday", "is not a time"), ("@daily", "9999-01-01", "from 1970 to 2399"),
    ])
    func `a time that names no single occurrence is refused`(expression: String, text: String, cause: String) {
        #expect(refusal { try schedule(expression, in: "Europe/Berlin").occurrence(named: text) }.contains(cause))
    }
}
