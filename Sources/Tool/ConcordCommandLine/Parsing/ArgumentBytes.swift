/// Carries an argument that is not UTF-8 through a `String` without loss. Each byte beyond ASCII becomes one of the last
/// 128 private-use characters before U+10FF00.
package enum ArgumentBytes {
    private static let escapes: ClosedRange<UInt32> = 0x10FE80...0x10FEFF

    package static func text(of bytes: some Collection<UInt8>) -> String {
        if let text = String(validating: bytes, as: UTF8.self), isUTF8(text) { return text }
        let values = bytes.map { UInt32($0) + ($0 < 0x80 ? 0 : escapes.lowerBound - 0x80) }
        return String(String.UnicodeScalarView(values.compactMap(Unicode.Scalar.init)))
    }

    package static func bytes(of text: String) -> [UInt8] {
        guard !isUTF8(text) else { return Array(text.utf8) }
        return text.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) }
    }

    /// Whether `text` is the argument itself.
    package static func isUTF8(_ text: String) -> Bool { !text.unicodeScalars.contains { escapes.contains($0.value) } }

    /// Names an argument that must be text and is not.
    package static func refusal(of text: String) -> String {
        "the argument \(String(decoding: bytes(of: text), as: UTF8.self).quotedForMessage) is not UTF-8"
    }
}
