import ConcordBytes

/// Formats and parses the API's ids, which are fixed-width hexadecimal numbers.
package enum HexadecimalText {
    /// Formats the value as 16 digits.
    package static func text(_ value: UInt64) -> String {
        let digits = String(value, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    /// Formats the value as 32 digits.
    package static func text(_ value: UInt128) -> String {
        let digits = String(value, radix: 16)
        return String(repeating: "0", count: 32 - digits.count) + digits
    }

    /// Parses exactly 16 digits, in upper or lower case.
    package static func number64(_ digits: ArraySlice<UInt8>) -> UInt64? {
        guard digits.count == 16 else { return nil }
        return number(digits).map { UInt64($0) }
    }

    /// Parses exactly 32 digits, in upper or lower case.
    package static func number128(_ digits: ArraySlice<UInt8>) -> UInt128? {
        digits.count == 32 ? number(digits) : nil
    }

    private static func number(_ digits: ArraySlice<UInt8>) -> UInt128? {
        var number: UInt128 = 0
        for digit in digits {
            guard let value = digit.hexadecimalValue else { return nil }
            number = number << 4 | UInt128(value)
        }
        return number
    }
}
