/// Validates and quotes untrusted text.
package enum UTF8Text {
    /// Returns whether the bytes are well-formed UTF-8: no overlong forms, no surrogates, nothing above U+10FFFF.
    package static func isValid(_ bytes: [UInt8]) -> Bool { isValid(bytes, in: 0..<bytes.count) }

    static func isValid(_ bytes: [UInt8], in range: Range<Int>) -> Bool {
        guard #available(macOS 26, iOS 26, *) else { return String(validating: bytes[range], as: UTF8.self) != nil }
        do {
            _ = try UTF8Span(validating: bytes.span.extracting(range))
            return true
        } catch {
            return false
        }
    }

    /// Quotes request bytes for an error message. They are truncated and escaped so that they cannot inject log lines
    /// or terminal control sequences, and lose their secrets because the message may be logged.
    package static func quoted(_ bytes: ArraySlice<UInt8>, max: Int = 64) -> String {
        var text = "'"
        for byte in TokenText.withoutSecrets(bytes, cutAt: max) {
            if byte >= 0x20 && byte < 0x7F && byte != UInt8(ascii: "\\") && byte != UInt8(ascii: "'") {
                text.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                text += "\\x" + (byte < 16 ? "0" : "") + String(byte, radix: 16)
            }
        }
        return text + (bytes.count > max ? "…'" : "'")
    }
}

extension UTF8Text {
    /// Returns the text of a file in UTF-8 or UTF-16, with or without a byte-order mark, or `nil` for anything else. The
    /// text must begin with an ASCII character.
    package static func decoding(file bytes: [UInt8]) -> [UInt8]? {
        var text = bytes
        let isBigEndian = bytes.starts(with: [0xFE, 0xFF]) || bytes.first == 0
        if bytes.count >= 2, isBigEndian || bytes.starts(with: [0xFF, 0xFE]) || bytes[1] == 0 {
            let units = stride(from: 0, to: bytes.count - 1, by: 2).map { position in
                let unit: UInt16 = UInt16(bytes[position]) << 8 | UInt16(bytes[position + 1])
                return isBigEndian ? unit : unit.byteSwapped
            }
            guard bytes.count % 2 == 0, let decoded = String(validating: units, as: UTF16.self) else { return nil }
            text = Array(decoded.utf8)
        }
        if text.starts(with: [0xEF, 0xBB, 0xBF]) { text.removeFirst(3) }
        return isValid(text) && !text.contains(0) ? text : nil
    }
}
