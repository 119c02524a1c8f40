import ConcordText
import Testing

@Suite struct CivilDayTests {
    @Test func `every day from 1600 to 2400 follows the one before it`() {
        var (year, month, day) = (1600, 1, 1)
        var wrong: [Int] = []
        for number in -135_140...157_419 {
            let date = CivilDay(daysSince1970: number)
            if (date.year, date.month, date.day) != (year, month, day) { wrong.append(number) }
            let isLeap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
            day += 1
            guard day > [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month - 1] else { continue }
            day = 1
            month = month % 12 + 1
            if month == 1 { year += 1 }
        }
        #expect(wrong.first == nil && (year, month, day) == (2401, 1, 1))
    }
}
