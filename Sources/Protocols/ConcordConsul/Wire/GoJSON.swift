package import ConcordAPI
import ConcordBytes
import ConcordState

/// A JSON value. Strings are bytes, so that two spellings of one character stay different.
package enum GoJSON: Sendable {
    package typealias Members = [(name: String, value: GoJSON)]

    case null
    case bool(Bool)
    /// The text of the number, because flags need all 64 bits.
    case number(String)
    case string([UInt8])
    case array([GoJSON])
    case object(Members)
    /// An object whose names are data, so that a filter may ask for any.
    case map(Members)

    package init(_ bytes: some Sequence<UInt8>) { self = .string(Array(bytes)) }

    package init(_ text: String) { self.init(text.utf8) }

    package init(_ number: some BinaryInteger) { self = .number("\(number)") }

    init(strings: [[UInt8]]) { self = .array(strings.map(GoJSON.string)) }

    package var string: [UInt8]? { if case .string(let bytes) = self { bytes } else { nil } }

    package var elements: [GoJSON] { if case .array(let elements) = self { elements } else { [] } }

    package var members: Members {
        switch self {
        case .object(let members), .map(let members): members
        case .null, .bool, .number, .string, .array: []
        }
    }

    package func integer<Number: FixedWidthInteger>() -> Number? {
        if case .number(let text) = self { Number(text) } else { nil }
    }

    package var isNull: Bool { if case .null = self { true } else { false } }

    package subscript(name: String) -> GoJSON { members.last { $0.name == name }?.value ?? .null }

    package func adding(_ others: GoJSON) -> GoJSON { .object(members + others.members) }

    package var encoded: [UInt8] {
        var writer = ByteWriter()
        write(into: &writer)
        return writer.bytes
    }

    func write(into writer: inout ByteWriter) {
        switch self {
        case .null: writer.writeRaw("null")
        case .bool(let flag): writer.writeRaw(flag ? "true" : "false")
        case .number(let text): writer.bytes += text.utf8
        case .string(let bytes): writer.writeJSONStringLossy(bytes)
        case .array(let elements): writer.writeList(elements) { $1.write(into: &$0) }
        case .object(let members), .map(let members):
            writer.writeList(members, brackets: "{}") { writer, member in
                writer.writeJSONStringLossy(Array(member.name.utf8))
                writer.write(UInt8(ascii: ":"))
                member.value.write(into: &writer)
            }
        }
    }

    /// Like Go's decoder, this ignores what follows the first value.
    package init(parsing bytes: [UInt8]) throws(Problem) {
        var cursor = try JSONCursor(bytes)
        try self.init(&cursor, depthMax: ConsulCallLimits.jsonDepthMax)
    }

    /// Reads a document that this module or the native API has written.
    package init(stored bytes: [UInt8]) { self = (try? GoJSON(parsing: bytes)) ?? .null }

    /// Reads a document of the catalog as the example of a `Filter`.
    init(example write: (inout ByteWriter) -> Void) {
        var writer = ByteWriter()
        write(&writer)
        self = GoJSON(stored: writer.bytes).markingMaps
    }

    private var markingMaps: GoJSON {
        guard case .object(let members) = self else { return self }
        return .object(
            members.map { name, value in
                (
                    name,
                    name.hasSuffix("Meta") || name.hasSuffix("TaggedAddresses")
                        ? .map(value.members) : value.markingMaps
                )
            })
    }

    init(stored bytes: [UInt8], _ budget: inout StepBudget) throws(StepBudgetExceeded) {
        try budget.spend(parsing: bytes.count)
        self.init(stored: bytes)
    }

    init(_ cursor: inout JSONCursor, depthMax: Int) throws(Problem) {
        guard depthMax > 0 else { throw Problem(.invalidRequest, "the JSON is nested too deeply") }
        switch cursor.peek() {
        case UInt8(ascii: "{"):
            var members: Members = []
            try cursor.members { name, cursor throws(Problem) in
                members.append((name.text, try GoJSON(&cursor, depthMax: depthMax - 1)))
            }
            self = .object(members)
        case UInt8(ascii: "["):
            var elements: [GoJSON] = []
            try cursor.elements { cursor throws(Problem) in elements.append(try GoJSON(&cursor, depthMax: depthMax - 1))
            }
            self = .array(elements)
        case UInt8(ascii: "\""): self = .string(try cursor.string())
        case UInt8(ascii: "t"), UInt8(ascii: "f"): self = .bool(try cursor.bool())
        default: self = cursor.take("null") ? .null : .number(try cursor.numberOrString())
        }
    }
}

extension GoJSON: ExpressibleByDictionaryLiteral, ExpressibleByStringLiteral, ExpressibleByIntegerLiteral {
    package init(dictionaryLiteral members: (String, GoJSON)...) { self = .object(members) }
    package init(stringLiteral text: String) { self.init(text) }
    package init(integerLiteral number: Int) { self.init(number) }
}

extension ByteWriter {
    /// Returns whether a reply is still within its limit. A large one is not doubled, which would hold it twice.
    mutating func makeRoomInReply() -> Bool {
        guard count <= ConsulCallLimits.replyBytesMax else { return false }
        // The last element may exceed the limit.
        let capacity = ConsulCallLimits.replyBytesMax + (4 << 20)
        if count > ConsulCallLimits.growingReplyBytesMax, bytes.capacity < capacity { bytes.reserveCapacity(capacity) }
        return true
    }

    /// Writes elements one by one, so that a long list never exists as a `GoJSON`.
    mutating func writeList<Element>(
        _ elements: some Sequence<Element>, brackets: String = "[]", _ write: (inout ByteWriter, Element) -> Void
    ) {
        bytes += brackets.utf8.prefix(1)
        let start = count
        for element in elements {
            if count > start { self.write(UInt8(ascii: ",")) }
            write(&self, element)
        }
        bytes += brackets.utf8.suffix(1)
    }
}

extension Collection<UInt8> {
    var text: String { String(decoding: self, as: UTF8.self) }

    /// The bytes in quotation marks, for a message. A log would not recognize a secret that was cut here.
    var quoted: String {
        (count > 1024 ? GoJSON(TokenText.redacted(ArraySlice(self), cutAt: 1024)) : GoJSON(prefix(1024))).encoded.text
    }
}
