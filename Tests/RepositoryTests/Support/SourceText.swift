import Foundation

/// A Swift file split into code and comments. String literals belong to neither, so their contents are never mistaken
/// for keywords.
struct SourceText {
    /// The path from the repository root, such as `Sources/Core/ConcordRaft/Log/Entry.swift`.
    let path: String
    let text: String
    let lines: [String]
    /// The lines with comments and literals blanked out.
    let code: [String]
    /// The lines with everything but comments blanked out.
    let comments: [String]

    init(path: String, text: String) {
        self.path = path
        self.text = text
        var lexer = SourceLexer(bytes: [UInt8](text.utf8))
        lexer.run()
        lines = SourceText.split([UInt8](text.utf8))
        code = SourceText.split(lexer.code)
        comments = SourceText.split(lexer.comments)
    }

    /// The name of the target: its directory in a folder of `Sources`, or in `Tests`. `Jepsen-style/Checker` is
    /// ConcordChecker.
    var target: String {
        let parts = path.split(separator: "/")
        guard parts.count > 2 else { return "" }
        if parts[0] == "Sources" { return String(parts[2]) }
        let isPrefixed = parts[0] == "Jepsen-style" && !parts[1].hasPrefix("concord")
        return isPrefixed ? "Concord\(parts[1])" : String(parts[1])
    }

    var isProduct: Bool { path.hasPrefix("Sources/") || path.hasPrefix("Jepsen-style/") }
    var isTest: Bool { path.hasPrefix("Tests/") }

    private static func split(_ bytes: [UInt8]) -> [String] {
        bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}

/// A minimal lexer that separates code from comments and string literals.
private struct SourceLexer {
    let bytes: [UInt8]
    var code: [UInt8]
    var comments: [UInt8]
    var position = 0
    private let slash = UInt8(ascii: "/")
    private let hash = UInt8(ascii: "#")
    private let quotationMark = UInt8(ascii: "\"")

    init(bytes: [UInt8]) {
        self.bytes = bytes
        let blank = bytes.map { $0 == UInt8(ascii: "\n") ? $0 : UInt8(ascii: " ") }
        code = blank
        comments = blank
    }

    mutating func run() {
        while position < bytes.count { step(inCode: true) }
    }

    /// Consumes one comment, one literal or one byte of code.
    private mutating func step(inCode: Bool) {
        let byte = bytes[position]
        if byte == slash, looksAt("//") {
            while position < bytes.count, bytes[position] != UInt8(ascii: "\n") { takeComment() }
        } else if byte == slash, looksAt("/*") {
            skipBlockComment()
        } else if byte == hash || byte == quotationMark, let hashes = literalAhead() {
            skipLiteral(hashes: hashes)
        } else {
            if inCode { code[position] = bytes[position] }
            position += 1
        }
    }

    private mutating func takeComment() {
        comments[position] = bytes[position]
        position += 1
    }

    private mutating func skipBlockComment() {
        var depth = 0
        repeat {
            if looksAt("/*") {
                depth += 1
                takeComment()
            } else if looksAt("*/") {
                depth -= 1
                takeComment()
            }
            takeComment()
        } while depth > 0 && position < bytes.count
    }

    /// Returns the number of `#` before the opening quote, or `nil` if no literal starts here.
    private func literalAhead() -> Int? {
        var at = position
        while at < bytes.count, bytes[at] == UInt8(ascii: "#") { at += 1 }
        guard at < bytes.count, bytes[at] == UInt8(ascii: "\"") else { return nil }
        return at - position
    }

    private mutating func skipLiteral(hashes: Int) {
        position += hashes
        let quote = looksAt("\"\"\"") ? "\"\"\"" : "\""
        let end = quote + String(repeating: "#", count: hashes)
        let escape = "\\" + String(repeating: "#", count: hashes)
        position += quote.utf8.count
        while position < bytes.count {
            if looksAt(end) {
                position += end.utf8.count
                return
            }
            if looksAt(escape + "(") {
                position += escape.utf8.count + 1
                skipInterpolation()
            } else if looksAt(escape) {
                position += escape.utf8.count + 1
            } else if quote.utf8.count == 1, bytes[position] == UInt8(ascii: "\n") {
                return
            } else {
                position += 1
            }
        }
    }

    private mutating func skipInterpolation() {
        var depth = 1
        while depth > 0, position < bytes.count {
            if bytes[position] == UInt8(ascii: "(") { depth += 1 }
            if bytes[position] == UInt8(ascii: ")") { depth -= 1 }
            step(inCode: false)
        }
    }

    private func looksAt(_ text: String) -> Bool {
        var at = position
        for byte in text.utf8 {
            guard at < bytes.count, bytes[at] == byte else { return false }
            at += 1
        }
        return true
    }
}

extension String {
    /// Returns whether the string contains `text` other than as part of a longer identifier. No boundary is required
    /// where `text` starts or ends with punctuation.
    func mentions(_ text: String) -> Bool {
        let (bytes, wantedBytes) = (utf8, text.utf8)
        let (line, wanted) = (bytes.span, wantedBytes.span)
        guard !wanted.isEmpty, line.count >= wanted.count else { return false }
        for start in 0...(line.count - wanted.count) where line[start] == wanted[0] {
            var matched = 1
            while matched < wanted.count, line[start + matched] == wanted[matched] { matched += 1 }
            guard matched == wanted.count else { continue }
            let end = start + matched
            let freeBefore = start == 0 || !wanted[0].isPartOfName || !line[start - 1].isPartOfName
            let freeAfter = end == line.count || !wanted[matched - 1].isPartOfName || !line[end].isPartOfName
            if freeBefore && freeAfter { return true }
        }
        return false
    }

    /// Searches the UTF-8 bytes, which is much faster than `contains`, because that compares characters.
    func containsBytes(of text: String) -> Bool { text.isEmpty || Data(utf8).range(of: Data(text.utf8)) != nil }

    /// The identifiers and punctuation characters in a line of code.
    var tokens: [String] {
        var tokens: [String] = []
        let bytes = Array(utf8)
        var start = 0
        while start < bytes.count {
            var end = start + 1
            if bytes[start].isPartOfName {
                while end < bytes.count, bytes[end].isPartOfName { end += 1 }
            }
            if bytes[start] != UInt8(ascii: " ") { tokens.append(String(decoding: bytes[start..<end], as: UTF8.self)) }
            start = end
        }
        return tokens
    }
}

extension UInt8 {
    private static let nameBytes = (0...UInt8.max).map { byte in
        let character = Character(Unicode.Scalar(byte))
        return !character.isASCII || character.isLetter || character.isNumber || character == "_"
    }

    var isPartOfName: Bool { Self.nameBytes[Int(self)] }
}
