/// Validates untrusted text.
package enum UTF8Text {
    /// Returns whether the bytes are well-formed UTF-8: no overlong forms, no surrogates, nothing above U+10FFFF.
    package static func isValid(_ bytes: [UInt8]) -> Bool { isValid(bytes, in: 0..<bytes.count) }

    package static func isValid(_ bytes: [UInt8], in range: Range<Int>) -> Bool {
        guard #available(macOS 26, iOS 26, *) else { return String(validating: bytes[range], as: UTF8.self) != nil }
        do {
            _ = try UTF8Span(validating: bytes.span.extracting(range))
            return true
        } catch {
            return false
        }
    }

    /// Completes a sentence about a file that Foundation cannot decode, or that has zero bytes.
    package static let fileRule = "is not UTF-8 text; save it as UTF-8"
}

extension StringProtocol {
    /// The text without surrounding whitespace or a leading byte-order mark.
    package var withoutPadding: String {
        var text = String(drop { $0.isWhitespace || $0 == "\u{FEFF}" })
        while text.last?.isWhitespace == true { text.removeLast() }
        return text
    }
}
