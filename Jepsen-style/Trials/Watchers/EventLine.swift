/// Extracts fields from a line of a watch stream without parsing it as JSON.
package enum EventLine {
    private static let start = Array(#"{"type":"events","revision":"#.utf8)
    private static let value = Array(#""value":"at-"#.utf8)
    private static let origin = ContinuousClock.now

    /// Returns the revision of a single-part `events` document, or `nil` for any other line.
    package static func revision(of line: [UInt8]) -> Int64? {
        guard line.starts(with: start), let (revision, end) = number(in: line, at: start.count) else { return nil }
        // The revision is followed by either the events or a part number.
        return line[end...].starts(with: #","events""#.utf8) ? revision : nil
    }

    /// The 64-bit FNV-1a hash (Fowler, Noll and Vo).
    package static func digest(_ line: [UInt8]) -> UInt64 {
        var digest: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in line { digest = (digest ^ UInt64(byte)) &* 0x100_0000_01B3 }
        return digest
    }

    /// Returns a value that contains the current time.
    package static func timedValue() -> String { "at-\(microseconds)" }

    /// Returns the age in microseconds of the `timedValue` in the line.
    package static func delay(of line: [UInt8]) -> UInt32? {
        let now = microseconds
        var index = start.count
        while index + value.count < line.count {
            if line[index] == value[0], line[index...].starts(with: value) {
                return number(in: line, at: index + value.count).map { UInt32(clamping: now - $0.value) }
            }
            index += 1
        }
        return nil
    }

    private static var microseconds: Int64 { Int64((ContinuousClock.now - origin) / .microseconds(1)) }

    private static func number(in line: [UInt8], at start: Int) -> (value: Int64, end: Int)? {
        var number = Int64(0)
        var index = start
        while index < line.count, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(line[index]), index < start + 18 {
            number = number * 10 + Int64(line[index] - UInt8(ascii: "0"))
            index += 1
        }
        return index == start ? nil : (number, index)
    }
}
