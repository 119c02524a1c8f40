/// Converts a text file to UTF-8. PowerShell, for one, redirects output as UTF-16.
enum TextEncoding {
    /// Recognizes UTF-16 and UTF-32 by a byte-order mark, or by the zeros of a first character in ASCII.
    /// - Returns: the bytes unchanged if they are neither, and `nil` if they are, but invalid.
    static func utf8(_ bytes: [UInt8]) -> [UInt8]? {
        for (width, isBigEndian) in [(4, false), (4, true), (2, false), (2, true)] where bytes.count >= width {
            func unit(at offset: Int) -> UInt32 {
                (0..<width).reduce(0) { $0 << 8 | UInt32(bytes[offset + (isBigEndian ? $1 : width - 1 - $1)]) }
            }
            guard unit(at: 0) == 0xFEFF || (1..<0x80).contains(unit(at: 0)) else { continue }
            guard bytes.count % width == 0 else { return nil }
            let units = stride(from: 0, to: bytes.count, by: width).lazy.map(unit)
            let text =
                width == 4
                ? String(validating: units, as: UTF32.self)
                : String(validating: units.map { UInt16($0) }, as: UTF16.self)
            return text.map { Array($0.utf8) }
        }
        return bytes
    }
}
