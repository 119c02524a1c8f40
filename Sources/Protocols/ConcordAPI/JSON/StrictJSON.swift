import ConcordBytes

/// The reason a request body failed strict JSON validation.
package struct JSONError: Error, Equatable, Sendable {
    package enum Reason: Equatable, Sendable, CaseIterable {
        case empty
        case notUTF8
        case unexpectedByte
        case unexpectedEnd
        case trailingBytes
        case tooDeep
        case controlCharacter
        case escape
        case loneSurrogate
        case number
        case numberTooLarge
        case duplicateMember
    }

    package var reason: Reason
    /// The byte offset of the error.
    package var offset: Int

    package init(_ reason: Reason, at offset: Int) {
        self.reason = reason
        self.offset = offset
    }

    /// Adds the line to `detail`, unless it is the first.
    func detail(in document: [UInt8]) -> String {
        let line = JSONError.line(at: offset, in: document)
        return line == 1 ? detail : "\(detail) (line \(line))"
    }

    /// Lines may end with LF, CR or both.
    static func line(at offset: Int, in document: [UInt8]) -> Int {
        let before = document.prefix(offset)
        return 1 + max(before.count { $0 == 0x0A }, before.count { $0 == 0x0D })
    }

    package var detail: String {
        switch reason {
        case .empty: "the body is empty; send a JSON document"
        case .notUTF8: "the body is not UTF-8"
        case .unexpectedByte: "the body is not JSON: an unexpected character at byte \(offset)"
        case .unexpectedEnd: "the body is not JSON: it ends at byte \(offset) in the middle of a value"
        case .trailingBytes: "the body is not JSON: something follows the document at byte \(offset)"
        case .tooDeep: "the JSON is nested more than \(StrictJSON.depthMax) deep at byte \(offset)"
        case .controlCharacter: "a string contains a bare control character at byte \(offset); escape it"
        case .escape: "a string contains an unknown escape at byte \(offset)"
        case .loneSurrogate: "a string contains an unpaired surrogate at byte \(offset)"
        case .number: "a number is malformed at byte \(offset)"
        case .numberTooLarge:
            "the number at byte \(offset) is too large, or too close to zero; integers must be below 2^53"
        case .duplicateMember: "an object has a duplicate key at byte \(offset)"
        }
    }
}

/// Validates untrusted JSON strictly against RFC 8259 before it is decoded. Foundation's decoder accepts duplicate keys
/// and trailing commas, and recurses into deeply nested input.
///
/// The validator builds no values. It only rejects input that two parsers could interpret differently.
package struct StrictJSON: ~Copyable {
    package static let depthMax = 64
    /// The maximum length of a number. Further digits would exceed the precision of a double.
    static let numberBytesMax = 1024

    private let bytes: [UInt8]
    private var position = 0
    /// The stack of open containers: the keys seen so far for an object, or `nil` for an array.
    private var open: [Set<[UInt8]>?] = []

    /// Throws unless `bytes` is exactly one valid JSON document.
    package static func check(_ bytes: [UInt8]) throws(JSONError) {
        guard !bytes.isEmpty else { throw JSONError(.empty, at: 0) }
        guard UTF8Text.isValid(bytes) else { throw JSONError(.notUTF8, at: 0) }
        var scan = StrictJSON(bytes: bytes)
        try scan.document()
    }

    private init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// The kind of token that may come next.
    private enum Expected {
        case value
        case firstElementOrEnd
        case firstNameOrEnd
        case name
        /// After a value: a comma, a closing bracket or the end of the document.
        case next
    }

    private mutating func document() throws(JSONError) {
        var expected = Expected.value
        while true {
            skipSpace()
            guard position < bytes.count else {
                guard case .next = expected, open.isEmpty else { throw JSONError(.unexpectedEnd, at: position) }
                return
            }
            switch expected {
            case .value: expected = try value()
            case .firstElementOrEnd: expected = take(UInt8(ascii: "]")) ? close() : try value()
            case .firstNameOrEnd: expected = take(UInt8(ascii: "}")) ? close() : try name()
            case .name: expected = try name()
            case .next: expected = try next()
            }
        }
    }

    private mutating func value() throws(JSONError) -> Expected {
        let byte = bytes[position]
        switch byte {
        case UInt8(ascii: "{"):
            try push([])
            return .firstNameOrEnd
        case UInt8(ascii: "["):
            try push(nil)
            return .firstElementOrEnd
        case UInt8(ascii: "\""):
            try skipString()
        case UInt8(ascii: "t"):
            try word("true")
        case UInt8(ascii: "f"):
            try word("false")
        case UInt8(ascii: "n"):
            try word("null")
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"):
            var number = JSONNumberScan(bytes: bytes, position: position)
            try number.check()
            position = number.position
        default:
            throw JSONError(.unexpectedByte, at: position)
        }
        return .next
    }

    private mutating func push(_ names: Set<[UInt8]>?) throws(JSONError) {
        guard open.count < StrictJSON.depthMax else { throw JSONError(.tooDeep, at: position) }
        open.append(names)
        position += 1
    }

    private mutating func close() -> Expected {
        open.removeLast()
        return .next
    }

    private mutating func name() throws(JSONError) -> Expected {
        guard bytes[position] == UInt8(ascii: "\"") else { throw JSONError(.unexpectedByte, at: position) }
        let start = position
        let name = try readString()
        guard open[open.count - 1]?.insert(name).inserted == true else { throw JSONError(.duplicateMember, at: start) }
        skipSpace()
        guard position < bytes.count else { throw JSONError(.unexpectedEnd, at: position) }
        guard take(UInt8(ascii: ":")) else { throw JSONError(.unexpectedByte, at: position) }
        return .value
    }

    private mutating func next() throws(JSONError) -> Expected {
        guard let innermost = open.last else { throw JSONError(.trailingBytes, at: position) }
        let isObject = innermost != nil
        if take(UInt8(ascii: ",")) { return isObject ? .name : .value }
        guard take(isObject ? UInt8(ascii: "}") : UInt8(ascii: "]")) else {
            throw JSONError(.unexpectedByte, at: position)
        }
        return close()
    }

    private mutating func skipSpace() {
        while position < bytes.count {
            switch bytes[position] {
            case 0x20, 0x09, 0x0A, 0x0D: position += 1
            default: return
            }
        }
    }

    private mutating func take(_ byte: UInt8) -> Bool {
        guard position < bytes.count, bytes[position] == byte else { return false }
        position += 1
        return true
    }

    private mutating func word(_ text: StaticString) throws(JSONError) {
        guard bytes[position...].starts(with: text) else { throw JSONError(.unexpectedByte, at: position) }
        position += text.utf8CodeUnitCount
    }

    private mutating func skipString() throws(JSONError) {
        var string = JSONStringScan(bytes: bytes, position: position)
        try string.scan()
        position = string.position
    }

    /// Reads a string and resolves its escapes, so that `"\u0061"` and `"a"` count as the same key.
    private mutating func readString() throws(JSONError) -> [UInt8] {
        var string = JSONStringScan(bytes: bytes, position: position)
        string.decoded = []
        try string.scan()
        position = string.position
        return string.decoded ?? []
    }
}
