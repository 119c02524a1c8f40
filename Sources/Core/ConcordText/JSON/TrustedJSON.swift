package import ConcordBytes

/// A value in a JSON document that Concord has written. It is read where it lies, and can be copied to a reply as it is.
///
/// A restored image may hold anything in such a place. Whatever is not JSON reads as if members or elements were missing.
package struct TrustedJSON: Sendable {
    package let bytes: [UInt8]
    /// Empty for a value that is missing.
    package let range: Range<Int>

    package init(_ bytes: [UInt8] = [], from start: Int = 0) { self.init(bytes, in: start..<bytes.count) }

    package init(_ text: String) { self.init(Array(text.utf8)) }

    private init(_ bytes: [UInt8], in range: Range<Int>) {
        self.bytes = bytes
        self.range = range
    }

    package var text: ArraySlice<UInt8> { bytes[range] }

    /// Whether the value is `null` or missing.
    package var isNull: Bool { range.isEmpty || bytes[range.lowerBound] == UInt8(ascii: "n") }
    package var isArray: Bool { !range.isEmpty && bytes[range.lowerBound] == UInt8(ascii: "[") }
    /// Whether an array or an object has nothing in it, or is `null`.
    package var isEmpty: Bool { isNull || range.count <= 2 }

    package var string: [UInt8]? {
        guard !range.isEmpty else { return nil }
        var scanner = JSONScanner(bytes, at: range.lowerBound)
        return try? scanner.string()
    }

    package func integer<Number: FixedWidthInteger>() -> Number? {
        range.isEmpty ? nil : DecimalDigits.number(text).flatMap { Number(exactly: $0) }
    }

    package var elements: [TrustedJSON] {
        var (scanner, found) = (JSONScanner(bytes, at: range.lowerBound), [TrustedJSON]())
        guard isArray, scanner.take("["), !scanner.take("]") else { return [] }
        while let value = try? scanner.skipTrustedValue() {
            found.append(TrustedJSON(bytes, in: value))
            guard scanner.take(",") else { break }
        }
        return found
    }

    /// Visits the members of an object.
    /// - Parameter visit: gets the place of the name in `bytes`, without its quotation marks.
    package func forEachMember(_ visit: (_ name: Range<Int>, _ value: TrustedJSON) -> Void) {
        var scanner = JSONScanner(bytes, at: range.lowerBound)
        guard !range.isEmpty, scanner.take("{") else { return }
        while let name = try? scanner.rawString(), scanner.take(":"), let value = try? scanner.skipTrustedValue(),
            value.upperBound < bytes.count
        {
            visit(name, TrustedJSON(bytes, in: value))
            guard scanner.take(",") else { return }
        }
    }

    /// The last member with this name.
    package subscript(name: [UInt8]) -> TrustedJSON {
        var found = TrustedJSON()
        forEachMember { spelled, value in
            // An escape makes a name longer.
            let isMatch =
                spelled.count > name.count && bytes.firstUnquotable(in: spelled) < spelled.upperBound
                ? TrustedJSON(bytes, from: spelled.lowerBound - 1).string == name
                : bytes.matches(bytes: name, in: spelled)
            if isMatch { found = value }
        }
        return found
    }
}

extension ByteWriter {
    /// - Parameter missing: what is written in place of a value that is `null` or missing.
    package mutating func write(_ json: TrustedJSON, or missing: StaticString = "null") {
        if json.isNull { writeRaw(missing) } else { writeRaw(json.bytes, in: json.range) }
    }
}
