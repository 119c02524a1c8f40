import Testing

/// Limits the length of files, functions and each program's main.swift.
///
/// A `switch` without `default` grows with its enum, and splitting it would lose the compiler's check that every case
/// is handled. Only its longest case therefore counts towards the length of a function.
@Suite struct SizeTests {
    static let fileLinesMax = 400
    static let functionLinesMax = 70
    static let mainLinesMax = 100

    @Test func `files and functions stay within their line limits`() {
        expectNone(Repository.swift.flatMap(SizeTests.findings))
    }

    @Test func `a file one line too long is flagged`() {
        func file(_ path: String, lines: Int) -> SourceText {
            SourceText(path: path, text: String(repeating: "let a = 1\n", count: lines))
        }
        #expect(SizeTests.findings(file("Sources/A/a.swift", lines: 400)).isEmpty)
        #expect(SizeTests.findings(file("Sources/A/a.swift", lines: 401)).count == 1)
        #expect(SizeTests.findings(file("Tests/A/a.swift", lines: 401)).count == 1)
        #expect(SizeTests.findings(file("Sources/Tool/concord/main.swift", lines: 100)).isEmpty)
        #expect(SizeTests.findings(file("Sources/Tool/concord/main.swift", lines: 101)).count == 1)
    }

    @Test func `a function one line too long is flagged`() {
        func function(lines: Int) -> SourceText {
            let body = String(repeating: "    print(\"}\") // }\n", count: lines - 2)
            return SourceText(path: "Sources/A/a.swift", text: "struct A {\nfunc long() {\n\(body)}\n}\n")
        }
        #expect(SizeTests.findings(function(lines: 70)).isEmpty)
        #expect(SizeTests.findings(function(lines: 71)) == [Finding("Sources/A/a.swift", line: 2, "71 lines in long")])
    }

    @Test func `only the longest case of an exhaustive switch counts`() {
        let cases = String(repeating: "case .a: a()\n", count: 100)
        func statements(_ count: Int) -> String { String(repeating: "a()\n", count: count) }
        #expect(messages("switch a {\n\(cases)}\n").isEmpty)
        #expect(messages("switch a {\n\(cases)}\n" + statements(65)).isEmpty)
        #expect(messages("switch a {\n\(cases)}\n" + statements(66)) == ["71 lines in long"])
        #expect(messages("switch a {\n\(cases)case .b:\n\(statements(65))}\n").isEmpty)
        #expect(messages("switch a {\ncase .b:\n\(statements(66))\(cases)}\n") == ["71 lines in long"])
        #expect(messages("let b =\nswitch a.map({ $0 }) {\n\(cases)}\nswitch b {\n\(cases)}\n").isEmpty)
    }

    @Test func `a switch with a default counts in full`() {
        let cases = String(repeating: "case .a: a()\n", count: 100)
        #expect(messages("switch a {\n\(cases)default: break\n}\n") == ["105 lines in long"])
        #expect(messages("switch a {\n\(cases)case _: break\n}\n") == ["105 lines in long"])
        #expect(messages("switch a {\n\(cases)@unknown default: break\n}\n").isEmpty)
        #expect(messages("switch a {\n\(cases)case .b: b[0,\ndefault: 0] += 1\n}\n").isEmpty)
    }

    @Test func `a nested switch is judged by its own cases`() {
        let cases = String(repeating: "case .a: a()\n", count: 100)
        #expect(messages("switch a {\n\(cases)case .b:\nswitch b {\ndefault: break\n}\n}\n").isEmpty)
        #expect(messages("switch a {\ndefault:\nswitch b {\n\(cases)}\n}\n").isEmpty)
        #expect(messages("switch a {\ncase .b:\nswitch b {\n\(cases)}\n}\n").isEmpty)
        #expect(messages("switch a {\ncase .b:\nswitch b {\n\(cases)default: break\n}\n}\n") == ["108 lines in long"])
    }

    @Test func `function bodies are located and measured`() {
        let text = """
            protocol P {
                func required(a: Int) throws
                init(b: Int)
            }
            struct S: P {
                init(b: Int) {
                    self.init()
                }
                func required(
                    a: Int = { 1 }()
                ) throws
                    -> Int
                {
                    func inner() {}
                    return a
                }
                deinit { a() }
                subscript(a: Int) -> Int { a }
            }
            """
        let found = SizeTests.functions(SourceText(path: "x", text: text))
        #expect(found.map(\.name) == ["init", "required", "inner", "deinit", "subscript"])
        #expect(found.map(\.lines) == [3, 8, 1, 1, 1])
        #expect(found.map(\.line) == [6, 9, 14, 17, 18])
    }

    private func messages(_ body: String) -> [String] {
        SizeTests.findings(SourceText(path: "Sources/A/a.swift", text: "func long() {\n\(body)}\n")).map(\.message)
    }

    static func findings(_ file: SourceText) -> [Finding] {
        var findings: [Finding] = []
        let count = file.lines.last == "" ? file.lines.count - 1 : file.lines.count
        if count > fileLinesMax { findings.append(Finding(file.path, "\(count) lines, at most \(fileLinesMax)")) }
        if file.path.hasSuffix("/main.swift"), count > mainLinesMax {
            findings.append(Finding(file.path, "\(count) lines, a main has at most \(mainLinesMax)"))
        }
        for function in functions(file) where function.lines > functionLinesMax {
            findings.append(Finding(file.path, line: function.line, "\(function.lines) lines in \(function.name)"))
        }
        return findings
    }

    struct Function {
        var name: String
        var line: Int
        /// The lines that count towards the limit.
        var lines: Int
    }

    private typealias Token = (line: Int, text: String)

    /// Every function, initialiser and subscript that has a body.
    static func functions(_ file: SourceText) -> [Function] {
        let tokens = file.code.enumerated().flatMap { line, text in text.tokens.map { (line: line, text: $0) } }
        let words: Set = ["func", "init", "deinit", "subscript"]
        return tokens.indices.compactMap { index in
            guard words.contains(tokens[index].text), index == 0 || tokens[index - 1].text != "." else { return nil }
            guard let body = bodyStart(tokens, from: index), let end = bodyEnd(tokens, from: body) else { return nil }
            let next = index + 1 < tokens.count ? tokens[index + 1].text : ""
            let name = tokens[index].text == "func" ? next : tokens[index].text
            let lines = tokens[end].line - tokens[index].line + 1 - exemptLines(tokens, in: body..<end)
            return Function(name: name, line: tokens[index].line + 1, lines: lines)
        }
    }

    /// Counts the lines of all cases but the longest, in every exhaustive `switch` of `range`.
    private static func exemptLines(_ tokens: [Token], in range: Range<Int>) -> Int {
        guard let keyword = range.first(where: { tokens[$0].text == "switch" && tokens[$0 - 1].text != "." }),
            let body = (keyword..<range.upperBound).first(where: { tokens[$0].text == "{" && isLabel(tokens, $0 + 1) }),
            let end = bodyEnd(tokens, from: body)
        else { return 0 }
        let labels = labelIndices(tokens, in: body + 1..<end)
        let lengths = zip(labels, labels.dropFirst() + [end]).map { (label: Int, next: Int) -> Int in
            tokens[next].line - tokens[label].line - exemptLines(tokens, in: label..<next)
        }
        let hasDefault = labels.contains { tokens[$0].text == "default" || tokens[$0 + 1].text == "_" }
        let counted = hasDefault ? lengths.reduce(0, +) : lengths.max() ?? 0
        let exempt = tokens[end].line - tokens[body + 1].line - counted
        return exempt + exemptLines(tokens, in: end..<range.upperBound)
    }

    /// Returns the first token of each case in the body of a `switch`, without those of nested ones.
    private static func labelIndices(_ tokens: [Token], in range: Range<Int>) -> [Int] {
        var labels: [Int] = []
        var depth = 0
        for index in range {
            if depth == 0, isLabel(tokens, index) { labels.append(index) }
            switch tokens[index].text {
            case "{", "(", "[": depth += 1
            case "}", ")", "]": depth -= 1
            default: break
            }
        }
        return labels
    }

    /// The formatter starts a line with each label, which tells it from `if case` and `for case`.
    private static func isLabel(_ tokens: [Token], _ index: Int) -> Bool {
        guard tokens[index].line != tokens[index - 1].line else { return false }
        let text = tokens[index].text
        if text == "@" { return tokens[index + 1].text == "unknown" }
        return text == "default" || text == "case" && ![",", "if", "guard"].contains(tokens[index - 1].text)
    }

    /// Returns the index of the body's opening brace, or `nil` for a protocol requirement.
    private static func bodyStart(_ tokens: [Token], from start: Int) -> Int? {
        let continuations: Set = ["{", "-", "where", "throws", "async", "rethrows", "(", ")", ":", "&", ","]
        var depth = 0
        for index in tokens.indices[start...].dropFirst() {
            let text = tokens[index].text
            let isNewLine = tokens[index].line != tokens[index - 1].line
            if depth == 0, isNewLine, !continuations.contains(text) { return nil }
            switch text {
            case "(", "[": depth += 1
            case ")", "]": depth -= 1
            case "{" where depth == 0: return index
            case "}" where depth == 0: return nil
            default: break
            }
        }
        return nil
    }

    private static func bodyEnd(_ tokens: [Token], from start: Int) -> Int? {
        var depth = 0
        for index in tokens.indices[start...] {
            if tokens[index].text == "{" { depth += 1 }
            if tokens[index].text == "}" { depth -= 1 }
            if depth == 0 { return index }
        }
        return nil
    }
}
