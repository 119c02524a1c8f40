import ConcordAPI
import ConcordBytes
import ConcordState

/// The expression of `?filter`, which selects among the elements of a reply.
indirect enum Filter: Sendable {
    enum Test: Sendable {
        case equals([UInt8])
        case contains([UInt8])
        case isEmpty
    }

    case all([Filter])
    case any([Filter])
    case not(Filter)
    /// A negated test through a list holds if it fails for any element, so it is not the same as `not`.
    case match(selector: [String], Test, isNegated: Bool)

    /// - Parameter example: an element in which every list and map has one entry. It decides what may be selected.
    init(_ text: [UInt8]?, example: @autoclosure () -> GoJSON) throws(ConsulReply) {
        self = .all([])
        guard let text, !text.isEmpty else { return }
        var parser = Parser(rest: text[...], example: example())
        self = try parser.disjunction(depth: 0)
        guard parser.isAtEnd else { throw parser.unexpected }
    }

    var isEmpty: Bool { if case .all(let parts) = self { parts.isEmpty } else { false } }

    /// The filter that selects everything.
    static let none = Filter.all([])

    func selects(_ element: GoJSON, _ budget: inout StepBudget) throws -> Bool {
        try isEmpty || holds(for: element.unpacked(&budget), &budget)
    }

    /// Writes the selected elements one by one, so that a long list never exists as a `GoJSON`. It stops beyond the limit
    /// of a reply.
    /// - Parameter name: makes the list an object.
    /// - Parameter bytesMax: a lower limit, beyond which it throws the refusal.
    func write<Element>(
        _ elements: [Element], as json: (Element) throws -> GoJSON?, named name: ((Element) -> [UInt8])? = nil,
        bytesMax: Int = .max, into writer: inout ByteWriter, _ budget: inout StepBudget
    ) throws {
        writer.write(UInt8(ascii: name == nil ? "[" : "{"))
        let start = writer.count
        for element in elements where writer.makeRoomInReply() {
            guard writer.count <= bytesMax else { throw ConsulReply.replyTooLarge }
            try budget.spend(ConsulCallLimits.stepsPerRecord)
            guard let shown = try json(element), try selects(shown, &budget) else { continue }
            let before = writer.count
            if before > start { writer.write(UInt8(ascii: ",")) }
            if let name {
                writer.writeJSONStringLossy(name(element))
                writer.write(UInt8(ascii: ":"))
            }
            shown.write(into: &writer)
            try budget.spend(scanning: writer.count - before)
        }
        writer.write(UInt8(ascii: name == nil ? "]" : "}"))
    }

    /// Returns the reply that consists of such a list.
    func reply<Element>(
        _ elements: [Element], as json: (Element) throws -> GoJSON?, named name: ((Element) -> [UInt8])? = nil,
        status: Int = 200, bytesMax: Int = .max, _ budget: inout StepBudget
    ) throws -> ConsulReply {
        var writer = ByteWriter()
        try write(elements, as: json, named: name, bytesMax: bytesMax, into: &writer, &budget)
        return ConsulReply(list: writer, status: status)
    }

    private func holds(for element: GoJSON, _ budget: inout StepBudget) throws -> Bool {
        try budget.spend(1)
        return switch self {
        case .all(let parts): try parts.allSatisfy { try $0.holds(for: element, &budget) }
        case .any(let parts): try parts.contains { try $0.holds(for: element, &budget) }
        case .not(let inner): try !inner.holds(for: element, &budget)
        case .match(let selector, let test, let isNegated):
            try test.holds(at: selector[...], in: element, isNegated: isNegated, &budget)
        }
    }
}

extension Filter.Test {
    fileprivate func holds(
        at selector: ArraySlice<String>, in value: GoJSON, isNegated: Bool, _ budget: inout StepBudget
    )
        throws -> Bool
    {
        guard let name = selector.first else { return try (holds(for: value, &budget) ?? false) != isNegated }
        // Only the services of a mesh have a kind, and Go leaves out an empty one.
        if selector == ["Kind"], case .object = value { return try (holds(for: "", &budget) ?? false) != isNegated }
        guard case .array(let elements) = value else {
            return try holds(at: selector.dropFirst(), in: value.member(name, &budget), isNegated: isNegated, &budget)
        }
        return try elements.contains { try holds(at: selector, in: $0, isNegated: isNegated, &budget) }
    }

    /// Returns `nil` if the test does not apply to this type of value.
    private func holds(for value: GoJSON, _ budget: inout StepBudget) throws -> Bool? {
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
        case (.contains(let name), .map(let members)):
            return try members.contains { try isEqual(Array($0.name.utf8), name) }
        case (.isEmpty, .array(let elements)): return elements.isEmpty
        case (.isEmpty, .map(let members)): return members.isEmpty
        case (.isEmpty, .null): return true
        default: return nil
        }
    }

    private func applies(to example: GoJSON) -> Bool {
        StepBudget.without { try holds(for: example, &$0) != nil }
    }

    fileprivate func applies(at selector: ArraySlice<String>, in example: GoJSON) -> Bool {
        guard let name = selector.first else { return !example.isNull && applies(to: example) }
        if selector == ["Kind"], !example["EnableTagOverride"].isNull { return applies(to: "") }
        return switch example {
        case .array(let elements): elements.contains { applies(at: selector, in: $0) }
        case .map(let members): members.contains { applies(at: selector.dropFirst(), in: $0.value) }
        default: applies(at: selector.dropFirst(), in: example[name])
        }
    }
}

private struct Parser {
    var rest: ArraySlice<UInt8>
    let example: GoJSON

    var isAtEnd: Bool { rest.allSatisfy { $0 <= 0x20 } }

    var unexpected: ConsulReply {
        failure(isAtEnd ? "the filter ends too early" : "unexpected \(rest.prefix(20).quoted)")
    }

    private func failure(_ text: String) -> ConsulReply {
        ConsulReply(500, "Failed to create boolean expression evaluator: " + text)
    }

    mutating func disjunction(depth: Int) throws(ConsulReply) -> Filter {
        var alternatives: [Filter] = []
        repeat {
            var parts: [Filter] = []
            repeat { parts.append(try negation(depth: depth)) } while take(word: "and")
            alternatives.append(.all(parts))
        } while take(word: "or")
        return .any(alternatives)
    }

    private mutating func negation(depth: Int) throws(ConsulReply) -> Filter {
        guard depth < ConsulCallLimits.filterDepthMax else { throw failure("the filter is nested too deeply") }
        if take(word: "not") { return .not(try negation(depth: depth + 1)) }
        guard take("(") else { return try match() }
        let inner = try disjunction(depth: depth + 1)
        guard take(")") else { throw unexpected }
        return inner
    }

    private mutating func match() throws(ConsulReply) -> Filter {
        let first = try operand()
        var selector = first.selector
        let test: Filter.Test
        var isNegated = take("!=")
        if isNegated || take("==") {
            test = .equals(try operand().value)
        } else if take(word: "is") {
            isNegated = take(word: "not")
            guard take(word: "empty") else { throw unexpected }
            test = .isEmpty
        } else {
            isNegated = take(word: "not")
            if take(word: "matches") { throw ConsulReply.unsupported("the operator 'matches' in a filter") }
            let isReversed = take(word: "in")
            guard isReversed || take(word: "contains") else { throw unexpected }
            let second = try operand()
            if isReversed { selector = second.selector }
            test = .contains(isReversed ? first.value : second.value)
        }
        guard !selector.isEmpty, test.applies(at: selector[...], in: example) else {
            throw failure("Selector \(selector.joined(separator: ".").utf8.quoted) is not valid, or not for this test")
        }
        return .match(selector: selector, test, isNegated: isNegated)
    }

    /// A bare word can be a selector or a value. A number or a string is no selector.
    private mutating func operand() throws(ConsulReply) -> (selector: [String], value: [UInt8]) {
        rest = rest.drop { $0 <= 0x20 }
        if let literal = try string() { return ([], literal) }
        guard let first = rest.first, (0x61...0x7A).contains(first | 0x20) else {
            let number = take { $0.isASCIIDigit || "-.".utf8.contains($0) }
            guard Double(number.text) != nil else { throw unexpected }
            return ([], Array(number))
        }
        var names = [take(while: Parser.isWordByte).text]
        while rest.first == UInt8(ascii: ".") || rest.first == UInt8(ascii: "[") {
            if rest.popFirst() == UInt8(ascii: ".") {
                names.append(take(while: Parser.isWordByte).text)
                guard names.last != "" else { throw unexpected }
            } else {
                guard let name = try string(), take("]") else { throw unexpected }
                names.append(name.text)
            }
        }
        return (names, Array(names.joined(separator: ".").utf8))
    }

    private mutating func string() throws(ConsulReply) -> [UInt8]? {
        guard let quote = rest.first, "\"`".utf8.contains(quote) else { return nil }
        rest.removeFirst()
        let content = Array(take { $0 != quote })
        let value = quote == UInt8(ascii: "`") ? content : GoJSON(stored: [quote] + content + [quote]).string
        guard rest.popFirst() == quote, let value else { throw unexpected }
        return value
    }

    private static func isWordByte(_ byte: UInt8) -> Bool {
        byte.isASCIIDigit || (0x61...0x7A).contains(byte | 0x20) || byte == UInt8(ascii: "_")
    }

    private mutating func take(while belongs: (UInt8) -> Bool) -> ArraySlice<UInt8> {
        let taken = rest.prefix(while: belongs)
        rest = rest.dropFirst(taken.count)
        return taken
    }

    private mutating func take(_ token: StaticString) -> Bool {
        rest = rest.drop { $0 <= 0x20 }
        guard rest.starts(with: token) else { return false }
        rest = rest.dropFirst(token.utf8CodeUnitCount)
        return true
    }

    private mutating func take(word: StaticString) -> Bool {
        rest = rest.drop { $0 <= 0x20 }
        return rest.prefix(while: Parser.isWordByte).equals(word) && take(word)
    }
}
