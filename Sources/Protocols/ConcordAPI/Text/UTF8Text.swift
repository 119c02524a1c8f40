/// Validates and quotes untrusted text.
package enum UTF8Text {
    /// Returns whether the bytes are well-formed UTF-8: no overlong forms, no surrogates, nothing above U+10FFFF.
    package static func isValid(_ bytes: [UInt8]) -> Bool { isValid(bytes, in: 0..<bytes.count) }

    static func isValid(_ bytes: [UInt8], in range: Range<Int>) -> Bool {
        do {
            _ = try UTF8Span(validating: bytes.span.extracting(range))
            return true
        } catch {
            return false
        }
    }

    /// Quotes request bytes for an error message. They are truncated and escaped so that they cannot inject log lines
    /// or terminal control sequences.
    package static func quoted(_ bytes: ArraySlice<UInt8>, max: Int = 64) -> String {
        var text = "'"
        for byte in bytes.prefix(max) {
            if byte >= 0x20 && byte < 0x7F && byte != UInt8(ascii: "\\") && byte != UInt8(ascii: "'") {
                text.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                text += "\\x" + (byte < 16 ? "0" : "") + String(byte, radix: 16)
            }
        }
        return text + (bytes.count > max ? "…'" : "'")
    }
}
