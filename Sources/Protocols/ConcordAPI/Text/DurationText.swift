import ConcordBytes
import ConcordText

/// Formats and parses the API's durations: integers with units, such as `250ms`, `2s`, `90d` or `1m30s`.
package enum DurationText {
    /// Parses a duration into milliseconds. Returns `nil` if it is malformed or overflows 64 bits.
    package static func milliseconds(_ text: ArraySlice<UInt8>) -> UInt64? {
        var rest = text
        var total: UInt64 = 0
        repeat {
            let digits = rest.prefix { $0.isASCIIDigit }
            let unit = rest[digits.endIndex...].prefix { !$0.isASCIIDigit }
            guard let number = DecimalDigits.number(digits), let factor = factor(unit),
                number <= (.max - total) / factor
            else { return nil }
            total += number * factor
            rest = rest[unit.endIndex...]
        } while !rest.isEmpty
        return total
    }

    /// Formats a duration in the largest unit that represents it exactly.
    package static func text(milliseconds: UInt64) -> String {
        for (unit, factor) in [("h", 3_600_000), ("m", 60_000), ("s", 1000)] as [(String, UInt64)]
        where milliseconds > 0 && milliseconds % factor == 0 {
            return "\(milliseconds / factor)\(unit)"
        }
        return "\(milliseconds)ms"
    }

    private static func factor(_ unit: ArraySlice<UInt8>) -> UInt64? {
        if unit.equals("ms") { return 1 }
        if unit.equals("s") { return 1000 }
        if unit.equals("m") { return 60_000 }
        if unit.equals("h") { return 3_600_000 }
        return unit.equals("d") ? 86_400_000 : nil
    }
}
