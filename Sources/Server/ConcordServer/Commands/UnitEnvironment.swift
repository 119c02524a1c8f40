/// The variables that systemd takes from an `EnvironmentFile=`. Unlike `--config`, it skips a line that it does not
/// understand, and keeps a comment behind a value (systemd.exec(5)).
package struct UnitEnvironment {
    package struct Refusal: Error {
        package let reason: String
    }

    package private(set) var variables: [String: String] = [:]

    /// Refuses the same files as docker/check-environment, which the unit runs before each start.
    package init(_ bytes: [UInt8]) throws(Refusal) {
        guard !bytes.contains(0) else { throw Refusal(reason: "contains zero bytes, so it is probably UTF-16") }
        var rest = Array(String(decoding: bytes, as: UTF8.self).unicodeScalars)[...]
        while let first = rest.first(where: { !UnitEnvironment.spaces.contains($0) }) {
            let start = rest.prefix { $0 != "=" && !UnitEnvironment.lineEnds.contains($0) }
            guard first != "#", first != ";", rest.dropFirst(start.count).first == "=" else {
                rest = rest.drop { !UnitEnvironment.lineEnds.contains($0) }.dropFirst()
                continue
            }
            rest.removeFirst(start.count + 1)
            let words = start.split(whereSeparator: UnitEnvironment.spaces.contains).map(UnitEnvironment.text)
            let value = UnitEnvironment.takeValue(from: &rest)
            try UnitEnvironment.check(words, value)
            if words.count == 1 { variables[words[0]] = value }
        }
    }

    private static let lineEnds: [Unicode.Scalar] = ["\n", "\r"]
    private static let spaces: [Unicode.Scalar] = [" ", "\t"]

    private static func text(_ scalars: ArraySlice<Unicode.Scalar>) -> String {
        String(String.UnicodeScalarView(scalars))
    }

    private static func check(_ words: [String], _ value: String) throws(Refusal) {
        let name = words.joined().unicodeScalars
        if name.first == "\u{FEFF}" {
            // The mark hides a comment from systemd, which then skips the line for its invalid name.
            guard name.dropFirst().first == "#" else {
                throw Refusal(reason: "has a byte-order mark before a variable")
            }
        } else if words.count == 2, words[0].lowercased() == "export" {
            throw Refusal(reason: "has 'export' before a variable, which systemd skips")
        } else if name.contains("\u{FFFD}") || value.unicodeScalars.contains("\u{FFFD}") {
            throw Refusal(reason: "is not valid UTF-8")
        }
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
        return text(value[..<end])
    }
}
