/// Reads a file as `EnvironmentFile=` of systemd 252 does (systemd.exec(5)).
enum SystemdModel {
    private static let lineEnds: [Unicode.Scalar] = ["\n", "\r"]
    private static let spaces: [Unicode.Scalar] = [" ", "\t"]

    static func variables(in text: String) -> [String: String] {
        var variables: [String: String] = [:]
        var rest = Array(text.unicodeScalars)[...]
        while let first = rest.first {
            if first == "#" || first == ";" {
                while let next = rest.popFirst(), !lineEnds.contains(next) { if next == "\\" { _ = rest.popFirst() } }
            } else if spaces.contains(first) || lineEnds.contains(first) {
                rest.removeFirst()
            } else {
                let start = rest.prefix { $0 != "=" && !lineEnds.contains($0) }
                rest.removeFirst(start.count)
                guard rest.popFirst() == "=" else { continue }
                let words = start.split(whereSeparator: spaces.contains)
                let value = takeValue(from: &rest)
                guard words.count == 1, words[0].allSatisfy({ $0.isASCII && $0.properties.isAlphabetic }) else {
                    continue
                }
                variables[String(String.UnicodeScalarView(words[0]))] = value
            }
        }
        return variables
    }

    /// A value is any number of quoted parts, and then the rest of the line.
    private static func takeValue(from rest: inout ArraySlice<Unicode.Scalar>) -> String {
        var value: [Unicode.Scalar] = []
        rest = rest.drop(while: spaces.contains)
        while let quote = rest.first, quote == "\"" || quote == "'" {
            rest.removeFirst()
            while let next = rest.popFirst(), next != quote {
                guard quote == "\"", next == "\\", let escaped = rest.popFirst() else {
                    value.append(next)
                    continue
                }
                if escaped != "\n" { value += "\"\\`$".unicodeScalars.contains(escaped) ? [escaped] : [next, escaped] }
            }
            rest = rest.drop(while: spaces.contains)
        }
        var end = value.count
        while let next = rest.popFirst(), !lineEnds.contains(next) {
            guard let scalar = next == "\\" ? rest.popFirst() : next, !lineEnds.contains(scalar) else { continue }
            value.append(scalar)
            if !spaces.contains(next) { end = value.count }
        }
        return String(String.UnicodeScalarView(value[..<end]))
    }
}
