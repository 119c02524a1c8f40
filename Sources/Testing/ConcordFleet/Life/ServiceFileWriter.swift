import ConcordBytes
import ConcordReference

/// Writes a value in one of the many spellings that JSON and version 1 of HCL have for it.
struct ServiceFileWriter {
    var random: SeededRandom

    mutating func text(of value: JSON, asHCL: Bool) -> String {
        var text = value.description.replacing(",\"", with: ",\n \"")
        if asHCL, case .object(let members) = value { text = body(members) }
        if random.chance(percent: 15) { text = text.replacing("\n", with: "\r\n") }
        return draw(["", "", "\n", "\r\n"]) + text
    }

    private mutating func draw<Element>(_ elements: [Element]) -> Element {
        elements[Int(random.below(UInt64(elements.count)))]
    }

    private mutating func body(_ members: [String: JSON]) -> String {
        var text = ""
        for (name, whole) in members.sorted(by: { $0.key < $1.key }) {
            // Blocks of one name are a list, and those of Consul's maps are joined.
            var parts = [whole]
            if case .object? = whole.elements.first, random.chance(percent: 60) { parts = whole.elements }
            if name == "meta", case .object(let entries) = whole, random.chance(percent: 50) {
                parts = entries.sorted { $0.key < $1.key }.map { .object([$0: $1]) }
            }
            for part in parts {
                let isBlock = if case .object = part { random.chance(percent: 70) } else { false }
                text += draw(["", "", "", "# a \" {\n", "// port = 1\n", "/* } *\n*/ ", "\t"])
                text += draw([name, name, "\"\(name)\""]) + (isBlock ? " " : draw([" = ", "="]))
                text += value(part) + draw(["\n", "\n", ",\n", " # ]\n"])
            }
        }
        return text
    }

    private mutating func value(_ value: JSON) -> String {
        switch value {
        case .object(let members): return "{\n" + body(members) + "}"
        case .array(let elements):
            return "[" + elements.map { self.value($0) }.joined(separator: ", ") + draw(["]", ",\n]"])
        case .number(let number):
            return draw(["\(number)", "0x" + String(number, radix: 16), "0" + String(number, radix: 8)])
        case .string(let text): return string(text)
        default: return value.description
        }
    }

    private mutating func string(_ text: String) -> String {
        if text.hasPrefix("${") { return "\"\(text)\"" }
        if text.hasSuffix("\n"), random.chance(percent: 70) {
            let indentation = draw(["", "   "])
            let lines = (text + "END").split(separator: "\n").map { indentation + $0 + "\n" }
            return (indentation.isEmpty ? "<<END\n" : "<<-END\n") + lines.joined()
        }
        let escapes: [Unicode.Scalar: [String]] = [
            "\"": ["\\\""], "\\": ["\\\\"], "\n": ["\\n", "\\012"], "é": ["é", "\\u00e9", "\\xc3\\xa9"],
            "✓": ["✓", "\\U00002713"],
        ]
        return "\"" + text.unicodeScalars.map { draw(escapes[$0] ?? [String($0)]) }.joined() + "\""
    }
}
