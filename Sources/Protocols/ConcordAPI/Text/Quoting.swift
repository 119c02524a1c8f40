import ConcordBytes

// Both work on bytes. `String` compares whole characters, so it misses a quote or an ampersand before an accent.

/// An argument of a command that Concord prints for someone to paste.
package enum ShellWord {
    /// Quotes an argument for the shell, if necessary.
    package static func quoted(_ word: String) -> String {
        guard word.isEmpty || !word.utf8.allSatisfy(isPlain) else { return word }
        var bytes = [quote]
        for scalar in word.unicodeScalars {
            if scalar == "'" {
                bytes += #"'\''"#.utf8
            } else if scalar.properties.generalCategory == .control || scalar.properties.isBidiControl {
                // A terminal would act on these instead of showing them.
                bytes += "'$'".utf8
                for byte in scalar.utf8 { bytes += "\\\(byte >> 6)\(byte >> 3 & 7)\(byte & 7)".utf8 }
                bytes += [quote, quote]
            } else {
                bytes += scalar.utf8
            }
        }
        return String(decoding: bytes + [quote], as: UTF8.self)
    }

    private static var quote: UInt8 { UInt8(ascii: "'") }

    private static func isPlain(_ byte: UInt8) -> Bool { byte.isAlphanumeric || "-./:_".utf8.contains(byte) }
}

/// A value in the query of a URL, or one segment of its path. A whole path is `NodePath.percentEncoded`.
package enum URLComponent {
    package static func encoded(_ text: String) -> String { encoded(bytes: text.utf8) }

    /// Percent-encodes all bytes except the unreserved characters of RFC 3986 §2.3.
    package static func encoded(bytes: some Sequence<UInt8>) -> String {
        String(decoding: encode(bytes) { $0.isAlphanumeric || "-._~".utf8.contains($0) }, as: UTF8.self)
    }

    /// Parses `a=1&b=x%20y`, in which `+` stands for a space. Returns `nil` if the text is malformed.
    package static func fields(ofForm text: ArraySlice<UInt8>) -> [(name: String, value: [UInt8])]? {
        var fields: [(name: String, value: [UInt8])] = []
        for field in text.split(separator: UInt8(ascii: "&")) {
            guard let sign = field.firstIndex(of: UInt8(ascii: "=")), let value = decode(field[(sign + 1)...]) else {
                return nil
            }
            fields.append((String(decoding: field[..<sign], as: UTF8.self), value))
        }
        return fields
    }

    /// A `+` stands for a space. Returns `nil` if the text is malformed.
    package static func decode(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count)
        var rest = text
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
                continue
            }
            guard let high = rest.popFirst()?.hexadecimalValue, let low = rest.popFirst()?.hexadecimalValue else {
                return nil
            }
            bytes.append(high << 4 | low)
        }
        return bytes
    }

    static func encode(_ bytes: some Sequence<UInt8>, except isPlain: (UInt8) -> Bool) -> [UInt8] {
        let digits = [UInt8]("0123456789ABCDEF".utf8)
        var encoded: [UInt8] = []
        encoded.reserveCapacity(bytes.underestimatedCount)
        for byte in bytes {
            if isPlain(byte) {
                encoded.append(byte)
            } else {
                encoded += [UInt8(ascii: "%"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
            }
        }
        return encoded
    }
}

extension UInt8 {
    fileprivate var isAlphanumeric: Bool {
        UInt8(ascii: "a")...UInt8(ascii: "z") ~= self | 0x20 || UInt8(ascii: "0")...UInt8(ascii: "9") ~= self
    }
}
