/// A JSON value, or a pattern for one. All numbers of the API are integers.
package enum JSON: Equatable, Sendable {
    case null
    case bool(Bool)
    case number(Int)
    case string(String)
    case array([JSON])
    case object([String: JSON])

    /// Matches every value.
    case any
    case within(ClosedRange<Int>)
    /// Matches an object that has at least these members.
    case including([String: JSON])
    /// Matches a member that may also be missing.
    indirect case optional(JSON)

    package func matches(_ actual: JSON) -> Bool {
        func has(_ members: [String: JSON]) -> Bool {
            members.allSatisfy { name, pattern in
                if let value = actual[name] { return pattern.matches(value) }
                return if case .optional = pattern { true } else { false }
            }
        }
        return switch (self, actual) {
        case (.any, _): true
        case (.optional(let pattern), _): pattern.matches(actual)
        case (.within(let range), .number(let number)): range.contains(number)
        case (.array(let patterns), .array(let values)): patterns.elementsEqual(values) { $0.matches($1) }
        case (.including(let members), .object): has(members)
        case (.object(let members), .object(let all)): has(members) && all.keys.allSatisfy { members[$0] != nil }
        default: self == actual
        }
    }

    var members: [String: JSON] {
        switch self {
        case .object(let members), .including(let members): members
        default: [:]
        }
    }

    package var elements: [JSON] { if case .array(let elements) = self { elements } else { [] } }
    package var number: Int? { if case .number(let number) = self { number } else { nil } }
    package var string: String? { if case .string(let string) = self { string } else { nil } }
    var isTrue: Bool { self == .bool(true) }

    package subscript(name: String) -> JSON? { members[name] }

    /// Adds the members of another object, which replace those of the same name.
    package static func + (one: JSON, other: JSON) -> JSON {
        let members = one.members.merging(other.members) { $1 }
        return if case .including = one { .including(members) } else { .object(members) }
    }

    func without(_ names: String...) -> JSON { .object(members.filter { !names.contains($0.key) }) }
}

// MARK: - Literals

/// What may stand in the literal of an object.
package protocol JSONMember: Sendable {
    var json: JSON { get }
}

extension JSON: JSONMember, ExpressibleByDictionaryLiteral {
    package var json: JSON { self }

    /// Leaves out the members that are `nil`.
    package init(dictionaryLiteral members: (String, (any JSONMember)?)...) {
        self = .object(members.reduce(into: [:]) { $0[$1.0] = $1.1?.json })
    }
}

extension Int: JSONMember { package var json: JSON { .number(self) } }
extension Bool: JSONMember { package var json: JSON { .bool(self) } }
extension String: JSONMember { package var json: JSON { .string(self) } }
extension Array: JSONMember where Element: JSONMember { package var json: JSON { .array(map(\.json)) } }

extension Optional where Wrapped: JSONMember {
    var orNull: JSON { self?.json ?? .null }
}

extension Bool {
    /// For a member that is either `true` or missing.
    var ifTrue: Bool? { self ? true : nil }
}

// MARK: - Text

extension JSON: CustomStringConvertible {
    package var description: String { text(isReversed: false) }

    /// - Parameter isReversed: writes the members of objects in descending order, and with spaces.
    func text(isReversed: Bool) -> String {
        switch self {
        case .null: return "null"
        case .bool(let value): return "\(value)"
        case .number(let value): return "\(value)"
        case .string(let value):
            let escapes: [Unicode.Scalar: String] = ["\"": "\\\"", "\\": "\\\\", "\n": "\\n", "\0": "\\u0000"]
            guard value.unicodeScalars.contains(where: { $0.value < 0x23 || $0 == "\\" }) else { return "\"\(value)\"" }
            return "\"" + value.unicodeScalars.map { escapes[$0] ?? String($0) }.joined() + "\""
        case .array(let elements):
            return "[" + elements.map { $0.text(isReversed: isReversed) }.joined(separator: ",") + "]"
        case .object(let members), .including(let members):
            let texts = members.sorted { ($0.key < $1.key) != isReversed }.map {
                "\"\($0.key)\":\($0.value.text(isReversed: isReversed))"
            }
            return "{" + texts.joined(separator: isReversed ? " ,\n " : ",") + "}"
        case .any: return "*"
        case .within(let range): return "\(range)"
        case .optional(let pattern): return "\(pattern)?"
        }
    }

    /// Returns `nil` unless the bytes are one value, followed by at most a newline.
    package init?(parsing bytes: ArraySlice<UInt8>) {
        var rest = bytes
        guard let value = rest.takeValue(), rest.isEmpty || rest.elementsEqual([0x0A]) else { return nil }
        self = value
    }
}

extension ArraySlice<UInt8> {
    private mutating func take(_ word: String) -> Bool {
        guard starts(with: word.utf8) else { return false }
        removeFirst(word.utf8.count)
        return true
    }

    fileprivate mutating func takeValue() -> JSON? {
        switch first {
        case UInt8(ascii: "\""): return takeString().map(JSON.string)
        case UInt8(ascii: "["):
            var elements: [JSON] = []
            removeFirst()
            while !take("]") {
                guard elements.isEmpty || take(","), let element = takeValue() else { return nil }
                elements.append(element)
            }
            return .array(elements)
        case UInt8(ascii: "{"):
            var members: [String: JSON] = [:]
            removeFirst()
            while !take("}") {
                guard members.isEmpty || take(","), let name = takeString(), take(":"), let value = takeValue(),
                    members.updateValue(value, forKey: name) == nil
                else { return nil }
            }
            return .object(members)
        default:
            let digits = prefix { $0 == UInt8(ascii: "-") || (0x30...0x39).contains($0) }
            removeFirst(digits.count)
            // No prediction names a fraction, so it becomes a value that only `any` matches.
            if let whole = Int(digits.text), take(".") {
                self = drop { (0x30...0x39).contains($0) }
                return .within(whole...whole + 1)
            }
            if !digits.isEmpty { return Int(digits.text).map(JSON.number) }
            return take("null") ? .null : take("true") ? .bool(true) : take("false") ? .bool(false) : nil
        }
    }

    private mutating func takeString() -> String? {
        guard popFirst() == UInt8(ascii: "\"") else { return nil }
        var bytes: [UInt8] = []
        while let byte = popFirst(), byte >= 0x20 {
            if byte == UInt8(ascii: "\"") { return String(validating: bytes, as: UTF8.self) }
            if byte != UInt8(ascii: "\\") {
                bytes.append(byte)
            } else if take("u") {
                guard let scalar = UInt32(prefix(4).text, radix: 16).flatMap(Unicode.Scalar.init) else { return nil }
                bytes += String(scalar).utf8
                self = dropFirst(4)
            } else {
                guard let escape = zip(#""\/bfnrt"#.utf8, "\"\\/\u{8}\u{C}\n\r\t".utf8).first(where: { $0.0 == first })
                else { return nil }
                bytes.append(escape.1)
                removeFirst()
            }
        }
        return nil
    }
}
