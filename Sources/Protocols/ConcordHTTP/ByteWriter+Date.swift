package import ConcordBytes
import ConcordText

extension ByteWriter {
    /// Writes a header such as `Date: Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110 §5.6.7). It allocates, so cache it.
    package mutating func writeDateHeader(secondsSince1970 seconds: UInt64) {
        let (days, inDay) = (Int(seconds / 86_400), Int(seconds % 86_400))
        let date = CivilDay(daysSince1970: days)
        let weekdays = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"]
        let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
        let time = "\((inDay / 3600).twoDigits):\((inDay / 60 % 60).twoDigits):\((inDay % 60).twoDigits)"
        let text = "\(weekdays[days % 7]), \(date.day.twoDigits) \(months[date.month - 1]) \(date.year) \(time) GMT"
        writeHeader("Date", [UInt8](text.utf8))
    }
}
