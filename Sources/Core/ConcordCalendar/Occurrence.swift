/// One time at which a job is due.
package struct Occurrence: Hashable, Sendable {
    /// In milliseconds since 1970. It depends on the zone's rules, which two machines may know differently.
    package let time: Int64
    package let name: OccurrenceName
}

/// Names an occurrence by the local time that its expression matched, which needs no time-zone database. Within a zone,
/// later occurrences have greater names.
///
/// A time that the clock shows for the second time sorts after the last minute before the clock was set back:
///
///     01:30   01:59   01:00-again   01:30-again   02:00
package struct OccurrenceName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Each local minute has this many values: its own, and then those of the minutes that are repeated after it.
    private static let slots: Int64 = 4096
    /// Local minutes are counted from a day before 1970, when the clocks west of Greenwich had not reached that year.
    private static let origin = -CivilTime.minutesPerDay

    package let rawValue: Int64

    package init?(rawValue: Int64) {
        let minutes = CalendarLimits.minutes.count + 2 * CivilTime.minutesPerDay
        guard rawValue >= 0, rawValue / Self.slots < minutes else { return nil }
        self.rawValue = rawValue
    }

    init(local: Int) { rawValue = Int64(local - Self.origin) * Self.slots }

    /// - Parameter end: the local minute at which the clock was set back.
    init(repeated local: Int, before end: Int) { rawValue = Self(local: end).rawValue - Int64(end - local) }

    var isRepeated: Bool { rawValue % Self.slots != 0 }

    var local: Int {
        let minute = Int(rawValue / Self.slots) + Self.origin
        return isRepeated ? minute + 1 - Int(Self.slots - rawValue % Self.slots) : minute
    }

    /// The latest local minute that the clock has shown by then.
    var reached: Int { Int(rawValue / Self.slots) + Self.origin }

    package var description: String { CivilTime.text(local) + (isRepeated ? "-again" : "") }

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
