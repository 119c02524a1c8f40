/// Reads a node document in exactly the form that members write, at a fraction of the cost of `JSONDecoder`.
/// Anything else, such as white space, a new member, base64 or a `\u` escape, is left to `JSONDecoder`.
package struct NodeReader {
    package typealias Document = (node: NodeDocument, deletedCount: UInt64?)

    private let bytes: [UInt8]
    private var position = 0

    /// - Returns: `nil` if the bytes have any other form, valid or not.
    package static func read(_ bytes: [UInt8]) -> Document? {
        var reader = NodeReader(bytes: bytes)
        return reader.document()
    }

    private mutating func document() -> Document? {
        guard take(#"{"path":"#), let path = string(), let value = value(),
            take(#","kind":"#), let kind = string()
        else { return nil }
        var ttl: UInt64?
        if !take(#","revision":"#) {
            guard take(#","ttl_ms":"#), let milliseconds = number(), take(#","revision":"#) else { return nil }
            ttl = milliseconds
        }
        guard let revision = number(),
            take(#","create_revision":"#), let createRevision = number(),
            take(#","version":"#), let version = number(),
            take(#","lease":"#)
        else { return nil }
        var lease: String?
        if !take("null") {
            guard let id = string() else { return nil }
            lease = id
        }
        guard take(#","child_revision":"#), let childRevision = number(),
            take(#","children_count":"#), let childrenCount = number()
        else { return nil }
        var deletedCount: UInt64?
        if take(#","deleted_count":"#) {
            guard let count = number() else { return nil }
            deletedCount = count
        }
        guard take("}\n") || take("}"), position == bytes.count else { return nil }
        let node = NodeDocument(
            path: path, value: value, kind: kind, revision: revision, createRevision: createRevision, version: version,
            lease: lease, childRevision: childRevision, childrenCount: childrenCount, ttlMilliseconds: ttl)
        return (node, deletedCount)
    }

    private mutating func value() -> NodeDocument.Value? {
        guard take(#","value":"#) else { return .omitted }
        return take("null") ? NodeDocument.Value.none : text().map { .bytes($0) }
    }

    private mutating func take(_ token: String) -> Bool {
        var end = position
        for byte in token.utf8 {
            guard end < bytes.count, bytes[end] == byte else { return false }
            end += 1
        }
        position = end
        return true
    }

    /// Reads up to 19 digits, which cannot overflow. Any further digit fails to match the next token.
    private mutating func number() -> UInt64? {
        if take("0") { return 0 }
        let start = position
        var number: UInt64 = 0
        while position < min(bytes.count, start + 19), bytes[position] &- UInt8(ascii: "0") < 10 {
            number = number * 10 + UInt64(bytes[position] - UInt8(ascii: "0"))
            position += 1
        }
        return position > start ? number : nil
    }

    private mutating func string() -> String? {
        text().map { String(decoding: $0, as: UTF8.self) }
    }

    /// Reads a string as valid UTF-8.
    private mutating func text() -> [UInt8]? {
        guard take("\"") else { return nil }
        var text: [UInt8] = []
        while let end = bytes[position...].firstIndex(where: { !NodeReader.isLiteral($0) }) {
            text += bytes[position..<end]
            position = end
            if take("\"") { return UTF8Text.isValid(text) ? text : nil }
            guard take("\\"), position < bytes.count, let byte = NodeReader.unescaped(bytes[position]) else { break }
            text.append(byte)
            position += 1
        }
        return nil
    }

    private static func isLiteral(_ byte: UInt8) -> Bool {
        byte >= 0x20 && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "\\")
    }

    private static func unescaped(_ byte: UInt8) -> UInt8? {
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"): byte
        case UInt8(ascii: "n"): 0x0A
        case UInt8(ascii: "r"): 0x0D
        case UInt8(ascii: "t"): 0x09
        default: nil
        }
    }
}
