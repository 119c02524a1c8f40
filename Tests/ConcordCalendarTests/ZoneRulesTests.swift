import ConcordCalendar
import ConcordLinux
import Foundation
import Testing

@Suite struct ZoneRulesTests {
    @Test(arguments: [
        ("europe/LONDON", "Europe/London"), (" America/New York\n", "America/New_York"), ("utc", "UTC"),
        ("Etc/UTC", "UTC"), ("america/argentina/salta", "America/Argentina/Salta"), ("Etc/GMT+5", "Etc/GMT+5"),
        ("Europe/Jersey", "Europe/Jersey"),
    ])
    func `a zone is found as people type it, also through a link`(typed: String, name: String) throws {
        #expect(try zone(typed).name == name)
    }

    @Test(arguments: [
        ("Berlin", "did you mean Europe/Berlin?"), ("Europe/New York", "did you mean America/New_York?"),
        ("GMT+2", "Etc/GMT-2, with the opposite sign, for UTC+2"), ("utc-05", "Etc/GMT+5, with the opposite sign"),
        ("Europe", "there is no time zone 'Europe'"), ("CEST", "names such as Europe/London"),
        ("Europe/London/x", "there is no time zone"), ("+02:00", "is not the name"), ("", "is not the name"),
        ("../zoneinfo/UTC", "is not the name"), ("/UTC", "is not the name"), ("Europe/../UTC", "is not the name"),
        ("UTC\0", "is not the name"), ("localtime", "can differ between machines"),
        ("leapseconds", "not in the TZif format"), (String(repeating: "a", count: 65), "at most 64 bytes"),
    ])
    func `a refusal names the cause`(typed: String, cause: String) {
        #expect(refusal { try zone(typed) }.contains(cause))
    }

    @Test func `an old name is found without a file of its own`() throws {
        struct WithoutOldNames: ZoneSource {
            let files = ZoneFiles()

            func names(in folder: String) -> [String]? { files.names(in: folder)?.filter { $0 != "US" } }
            func bytes(of file: String, limit: Int) -> [UInt8]? { files.bytes(of: file, limit: limit) }
        }
        let old = try ZoneRules.load("us/eastern", from: WithoutOldNames())
        #expect(old.name == "US/Eastern")
        #expect(try old.digest == zone("America/New_York").digest)
    }

    @Test func `digests tell zones and expressions apart by their times, and not by their spelling`() throws {
        let london = try ZoneRules(name: "a", posix: "GMT0BST,M3.5.0/1,M10.5.0")
        let zones = try ["UTC", "Etc/GMT-1", "Europe/Berlin", "America/New_York"].map { try zone($0) } + [london]
        #expect(Set(zones.map(\.digest)).count == zones.count)
        #expect(try zone("Europe/London").digest == london.digest && zone("Zulu").digest == ZoneRules.utc.digest)
        let lines = ["@daily", "0 1 * * *", "1 0 * * *", "0 0 1 * *", "0 0 1,L * *", "0 0 * * 1", "0 0 * * 1#1"]
        #expect(try Set(lines.map { try CronExpression($0).digest }).count == lines.count)
        #expect(try CronExpression("00 0 * * *").digest == CronExpression("@daily").digest)
    }

    @Test func `only UTC needs no database`() throws {
        let absent = ZoneFiles(directory: "/nonexistent")
        #expect(try ZoneRules.load("UTC", from: absent) == .utc)
        #expect(refusal { try ZoneRules.load("Europe/London", from: absent) }.contains("install tzdata"))
    }

    @Test func `a slim file gives the same times as a fat one, and one with leap seconds is refused`() throws {
        let scratch = FileManager.default.temporaryDirectory.appending(path: "zones-\(UUID())").path
        try FileManager.default.createDirectory(atPath: scratch, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: scratch) }
        let source = """
            Rule Made 1990 max - Oct Sun>=1 2:00 0:30 -
            Rule Made 1991 max - Apr Sat>=2 24:00 0 -
            Zone Island 9:00 - %z 1985
                10:30 Made %z

            """
        try source.write(toFile: "\(scratch)/source", atomically: false, encoding: .utf8)
        try "Leap 2016 Dec 31 23:59:60 + S\n".write(toFile: "\(scratch)/leaps", atomically: false, encoding: .utf8)
        func compiled(_ size: String, leaps: String = "/dev/null") throws -> CronSchedule {
            _ = try output(of: "zic", "-b", size, "-L", leaps, "-d", scratch, "\(scratch)/source")
            return try CronSchedule(
                CronExpression("15 2 * * 0#1"), in: .load("Island", from: ZoneFiles(directory: scratch)))
        }
        #expect(try compiled("slim").times(900, after: "1980-01-01") == compiled("fat").times(900, after: "1980-01-01"))
        #expect(try compiled("slim").times(1, after: "2300-10-01") == ["2300-10-07T02:30:00+11:00"])
        #expect(refusal { try compiled("fat", leaps: "\(scratch)/leaps") }.contains("leap seconds"))
    }

    @Test func `a file that is cut short anywhere is refused`() throws {
        let bytes = try #require(ZoneFiles().bytes(of: "Asia/Kolkata", limit: 1 << 16))
        #expect(try ZoneRules(name: "a", tzif: bytes).format(0) == "1970-01-01T05:30:00+05:30")
        #expect(bytes.indices.allSatisfy { (try? ZoneRules(name: "a", tzif: Array(bytes[..<$0]))) == nil })
    }

    @Test(arguments: [
        ("<+0545>-5:45", "2028-02-29T17:45:00+05:45"), ("EST5EDT,0/0,J365/25", "2028-02-29T08:00:00-04:00"),
        ("AAA0BBB,J60,J300", "2028-02-29T12:00:00Z"), ("AAA0BBB,59,300", "2028-02-29T13:00:00+01:00"),
        ("IST-1GMT0,M10.5.0,M3.5.0/1", "2028-02-29T12:00:00Z"),
        ("AAA0BBB,M3.1.3/-13,J300", "2028-02-29T13:00:00+01:00"),
    ])
    func `every form of a POSIX rule is read`(rule: String, expected: String) throws {
        #expect(try ZoneRules(name: "a", posix: rule).format(ZoneRules.utc.time("2028-02-29 12:00")) == expected)
    }

    @Test(arguments: ["", "A0", "AAA", "AAA19", "AAA0BBB", "AAA0BBB,J1", "AAA0BBB,J9,J10", "AAA0BBB,M3.5.0,M3.4.3"])
    func `a POSIX rule that is incomplete or changes too quickly is refused`(rule: String) {
        #expect(throws: CalendarError.self) { try ZoneRules(name: "a", posix: rule) }
    }
}
