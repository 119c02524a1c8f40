// The lines that `EnvironmentFile` accepts and systemd reads differently. Each function returns the cause and its remedy,
// or `nil` if both agree.

extension EnvironmentFile {
    /// - Parameter line: a valid assignment, with its continuations joined.
    static func misreading(of line: String) -> String? {
        if line.prefix(while: { $0 != "=" }).split(whereSeparator: \.isWhitespace).count > 1 {
            return "systemd skips a variable after 'export'; remove that word"
        }
        let value = value(in: line)
        guard let quote = value.first, quote == "\"" || quote == "'" else {
            return value.contains("\\") ? "systemd drops a backslash; put the value in single quotation marks" : nil
        }
        var rest = value.dropFirst()
        while let character = rest.popFirst(), character != quote {
            if quote == "\"", character == "\\" { rest = rest.dropFirst() }
        }
        return rest.isEmpty ? nil : "systemd adds the comment to the value; move it to a line of its own"
    }

    /// - Parameter lines: the lines of one assignment, as they are written.
    static func misreading(ofLines lines: ArraySlice<Substring>, _ hasCarriageReturn: Bool) -> String? {
        if lines.contains(where: hasOddPadding) { return oddPadding }
        guard lines.count > 1, let first = lines.first else { return nil }
        if hasCarriageReturn { return "systemd continues a line only before LF; save the file with Unix line ends" }
        let start = value(in: first).first
        let opensLate = start == "\\" && lines.contains { $0.contains("\"") || $0.contains("'") }
        // Only systemd keeps the indentation, which changes nothing between the words or the entries of a list.
        let areJointsPlain = zip(lines, lines.dropFirst()).allSatisfy { line, next in
            guard line.last == "\\", let before = line.dropLast().last, before != "\\" else { return false }
            return next.first?.isWhitespace != true || before.isWhitespace || before == ","
                || line == first && value(in: first) == "\\"
        }
        guard start == nil || start == "'" || opensLate || !areJointsPlain else { return nil }
        return "systemd continues this line differently; write the value on one line"
    }

    /// - Parameter line: an empty line or a comment.
    static func misreading(ofSkipped line: Substring, before next: Substring?) -> String? {
        if line.utf8.contains(0) { return "the file \(UTF8Text.fileRule)" }
        // After a byte-order mark, systemd takes a comment for an invalid assignment, which a quotation mark can extend.
        if hasOddPadding(line.prefix { $0 != "#" && $0 != ";" }),
            line.drop(while: { $0 != "=" }).contains(where: { "\"'\\\u{FFFD}".contains($0) })
        {
            return oddPadding
        }
        guard line.last == "\\", let next, !isSkipped(next.withoutPadding) else { return nil }
        return "systemd before version 254 continues a comment after a backslash; remove the backslash"
    }

    private static let oddPadding = "systemd does not skip a byte-order mark or an unusual space; remove it"

    private static func hasOddPadding(_ line: Substring) -> Bool {
        line.unicodeScalars.contains { $0 == "\u{FEFF}" || $0.properties.isWhitespace && $0 != " " && $0 != "\t" }
    }

    private static func value(in line: some StringProtocol) -> String {
        line.drop { $0 != "=" }.dropFirst().withoutPadding
    }
}
