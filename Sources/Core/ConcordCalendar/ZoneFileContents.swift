/// What a zone's file says about offsets. The format is TZif, of RFC 8536.
struct ZoneFileContents {
    /// The counts in a header, which give the lengths of the arrays after it.
    private struct Counts {
        let leapSeconds: Int
        let changes: Int
        let types: Int
        /// Abbreviations and indicators, which say nothing about offsets.
        let otherBytes: Int
    }

    private(set) var firstOffset = 0
    /// In order. Those outside the supported years are moved to just outside them.
    private(set) var changes: [ZoneRules.Change] = []
    private(set) var rule: YearlyZoneRule?

    init(rule: YearlyZoneRule) { self.rule = rule }

    init(_ bytes: [UInt8]) throws(CalendarError) {
        guard bytes.count <= CalendarLimits.zoneFileBytesMax else {
            throw CalendarError("it has more than \(CalendarLimits.zoneFileBytesMax) bytes")
        }
        var rest = bytes[...]
        let old = try Self.header(&rest)
        guard bytes[4] != 0 else {
            try read(&rest, old, timeBytes: 4)
            return
        }
        // Later versions repeat the data with times of 64 bits.
        _ = try Self.take(old.changes * 5 + old.types * 6 + old.leapSeconds * 8 + old.otherBytes, &rest)
        let counts = try Self.header(&rest)
        try read(&rest, counts, timeBytes: 8)
        let lines = rest.split(separator: UInt8(ascii: "\n"), maxSplits: 2, omittingEmptySubsequences: false)
        guard lines.count == 3, lines[0].isEmpty else { throw CalendarError("it is cut short") }
        if !lines[1].isEmpty { rule = try YearlyZoneRule(Array(lines[1])) }
    }

    private mutating func read(_ rest: inout ArraySlice<UInt8>, _ counts: Counts, timeBytes: Int) throws(CalendarError)
    {
        guard counts.leapSeconds == 0 else { throw CalendarError("it counts leap seconds, which Unix time does not") }
        var times = try Self.take(counts.changes * timeBytes, &rest)
        let types = try Self.take(counts.changes, &rest)
        var offsets: [Int] = []
        for _ in 0..<counts.types {
            offsets.append(Int(try Self.integer(bytes: 4, &rest) / 60))
            _ = try Self.take(2, &rest)
        }
        _ = try Self.take(counts.otherBytes, &rest)
        guard let first = offsets.first, offsets.allSatisfy({ abs($0) <= CalendarLimits.offsetMinutesMax }) else {
            throw CalendarError("it has no offset from UTC, or one of more than 18 hours")
        }
        firstOffset = first
        var previous: Int64?
        for type in types {
            let seconds = try Self.integer(bytes: timeBytes, &times)
            guard type < offsets.count, previous.map({ $0 < seconds }) ?? true else {
                throw CalendarError("its list of changes is damaged")
            }
            previous = seconds
            let instant = min(max(seconds / 60, 0), Int64(CalendarLimits.minutes.upperBound))
            changes.append(ZoneRules.Change(instant: Int(instant), offset: offsets[Int(type)]))
        }
    }

    private static func header(_ rest: inout ArraySlice<UInt8>) throws(CalendarError) -> Counts {
        guard rest.starts(with: "TZif".utf8) else { throw CalendarError("it is not in the TZif format") }
        _ = try take(20, &rest)
        var counts: [Int] = []
        for _ in 0..<6 {
            let count = try integer(bytes: 4, &rest)
            guard count >= 0, count <= rest.count else { throw CalendarError("it is cut short") }
            counts.append(Int(count))
        }
        return Counts(
            leapSeconds: counts[2], changes: counts[3], types: counts[4], otherBytes: counts[0] + counts[1] + counts[5])
    }

    /// Reads a signed big-endian number.
    private static func integer(bytes: Int, _ rest: inout ArraySlice<UInt8>) throws(CalendarError) -> Int64 {
        let unused = 64 - 8 * bytes
        return (try take(bytes, &rest).reduce(0) { $0 << 8 | Int64($1) } << unused) >> unused
    }

    private static func take(_ count: Int, _ rest: inout ArraySlice<UInt8>) throws(CalendarError) -> ArraySlice<UInt8> {
        guard count <= rest.count else { throw CalendarError("it is cut short") }
        defer { rest = rest.dropFirst(count) }
        return rest.prefix(count)
    }
}
