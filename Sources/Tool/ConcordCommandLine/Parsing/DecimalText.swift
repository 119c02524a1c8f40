/// Parses and formats command-line numbers. Parsing never traps or rounds: out-of-range input returns `nil`.
package enum DecimalText {
    /// Parses decimal digits with an optional minus sign. A plus sign or spaces are rejected.
    package static func integer(_ text: String) -> Int? {
        guard let first = text.utf8.first, first != UInt8(ascii: "+") else { return nil }
        return Int(text)
    }

    /// Parses a byte count such as `512`, `512B`, `64KiB`, `1MiB` or `4GiB`.
    package static func size(_ text: String) -> Int? {
        guard let (number, unit) = split(text) else { return nil }
        let factor: Int
        switch unit {
        case "", "B": factor = 1
        case "KiB": factor = 1 << 10
        case "MiB": factor = 1 << 20
        case "GiB": factor = 1 << 30
        default: return nil
        }
        let (product, overflow) = number.multipliedReportingOverflow(by: factor)
        return overflow ? nil : product
    }

    /// Parses a duration such as `250ms`, `2s`, `7d` or `1m30s`. Only zero may omit the unit.
    package static func duration(_ text: String) -> Duration? {
        if let (number, unit) = split(text), number == 0, unit.isEmpty { return .zero }
        let factors: [Substring: Int] = ["ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000]
        var rest = text
        var total = 0
        repeat {
            guard let (number, tail) = split(rest) else { return nil }
            let unit = tail.prefix(while: \.isLetter)
            guard let factor = factors[unit], number <= (.max - total) / factor else { return nil }
            total += number * factor
            rest = String(tail[unit.endIndex...])
        } while !rest.isEmpty
        return .milliseconds(total)
    }

    /// Formats a duration in the largest unit that divides it evenly.
    package static func text(_ duration: Duration) -> String {
        let milliseconds = duration.wholeMilliseconds
        for (unit, factor) in [("h", 3_600_000), ("m", 60_000), ("s", 1000)] as [(String, Int64)]
        where milliseconds >= factor && milliseconds % factor == 0 {
            return "\(milliseconds / factor)\(unit)"
        }
        return "\(milliseconds)ms"
    }

    private static func split(_ text: String) -> (number: Int, unit: Substring)? {
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        guard let number = Int(digits) else { return nil }
        return (number, text[digits.endIndex...])
    }
}

extension Duration {
    /// The duration truncated to whole milliseconds, or `Int64.max` on overflow.
    package var wholeMilliseconds: Int64 {
        let (seconds, attoseconds) = components
        let (milliseconds, overflow) = seconds.multipliedReportingOverflow(by: 1000)
        return overflow ? Int64.max : milliseconds + attoseconds / 1_000_000_000_000_000
    }
}
