/// A value in a JSON or EDN history. EDN keywords (without the colon) and symbols become strings, and sets and
/// sequences become lists, so a history means the same in both formats.
///
/// Strings are compared bytewise, because the system under test may distinguish canonically equivalent Unicode strings.
package enum HistoryValue: Sendable {
    case null
    case bool(Bool)
    case int(Int64)
    case real(Double)
    case text(String)
    case list([HistoryValue])
    case map([HistoryValue: HistoryValue])
}

// Both functions are recursive. Inlining them into every dictionary operation multiplies the compile time.
extension HistoryValue: Hashable {
    @inline(never)
    package static func == (one: HistoryValue, other: HistoryValue) -> Bool {
        switch (one, other) {
        case (.null, .null): true
        case (.bool(let one), .bool(let other)): one == other
        case (.int(let one), .int(let other)): one == other
        case (.real(let one), .real(let other)): one == other
        case (.text(let one), .text(let other)): one.hasSameBytes(as: other)
        case (.list(let one), .list(let other)): one == other
        case (.map(let one), .map(let other)): one == other
        case (.null, _), (.bool, _), (.int, _), (.real, _), (.text, _), (.list, _), (.map, _): false
        }
    }

    @inline(never)
    package func hash(into hasher: inout Hasher) {
        switch self {
        case .null: hasher.combine(0)
        case .bool(let bool):
            hasher.combine(1)
            hasher.combine(bool)
        case .int(let number):
            hasher.combine(2)
            hasher.combine(number)
        case .real(let number):
            hasher.combine(3)
            hasher.combine(number)
        case .text(let text):
            hasher.combine(4)
            // Bytewise equal strings are also equal as `String`s, so this hash is consistent with `==`.
            hasher.combine(text)
        case .list(let values):
            hasher.combine(5)
            hasher.combine(values)
        case .map(let fields):
            hasher.combine(6)
            hasher.combine(fields)
        }
    }
}

extension String {
    func hasSameBytes(as other: String) -> Bool {
        // `==` rejects most mismatches first, and is fast when both strings are ASCII.
        self == other && utf8.elementsEqual(other.utf8)
    }

    func precedesByBytes(_ other: String) -> Bool { utf8.lexicographicallyPrecedes(other.utf8) }
}

extension HistoryValue {
    package var int: Int64? {
        if case .int(let number) = self { number } else { nil }
    }

    package var text: String? {
        if case .text(let text) = self { text } else { nil }
    }

    package var list: [HistoryValue]? {
        if case .list(let values) = self { values } else { nil }
    }

    /// Returns the field `name` if this value is a map.
    package subscript(name: String) -> HistoryValue? {
        if case .map(let fields) = self { fields[.text(name)] } else { nil }
    }
}
