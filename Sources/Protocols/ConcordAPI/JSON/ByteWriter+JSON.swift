package import ConcordBytes
import ConcordText

// Writes JSON directly into the reply buffer, for the few documents on the hot path. The tests check the output against
// Foundation's decoder.

extension ByteWriter {
    /// Writes `text` as a JSON string. Returns false and writes nothing if it is not UTF-8.
    package mutating func writeJSONString(_ text: [UInt8]) -> Bool { writeJSONString(text, in: 0..<text.count) }

    private mutating func writeJSONString(_ text: [UInt8], in range: Range<Int>) -> Bool {
        guard text.firstUnquotable(in: range) < range.upperBound else {
            write(atMost: range.count + 2) {
                $0.write(UInt8(ascii: "\""))
                $0.writeRaw(text, in: range)
                $0.write(UInt8(ascii: "\""))
            }
            return true
        }
        guard UTF8Text.isValid(text, in: range) else { return false }
        writeValidJSONString(text, in: range)
        return true
    }

    private mutating func writeValidJSONString(_ text: [UInt8], in range: Range<Int>) {
        write(UInt8(ascii: "\""))
        writeJSONEscaped(text, in: range)
        write(UInt8(ascii: "\""))
    }

    /// Writes `text` as a JSON string, substituting replacement characters for invalid UTF-8.
    package mutating func writeJSONStringLossy(_ text: [UInt8]) { writeJSONStringLossy(text, in: 0..<text.count) }

    package mutating func writeJSONStringLossy(_ text: [UInt8], in range: Range<Int>) {
        guard !writeJSONString(text, in: range) else { return }
        let repaired = [UInt8](String(decoding: text[range], as: UTF8.self).utf8)
        writeValidJSONString(repaired, in: 0..<repaired.count)
    }

    /// Writes `"value":"…"`, `"value_base64":"…"` or `"value":null`.
    package mutating func writeJSONValueMember(_ value: [UInt8]?) {
        writeJSONValueMember(shared: value.map { SharedBytes($0) })
    }

    mutating func writeJSONValueMember(shared value: SharedBytes?) {
        guard let value else { return writeRaw("\"value\":null") }
        let start = bytes.count
        write(atMost: 8) { $0.writeRaw("\"value\":") }
        if !writeJSONString(value.storage, in: value.range) {
            bytes.removeLast(bytes.count - start)
            expect(value.range.count / 3 * 4 + ReservedBytes.nodeMembersBytesMax)
            writeRaw("\"value_base64\":\"")
            writeBase64(value.storage[value.range])
            write(UInt8(ascii: "\""))
        }
    }

    package mutating func writeJSONNumber(_ value: UInt64) { writeDecimal(value) }

    /// Writes two hexadecimal digits.
    package mutating func writeHexadecimal(_ byte: UInt8) {
        write(ByteWriter.hexadecimalDigit(byte >> 4))
        write(ByteWriter.hexadecimalDigit(byte & 15))
    }

    static func hexadecimalDigit(_ digit: UInt8) -> UInt8 {
        digit < 10 ? digit + 0x30 : digit + (UInt8(ascii: "a") - 10)
    }

    /// Writes 16 hexadecimal digits, the format of lease ids.
    package mutating func writeHexadecimal(_ value: UInt64) {
        for shift in stride(from: 56, through: 0, by: -8) {
            writeHexadecimal(UInt8(truncatingIfNeeded: value >> UInt64(shift)))
        }
    }
}
