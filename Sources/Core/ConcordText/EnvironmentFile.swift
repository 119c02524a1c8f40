/// A file of `NAME=VALUE` lines, as written for systemd, a shell or a container engine, and as editors save it.
package struct EnvironmentFile: Equatable, Sendable {
    package struct Assignment: Equatable, Sendable {
        /// The name in upper case, or as it is written if the file is for systemd.
        package let name: String
        package let value: String
        /// The number of the line on which the assignment begins, from 1.
        package let line: Int
    }

    package struct Failure: Error, Equatable, Sendable {
        package let line: Int
        /// The cause. It never quotes a value, which may be a secret.
        package let reason: String
    }

    /// A member's settings take a few kilobytes, so a larger file is the wrong one.
    package static let bytesMax = 1 << 20

    package private(set) var assignments: [Assignment] = []

    /// The last value of each name. An empty value counts as unset.
    package var variables: [String: String] {
        Dictionary(assignments.map { ($0.name, $0.value) }, uniquingKeysWith: { $1 }).filter { !$0.value.isEmpty }
    }

    /// Reads UTF-8 with any line ends. Variables in values are not expanded.
    /// - Parameter isForSystemd: refuses a line that `EnvironmentFile=` would skip or read differently (systemd.exec(5)).
    ///   systemd decodes nothing, so pass the bytes as they are stored.
    package init(_ bytes: [UInt8], isForSystemd: Bool = false) throws(Failure) {
        let lines = String(decoding: bytes, as: UTF8.self)
            .split(omittingEmptySubsequences: false) { ["\n", "\r", "\r\n"].contains($0) }
        let hasCarriageReturn = bytes.contains(0x0D)
        var rest = lines[...]
        while var line = rest.popFirst()?.withoutPadding {
            let number = rest.startIndex
            if Self.isSkipped(line) {
                if isForSystemd, let reason = Self.misreading(ofSkipped: lines[number - 1], before: rest.first) {
                    throw Failure(line: number, reason: reason)
                }
                continue
            }
            while line.hasSuffix("\\"), let next = rest.popFirst() {
                line.removeLast()
                line += next.withoutPadding
            }
            assignments.append(try Self.assignment(line, number: number, keepsCase: isForSystemd))
            guard isForSystemd else { continue }
            let written = lines[number - 1..<rest.startIndex]
            if let reason = Self.misreading(of: line) ?? Self.misreading(ofLines: written, hasCarriageReturn) {
                throw Failure(line: number, reason: reason)
            }
        }
    }

    /// Whether a line without its padding is empty or a comment.
    static func isSkipped(_ line: String) -> Bool { line.isEmpty || line.hasPrefix("#") || line.hasPrefix(";") }

    private static func assignment(_ line: String, number: Int, keepsCase: Bool) throws(Failure) -> Assignment {
        guard !line.unicodeScalars.contains(where: { $0 == "\u{FFFD}" || $0 == "\0" }) else {
            throw Failure(line: number, reason: "the file \(UTF8Text.fileRule)")
        }
        let sides = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        var words = sides[0].split(whereSeparator: \.isWhitespace)
        if words.count == 2, words[0].lowercased() == "export" { words.removeFirst() }
        guard sides.count == 2, words.count == 1, words[0].first?.isNumber == false,
            words[0].allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") })
        else { throw Failure(line: number, reason: "expected NAME=VALUE, or a comment that begins with #") }
        let name = keepsCase ? String(words[0]) : words[0].uppercased()
        return Assignment(name: name, value: try value(sides[1], number: number), line: number)
    }

    private static func value(_ written: Substring, number: Int) throws(Failure) -> String {
        let text = written.withoutPadding
        guard let quote = text.first else { return "" }
        guard !"“”„‘’".contains(quote) else {
            throw Failure(line: number, reason: "the value is in typographic quotation marks; use \" or none")
        }
        guard quote == "\"" || quote == "'" else {
            // A shell would drop such a comment, and systemd would keep it in the value.
            guard !zip(written, written.dropFirst()).contains(where: { $0.isWhitespace && "#;".contains($1) }) else {
                throw Failure(line: number, reason: "move the comment to a line of its own, or quote the value")
            }
            return text
        }
        var rest = text.dropFirst()
        var value = ""
        while let character = rest.popFirst() {
            if character == quote {
                let tail = rest.withoutPadding
                if tail.isEmpty || tail.hasPrefix("#") { return value }
                throw Failure(line: number, reason: "text follows the closing quotation mark")
            }
            let isEscape = quote == "\"" && character == "\\" && rest.first.map { "\"\\$`".contains($0) } == true
            value.append(isEscape ? rest.removeFirst() : character)
        }
        throw Failure(line: number, reason: "the quotation mark is not closed on this line")
    }
}
