import ConcordText

/// The limits that bound every search, since a member runs them on its event loop.
package enum CalendarLimits {
    /// A list of all sixty minutes fits, with the other fields.
    package static let expressionBytesMax = 256
    /// The longest name in the database has 32 bytes.
    package static let zoneNameBytesMax = 64
    /// The largest file in the database has 4 KiB.
    package static let zoneFileBytesMax = 64 << 10
    /// The summary of the database, `tzdata.zi`, has about 110 KiB.
    static let summaryBytesMax = 512 << 10
    /// A search visits each month at most a few times, so these years bound its work.
    package static let years = 1970...2399
    /// Zones range from 12 hours behind UTC to 14 ahead.
    static let offsetMinutesMax = 18 * 60
    /// More than two offsets can differ by, so the times that two changes skip or repeat never overlap. The closest
    /// changes since 1970 are a week apart.
    static let minutesBetweenChangesMin = 4 * offsetMinutesMax
    /// How many folders are searched to suggest a zone for a city. The database has about twenty.
    static let suggestionEntriesMax = 128

    /// Two zones count as one if they agree in these minutes, from 2025 to 2044. Each request walks through them.
    static let comparedMinutes = 20_089 * CivilTime.minutesPerDay..<27_394 * CivilTime.minutesPerDay

    /// The minutes of `years`, counted from 1970.
    static let minutes = 0..<CivilMonth(year: years.upperBound + 1, month: 1).firstDay * CivilTime.minutesPerDay
}

/// Says why an expression, a zone or a time is refused, in a clause for the user.
package struct CalendarError: Error, Equatable, CustomStringConvertible {
    package let message: String

    /// Whether this machine's database is at fault, so that another machine may do better.
    package let isLocal: Bool

    init(_ message: String, isLocal: Bool = false) {
        self.message = message
        self.isLocal = isLocal
    }

    package var description: String { message }
}

extension StringProtocol {
    /// Input as a message repeats it: short, and without control characters.
    var quotedInMessage: String {
        let scalars = unicodeScalars.prefix(41)
        let shown = scalars.prefix(40).map { $0.properties.generalCategory == .control ? "?" : String($0) }
        return "'\(shown.joined())\(scalars.count > 40 ? "…" : "")'"
    }
}
