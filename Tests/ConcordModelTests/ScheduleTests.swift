import ConcordModel
import Foundation
import Testing

@Suite struct ScheduleTests {
    private func time(_ text: String) throws -> Int64 {
        Int64(try Date(text + "Z", strategy: .iso8601).timeIntervalSince1970) * 1000
    }

    @Test(arguments: [
        (86_400, 0, "2026-03-04T12:00:00", "2026-03-04T00:00:00", "2026-03-05T00:00:00"),
        (86_400, 0, "2026-03-04T23:58:59", "2026-03-04T00:00:00", "2026-03-05T00:00:00"),
        (86_400, 0, "2026-03-04T23:59:00", "2026-03-05T00:00:00", "2026-03-06T00:00:00"),
        (86_400, 10_800, "2026-03-04T02:00:00", "2026-03-03T03:00:00", "2026-03-04T03:00:00"),
        (604_800, 0, "2026-03-08T12:00:00", "2026-03-02T00:00:00", "2026-03-09T00:00:00"),
        (60, 0, "2026-03-04T12:00:53", "2026-03-04T12:00:00", "2026-03-04T12:01:00"),
        (60, 0, "2026-03-04T12:00:54", "2026-03-04T12:01:00", "2026-03-04T12:02:00"),
        (86_400, 3600, "1970-01-01T00:00:00", "1969-12-31T01:00:00", "1970-01-01T01:00:00"),
        (0, 0, "2028-02-29T23:00:00", "2028-02-01T00:00:00", "2028-03-01T00:00:00"),
        (0, -7200, "2026-12-31T21:59:30", "2026-12-31T22:00:00", "2027-01-31T22:00:00"),
    ])
    func `a start counts for its period, or for the coming one if it is slightly early`(
        seconds: Int, offset: Int, start: String, begin: String, end: String
    ) throws {
        let length = seconds == 0 ? Schedule.Length.calendarMonth : .fixed(milliseconds: Int64(seconds) * 1000)
        let schedule = try #require(Schedule(length, offset: Int64(offset) * 1000))
        #expect(try schedule.period(startedAt: time(start), level: 5) == time(begin)..<time(end))
    }

    @Test func `months are those of the calendar for five centuries`() throws {
        let schedule = try #require(Schedule(.calendarMonth))
        for number in -1..<6000 {
            let (year, month) = (number + 1970 * 12).quotientAndRemainder(dividingBy: 12)
            let start = try time("\(year)-\(month < 9 ? "0" : "")\(month + 1)-01T00:00:00")
            try #require(schedule.number(at: start) == number && schedule.number(at: start - 1) == number - 1)
            try #require(schedule.period(containing: start).lowerBound == start)
        }
    }

    @Test func `a length or an offset outside its limits makes no schedule`() {
        for milliseconds in [Int64.min, 0, 999, 31 * 86_400_000 + 1, .max] {
            #expect(Schedule(.fixed(milliseconds: milliseconds)) == nil)
        }
        for offset in [Int64.min, -1000, 1000, .max] {
            #expect(Schedule(.fixed(milliseconds: 1000), offset: offset) == nil)
        }
        #expect(Schedule(.calendarMonth, offset: 28 * 86_400_000) == nil)
    }
}
