public import ConcordBytes

/// Reads the tokens of JSON (RFC 8259), each after any white space. The caller knows the structure.
@usableFromInline package struct JSONScanner {
    /// The maximum length of a number. Further digits would exceed the precision of a double.
    private static let numberBytesMax = 1024

    @usableFromInline package let bytes: [UInt8]
    @usableFromInline package var position: Int

    /// Starts anywhere in bytes whose encoding the caller trusts or checks.
    @inlinable package init(_ bytes: [UInt8], at position: Int = 0) {
        self.bytes = bytes
        self.position = position
    }

    /// Starts on an untrusted document, which must be UTF-8.
    package init(document: [UInt8]) throws(JSONError) {
        guard !document.isEmpty else { throw JSONError(.empty, at: 0) }
        guard UTF8Text.isValid(document) else { throw JSONError(.notUTF8, at: 0) }
        self.init(document)
    }

    /// Skips white space and returns the next byte.
    @inlinable package mutating func peek() -> UInt8? {
        while position < bytes.count {
            switch bytes[position] {
            case 0x20, 0x09, 0x0A, 0x0D: position += 1
            default: return bytes[position]
            }
        }
        return nil
    }

    /// Consumes a token if it comes next.
    @inlinable package mutating func take(_ token: StaticString) -> Bool {
        guard peek() != nil, bytes.hasInlined(token, at: position) else { return false }
        position += token.utf8CodeUnitCount
        return true
    }

    package mutating func expect(_ token: StaticString) throws(JSONError) {
        guard take(token) else { throw unexpected }
    }

    /// Throws unless only white space is left.
    package mutating func finish() throws(JSONError) {
        guard peek() == nil else { throw JSONError(.trailingBytes, at: position) }
    }

    private var unexpected: JSONError {
        JSONError(position < bytes.count ? .unexpectedByte : .unexpectedEnd, at: position)
    }

    /// Checks and skips a string, a number, `true`, `false` or `null`.
    package mutating func skipScalar() throws(JSONError) {
        if peek() == UInt8(ascii: "\"") {
            _ = try rawString()
        } else if !take("true"), !take("false"), !take("null") {
            _ = try number()
        }
    }

    /// Skips a value of any depth, and returns where it is. It only counts the brackets, so the document must be one
    /// that Concord has written.
    package mutating func skipTrustedValue() throws(JSONError) -> Range<Int> {
        _ = peek()
        let start = position
        var depth = 0
        repeat {
            switch peek() {
            case UInt8(ascii: "{"), UInt8(ascii: "["):
                depth += 1
                position += 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"):
                depth -= 1
                position += 1
            case UInt8(ascii: ","), UInt8(ascii: ":"): position += 1
            case UInt8(ascii: "\""), nil: _ = try rawString()
            default: position = bytes.skip(position + 1..<bytes.count) { $0 > 0x2C && $0 | 0x20 != 0x7D }
            }
        } while depth > 0
        return start..<position
    }

    // MARK: Strings

    /// Reads a string (§7) and resolves its escapes.
    package mutating func string() throws(JSONError) -> [UInt8] {
        guard take("\"") else { throw unexpected }
        var start = position
        guard try skipToEscape() else { return Array(bytes[start..<position - 1]) }
        var text = ByteWriter()
        repeat {
            let run = start..<position - 1
            let scalar = try escape()
            text.write(atMost: run.count + 1) {
                $0.writeRaw(bytes, in: run)
                if scalar.isASCII { $0.write(UInt8(truncatingIfNeeded: scalar.value)) }
            }
            if !scalar.isASCII { text.bytes += scalar.utf8 }
            position = text.writeJSONUnquoted(bytes, from: position)
            start = position
        } while try skipToEscape()
        text.writeRaw(bytes, in: start..<position - 1)
        return text.bytes
    }

    /// Checks a string, and returns where its contents are: without the quotation marks, but still escaped.
    package mutating func rawString() throws(JSONError) -> Range<Int> {
        guard take("\"") else { throw unexpected }
        let start = position
        while try skipToEscape() { _ = try escape() }
        return start..<position - 1
    }

    /// Advances past the next backslash, or past the closing quotation mark and returns false.
    private mutating func skipToEscape() throws(JSONError) -> Bool {
        while true {
            position = bytes.firstUnquotable(in: position..<bytes.count)
            guard position < bytes.count else { throw unexpected }
            let byte = bytes[position]
            position += 1
            switch byte {
            case UInt8(ascii: "\""): return false
            case UInt8(ascii: "\\"): return true
            case 0..<0x20: throw JSONError(.controlCharacter, at: position - 1)
            default: position = bytes.skip(position..<bytes.count) { $0 >= 0x7F }
            }
        }
    }

    private mutating func escape() throws(JSONError) -> Unicode.Scalar {
        guard position < bytes.count else { throw unexpected }
        let byte = bytes[position]
        position += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): return Unicode.Scalar(byte)
        case UInt8(ascii: "b"): return "\u{08}"
        case UInt8(ascii: "f"): return "\u{0C}"
        case UInt8(ascii: "n"): return "\n"
        case UInt8(ascii: "r"): return "\r"
        case UInt8(ascii: "t"): return "\t"
        case UInt8(ascii: "u"): return try unicodeEscape()
        default: throw JSONError(.escape, at: position - 2)
        }
    }

    private mutating func unicodeEscape() throws(JSONError) -> Unicode.Scalar {
        let start = position - 2
        var value = UInt32(try hexadecimal())
        if value & 0xFC00 == 0xD800 {
            guard position + 1 < bytes.count, bytes[position] == UInt8(ascii: "\\"),
                bytes[position + 1] == UInt8(ascii: "u")
            else { throw JSONError(.loneSurrogate, at: start) }
            position += 2
            let low = UInt32(try hexadecimal())
            guard low & 0xFC00 == 0xDC00 else { throw JSONError(.loneSurrogate, at: start) }
            value = 0x10000 + (value & 0x3FF) << 10 + (low & 0x3FF)
        }
        guard let scalar = Unicode.Scalar(value) else { throw JSONError(.loneSurrogate, at: start) }
        return scalar
    }

    private mutating func hexadecimal() throws(JSONError) -> UInt16 {
        var value: UInt16 = 0
        for _ in 0..<4 {
            guard position < bytes.count else { throw JSONError(.unexpectedEnd, at: position) }
            guard let digit = bytes[position].hexadecimalValue else { throw JSONError(.escape, at: position) }
            value = value << 4 | UInt16(digit)
            position += 1
        }
        return value
    }

    // MARK: Numbers

    /// Reads the digits of a whole number that fits 64 bits. A fraction or an exponent is left for the next token.
    package mutating func digits() -> UInt64? {
        if take("0") { return 0 }
        let start = position
        position = bytes.skip(start..<bytes.count) { $0.isASCIIDigit }
        return DecimalDigits.number(bytes[start..<position])
    }

    /// Checks a number's grammar and range (§6), and returns where it is.
    /// An integer must be below 2⁵³ in magnitude. Any other number must fit in a
    /// finite double without underflowing to zero.
    package mutating func number() throws(JSONError) -> Range<Int> {
        guard let first = peek(), first.isASCIIDigit || first == UInt8(ascii: "-") else { throw unexpected }
        let start = position
        if first == UInt8(ascii: "-") { position += 1 }
        let digits = position
        try takeDigits(from: start)
        guard bytes[digits] != UInt8(ascii: "0") || position == digits + 1 else { throw JSONError(.number, at: start) }
        let integerEnd = position
        if position < bytes.count, bytes[position] == UInt8(ascii: ".") {
            position += 1
            try takeDigits(from: start)
        }
        let digitsEnd = position
        if position < bytes.count, bytes[position].asciiLowercased == UInt8(ascii: "e") {
            position += 1
            if position < bytes.count, bytes[position] == UInt8(ascii: "+") || bytes[position] == UInt8(ascii: "-") {
                position += 1
            }
            try takeDigits(from: start)
        }
        if position == integerEnd {
            guard let number = DecimalDigits.number(bytes[digits..<integerEnd]), number < DecimalDigits.limit else {
                throw JSONError(.numberTooLarge, at: start)
            }
        } else {
            guard position - start <= JSONScanner.numberBytesMax,
                let number = Double(String(decoding: bytes[start..<position], as: UTF8.self)), number.isFinite,
                !number.isZero || bytes[digits..<digitsEnd].allSatisfy({ !(0x31...0x39).contains($0) })
            else { throw JSONError(.numberTooLarge, at: start) }
        }
        return start..<position
    }

    private mutating func takeDigits(from start: Int) throws(JSONError) {
        let first = position
        while position < bytes.count && bytes[position].isASCIIDigit { position += 1 }
        guard position > first else {
            throw position < bytes.count ? JSONError(.number, at: start) : JSONError(.unexpectedEnd, at: position)
        }
    }
}
