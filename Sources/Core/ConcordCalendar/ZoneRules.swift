/// A time zone's offsets from UTC since 1970, in whole minutes.
package struct ZoneRules: Hashable, Sendable {
    struct Change: Hashable {
        let instant: Int
        /// In minutes ahead of UTC, from that instant on.
        let offset: Int
    }

    package static let utc = ZoneRules(name: "UTC")

    package let name: String
    private var firstOffset = 0
    /// In order and after the start of 1970. Each changes the offset.
    private var changes: [Change] = []
    /// Gives the changes after `listedUntil`.
    private var yearlyRule: YearlyZoneRule?
    private var listedUntil = 0

    private init(name: String) { self.name = name }

    /// Reads a file in the format of RFC 8536.
    package init(name: String, tzif: [UInt8]) throws(CalendarError) {
        do {
            try self.init(name: name, ZoneFileContents(tzif))
        } catch {
            throw CalendarError("the file of the time zone \(name.quotedInMessage) cannot be used: \(error)")
        }
    }

    /// Takes the rules from a POSIX `TZ` string, such as `GMT0BST,M3.5.0/1,M10.5.0`.
    package init(name: String, posix: String) throws(CalendarError) {
        try self.init(name: name, ZoneFileContents(rule: YearlyZoneRule(Array(posix.utf8))))
    }

    private init(name: String, _ contents: ZoneFileContents) throws(CalendarError) {
        self.name = name
        yearlyRule = contents.rule
        listedUntil = max(0, contents.changes.last?.instant ?? 0)
        firstOffset = contents.changes.last { $0.instant <= 0 }?.offset ?? contents.firstOffset
        if let yearlyRule, listedUntil == 0 { firstOffset = yearlyRule.offset(at: 0) }
        for change in contents.changes where change.instant > 0 {
            if change.offset != (changes.last?.offset ?? firstOffset) { changes.append(change) }
        }
        if let yearlyRule, listedUntil < CalendarLimits.minutes.upperBound,
            yearlyRule.offset(at: listedUntil) != (changes.last?.offset ?? firstOffset)
        {
            throw CalendarError("its yearly rule contradicts its last change")
        }
        let firstYearly = yearlyRule?.changes(around: listedUntil).first { $0.instant > listedUntil }
        try Self.checkDistances(changes + (firstYearly.map { [$0] } ?? []))
    }

    static func checkDistances(_ changes: [Change]) throws(CalendarError) {
        for (earlier, later) in zip(changes, changes.dropFirst())
        where later.instant - earlier.instant < CalendarLimits.minutesBetweenChangesMin {
            throw CalendarError("it changes the clock twice within three days")
        }
    }

    /// An instant outside the supported years gives the nearest span within them.
    func span(containing instant: Int) -> ZoneSpan {
        let end = CalendarLimits.minutes.upperBound
        let instant = min(max(instant, 0), end - 1)
        var low = 0
        var high = changes.count
        while low < high {
            let middle = (low + high) / 2
            if changes[middle].instant <= instant { low = middle + 1 } else { high = middle }
        }
        var span = ZoneSpan(start: 0, end: end, offset: firstOffset, previousOffset: firstOffset)
        for change in changes[max(0, low - 2)..<low] { span.begin(at: change) }
        var following = low < changes.count ? changes[low] : nil
        if following == nil, let yearlyRule {
            let yearly = yearlyRule.changes(around: max(instant, listedUntil)).filter { $0.instant > listedUntil }
            for change in yearly where change.instant <= instant { span.begin(at: change) }
            following = yearly.first { $0.instant > instant }
        }
        span.end = min(end, following?.instant ?? end)
        return span
    }
}

/// The instants from one change of the clock to the next.
struct ZoneSpan {
    var start: Int
    var end: Int
    var offset: Int
    var previousOffset: Int

    fileprivate mutating func begin(at change: ZoneRules.Change) {
        start = change.instant
        previousOffset = offset
        offset = change.offset
    }
}
