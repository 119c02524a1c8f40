package import ConcordBytes

/// A day in the proleptic Gregorian calendar. Months and days count from 1.
package struct CalendarDay: Sendable {
    package let year: Int
    package let month: Int
    package let day: Int

    package init(daysSince1970 days: Int) {
        // Count days from 1 March of year 0, so that the leap day is the last day of a year.
        let shifted = days + 719_468
        let (era, dayOfEra) = (shifted / 146_097, shifted % 146_097)
        let yearOfEra = (dayOfEra - dayOfEra / 1460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let monthFromMarch = (5 * dayOfYear + 2) / 153
        day = dayOfYear - (153 * monthFromMarch + 2) / 5 + 1
        month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9
        year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0)
    }
}

extension ByteWriter {
    /// Writes a header such as `Date: Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110 §5.6.7). It allocates, so cache it.
    package mutating func writeDateHeader(secondsSince1970 seconds: UInt64) {
        func padded(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
        let (days, inDay) = (Int(seconds / 86_400), Int(seconds % 86_400))
        let date = CalendarDay(daysSince1970: days)
        let weekdays = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"]
        let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
        let time = "\(padded(inDay / 3600)):\(padded(inDay / 60 % 60)):\(padded(inDay % 60))"
        let text = "\(weekdays[days % 7]), \(padded(date.day)) \(months[date.month - 1]) \(date.year) \(time) GMT"
        writeHeader("Date", [UInt8](text.utf8))
    }
}
