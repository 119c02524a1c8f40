import ConcordAPI
import ConcordBytes
import ConcordState

/// Reads the expression of a `Filter`.
struct FilterParser {
    var rest: ArraySlice<UInt8>
    let example: GoJSON
    /// The number of each selector that was read.
    var selectors: [[String]: Int] = [:]

    var isAtEnd: Bool { rest.allSatisfy { $0 <= 0x20 } }

    var unexpected: ConsulReply {
        failure(isAtEnd ? "the filter ends too early" : "unexpected \(rest.prefix(20).quoted)")
    }

    private func failure(_ text: String) -> ConsulReply {
        ConsulReply(500, "Failed to create boolean expression evaluator: " + text)
    }

    mutating func disjunction(depth: Int) throws(ConsulReply) -> Filter.Expression {
        var alternatives: [Filter.Expression] = []
        repeat {
            var parts: [Filter.Expression] = []
            repeat { parts.append(try negation(depth: depth)) } while take(word: "and")
            alternatives.append(.all(parts))
        } while take(word: "or")
        return .any(alternatives)
    }

    private mutating func negation(depth: Int) throws(ConsulReply) -> Filter.Expression {
        guard depth < ConsulCallLimits.filterDepthMax else { throw failure("the filter is nested too deeply") }
        if take(word: "not") { return .not(try negation(depth: depth + 1)) }
        guard take("(") else { return try match() }
        let inner = try disjunction(depth: depth + 1)
        guard take(")") else { throw unexpected }
        return inner
    }

    private mutating func match() throws(ConsulReply) -> Filter.Expression {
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
        // Only the services of a mesh have a kind, and Go leaves out an empty one.
        if selector.last == "Kind", !selector.dropLast().reduce(example, { $0[$1] })["EnableTagOverride"].isNull,
            let holds = StepBudget.without({ try test.holds(for: "", &$0) })
        {
            return holds != isNegated ? .all([]) : .any([])
        }
        guard !selector.isEmpty, test.applies(at: selector[...], in: example) else {
            throw failure("Selector \(selector.joined(separator: ".").utf8.quoted) is not valid, or not for this test")
        }
        let number = selectors[selector] ?? selectors.count
        selectors[selector] = number
        return .match(selector: number, test, isNegated: isNegated)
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
        var names = [take(while: FilterParser.isWordByte).text]
        while rest.first == UInt8(ascii: ".") || rest.first == UInt8(ascii: "[") {
            if rest.popFirst() == UInt8(ascii: ".") {
                names.append(take(while: FilterParser.isWordByte).text)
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
        return rest.prefix(while: FilterParser.isWordByte).equals(word) && take(word)
    }
}
