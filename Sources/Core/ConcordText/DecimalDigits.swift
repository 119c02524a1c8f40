import ConcordBytes

/// Parses unsigned decimal integers.
package enum DecimalDigits {
    /// The exclusive upper bound on numbers in the API. JSON parsers may lose precision from 2⁵³ up (RFC 8259 §6).
    package static let limit: UInt64 = 1 << 53

    /// Returns `nil` if the text is empty, contains a non-digit or overflows 64 bits.
    package static func number(_ digits: ArraySlice<UInt8>) -> UInt64? {
        guard !digits.isEmpty else { return nil }
        var number: UInt64 = 0
        for digit in digits {
            guard digit.isASCIIDigit else { return nil }
            let (tens, overflow) = number.multipliedReportingOverflow(by: 10)
            let (sum, carry) = tens.addingReportingOverflow(UInt64(digit - 0x30))
            guard !overflow && !carry else { return nil }
            number = sum
        }
        return number
    }
}
