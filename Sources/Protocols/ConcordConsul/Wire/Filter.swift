import ConcordAPI
import ConcordBytes
import ConcordState
import ConcordText

/// The expression of `?filter`, which selects among the elements of a reply. It reads an element's JSON text, and parses
/// only the values that it tests.
struct Filter: Sendable {
    enum Test: Sendable {
        case equals([UInt8])
        case contains([UInt8])
        case isEmpty
    }

    indirect enum Expression: Sendable {
        case all([Expression])
        case any([Expression])
        case not(Expression)
        /// A negated test through a list holds if it fails for any element, so it is not the same as `not`.
        case match(selector: Int, Test, isNegated: Bool)
    }

    /// `nil` selects everything.
    private var expression: Expression?
    /// The names that lead to a value, for each selector that the expression has.
    private var selectors: [[[UInt8]]] = []

    /// The filter that selects everything.
    static let none = Filter()

    private init() {}

    /// - Parameter example: an element in which every list and map has one entry. It decides what may be selected.
    init(_ text: [UInt8]?, example: @autoclosure () -> GoJSON) throws(ConsulReply) {
        guard let text, !text.isEmpty else { return }
        var parser = FilterParser(rest: text[...], example: example())
        expression = try parser.disjunction(depth: 0)
        guard parser.isAtEnd else { throw parser.unexpected }
        selectors = parser.selectors.sorted { $0.value < $1.value }.map { $0.key.map { Array($0.utf8) } }
    }

    var isEmpty: Bool { expression == nil }

    func selects(_ write: (inout ByteWriter) -> Void, _ budget: inout StepBudget) throws -> Bool {
        guard !isEmpty else { return true }
        var writer = ByteWriter(capacity: 1024)
        write(&writer)
        try budget.spend(scanning: writer.count)
        return try selects(TrustedJSON(writer.bytes), &budget)
    }

    /// Writes the selected elements. It stops beyond the limit of a reply.
    /// - Parameter name: makes the list an object.
    /// - Parameter bytesMax: a lower limit, beyond which it throws the refusal.
    func write<Element>(
        _ elements: [Element], named name: ((Element) -> [UInt8])? = nil, bytesMax: Int = .max,
        into writer: inout ByteWriter, _ budget: inout StepBudget, as write: (Element, inout ByteWriter) -> Void
    ) throws {
        writer.write(UInt8(ascii: name == nil ? "[" : "{"))
        let start = writer.count
        for element in elements where writer.makeRoomInReply() {
            guard writer.count <= bytesMax else { throw ConsulReply.replyTooLarge }
            let before = writer.count
            if before > start { writer.write(UInt8(ascii: ",")) }
            if let name {
                writer.writeJSONStringLossy(name(element))
                writer.write(UInt8(ascii: ":"))
            }
            let value = writer.count
            write(element, &writer)
            try budget.spend(ConsulCallLimits.stepsPerRecord)
            try budget.spend(scanning: writer.count - before)
            if try !isEmpty && !selects(TrustedJSON(writer.bytes, from: value), &budget) {
                writer.bytes.removeLast(writer.count - before)
            }
            try budget.check(answerBytes: writer.count)
        }
        writer.write(UInt8(ascii: name == nil ? "]" : "}"))
    }

    /// Returns the reply that consists of such a list.
    func reply<Element>(
        _ elements: [Element], named name: ((Element) -> [UInt8])? = nil, status: Int = 200, bytesMax: Int = .max,
        _ budget: inout StepBudget, as writeElement: (Element, inout ByteWriter) -> Void
    ) throws -> ConsulReply {
        var writer = ByteWriter()
        try write(elements, named: name, bytesMax: bytesMax, into: &writer, &budget, as: writeElement)
        return ConsulReply(list: writer, status: status)
    }

    @inline(never) private func selects(_ element: TrustedJSON, _ budget: inout StepBudget) throws -> Bool {
        // Each selector's values are found once, when the first test needs them.
        var found = [[GoJSON]?](repeating: nil, count: selectors.count)
        try budget.spend(selectors.count)
        func holds(_ expression: Expression) throws -> Bool {
            try budget.spend(1)
            switch expression {
            case .all(let parts): return try parts.allSatisfy(holds)
            case .any(let parts): return try parts.contains(where: holds)
            case .not(let inner): return try !holds(inner)
            case .match(let selector, let test, let isNegated):
                let values = try found[selector] ?? Filter.values(at: selectors[selector][...], in: element, &budget)
                found[selector] = values
                return try values.contains { try (test.holds(for: $0, &budget) ?? false) != isNegated }
            }
        }
        return try expression.map(holds) ?? true
    }

    /// A selector leads through a list to each of its elements.
    private static func values(at names: ArraySlice<[UInt8]>, in value: TrustedJSON, _ budget: inout StepBudget) throws
        -> [GoJSON]
    {
        guard let name = names.first else {
            return [value.isNull ? .null : try GoJSON(stored: Array(value.text), &budget)]
        }
        try budget.spend(scanning: value.range.count)
        guard value.isArray else { return try values(at: names.dropFirst(), in: value[name], &budget) }
        return try value.elements.flatMap { try values(at: names, in: $0, &budget) }
    }
}

extension Filter.Test {
    /// Returns `nil` if the test does not apply to this type of value.
    func holds(for value: GoJSON, _ budget: inout StepBudget) throws -> Bool? {
        func isEqual(_ bytes: [UInt8]?, _ wanted: [UInt8]) throws -> Bool {
            try budget.spend(comparing: bytes?.count == wanted.count ? wanted.count : 0)
            return bytes == wanted
        }
        switch (self, value) {
        case (.equals(let wanted), .string(let bytes)): return try isEqual(bytes, wanted)
        case (.equals(let wanted), .number(let text)):
            try budget.spend(scanning: wanted.count)
            return Int64(wanted.text).map { $0 == Int64(text) }
        case (.equals(let wanted), .bool(let flag)): return ConsulTarget.flag(wanted).map { $0 == flag }
        case (.contains(let part), .string(let bytes)): return try budget.firstIndex(of: part, in: bytes[...]) != nil
        case (.contains(let wanted), .array(let elements)) where elements.first?.members.isEmpty ?? true:
            return try elements.contains { try isEqual($0.string, wanted) }
        case (.contains(let name), .map(let members)), (.contains(let name), .object(let members)):
            return try members.contains { try isEqual(Array($0.name.utf8), name) }
        case (.isEmpty, .array(let elements)): return elements.isEmpty
        case (.isEmpty, .map(let members)), (.isEmpty, .object(let members)): return members.isEmpty
        case (.isEmpty, .null): return true
        default: return nil
        }
    }

    func applies(at selector: ArraySlice<String>, in example: GoJSON) -> Bool {
        switch (selector.first, example) {
        case (nil, .null), (nil, .object): false
        case (nil, _): StepBudget.without { try holds(for: example, &$0) != nil }
        case (_?, .array(let elements)): elements.contains { applies(at: selector, in: $0) }
        case (_?, .map(let members)): members.contains { applies(at: selector.dropFirst(), in: $0.value) }
        case (let name?, _): applies(at: selector.dropFirst(), in: example[name])
        }
    }
}
