import Testing

/// Checks that the operations reference explains every warning, error and exit code.
@Suite struct OperationsTests {
    static let page = "docs/reference/operations.md"

    @Test func `every logged warning and error is documented`() {
        let files = Repository.product.filter(LoggedEvents.mayLog)
        let events = files.flatMap(LoggedEvents.events)
        #expect(Set(events.map(\.name)).count >= 20)
        expectNone(files.flatMap(LoggedEvents.nonLiteralEvents))
        expectNone(OperationsTests.eventFindings(events, page: Repository.text(of: OperationsTests.page)))
    }

    @Test func `a missing, duplicate or nonexistent event in the reference is flagged`() {
        let events = [LoggedEvent(name: "disk_slow", level: "warning"), LoggedEvent(name: "gone", level: "error")]
        func findings(_ rows: String...) -> [String] {
            OperationsTests.eventFindings(events, page: rows.joined(separator: "\n")).map(\.message)
        }
        let rows = ["| `disk_slow` | warning | a | b |", "| `gone` | error | a | b |"]
        #expect(findings(rows[0], rows[1]).isEmpty)
        #expect(findings(rows[0]) == ["the event gone (error) is not explained"])
        #expect(findings(rows[0], rows[1], rows[1]) == ["the event gone (error) is explained 2 times"])
        #expect(findings(rows[0], "| `gone` | warning | a | b |").count == 2)
        #expect(
            findings(rows[0], rows[1], "| `old` | error | a | b |") == [
                "the event old (error) is nowhere in the sources"
            ])
        #expect(findings(rows[0], "| `gone` | error |  | b |").count == 1, "the meaning is empty")
    }

    @Test func `events are recognised in every form of logging call`() {
        func names(_ text: String) -> [String] {
            LoggedEvents.events(SourceText(path: "Sources/Server/ConcordServer/a.swift", text: text)).map {
                "\($0.name) \($0.level)"
            }
        }
        func nonLiteralEvents(_ text: String) -> Int {
            LoggedEvents.nonLiteralEvents(SourceText(path: "Sources/Server/ConcordServer/a.swift", text: text)).count
        }
        let logWrapper = "func complain(_ who: String, _ event: StaticString) { log.warning(event, []) }\n"
        #expect(names("log.warning(\"a_b\")\n log.error(\n    \"c\", [])") == ["a_b warning", "c error"])
        #expect(names("log.info(\"a_b\")").isEmpty)
        #expect(names("// log.error(\"a_b\")").isEmpty)
        #expect(
            names(logWrapper + "complain(x, \"a\", now: 1); complain(\"y\", StaticString(\"b\"))") == [
                "a warning", "b warning",
            ])
        #expect(names("LogLine.encode(level: .warning, event: \"dropped\", fields: [])") == ["dropped warning"])
        #expect(nonLiteralEvents(logWrapper + "complain(x, \"a\")") == 0)
        #expect(nonLiteralEvents(logWrapper + "complain(x, name)") == 1)
        #expect(nonLiteralEvents("log.warning(name, [])") == 1)
        #expect(nonLiteralEvents("log.error(isBad ? \"a\" : \"b\", [])") == 1)
    }

    @Test func `every exit code is explained`() {
        let source = Repository.text(of: "Sources/Server/ConcordDrivers/ServerExit.swift")
        let codes = source.matches(of: /case (\w+) = ([0-9]+)/).map { String($0.output.2) }
        #expect(codes.count >= 8)
        let rows = OperationsTests.rows(of: Repository.text(of: OperationsTests.page))
        for code in codes {
            let found = rows.filter { $0.count == 4 && $0[0] == code && !$0[1].isEmpty && !$0[3].isEmpty }
            #expect(found.count == 1, "\(code)")
        }
    }

    @Test func `the systemd unit does not restart a removed member`() {
        let unit = Repository.text(of: "docker/concord.service")
        let line = unit.firstMatch(of: /(?m)^RestartPreventExitStatus=(.*)$/)
        let codes = line.map { $0.output.1.split(separator: " ").map(String.init) } ?? []
        let source = Repository.text(of: "Sources/Server/ConcordDrivers/ServerExit.swift")
        let known = source.matches(of: /case (\w+) = ([0-9]+)/).map { String($0.output.2) }
        #expect(source.firstMatch(of: /case removed = ([0-9]+)/).map { codes.contains(String($0.output.1)) } == true)
        #expect(codes.allSatisfy(known.contains))
    }

    @Test func `every startup failure, startup repair and readiness message is documented`() {
        let page = OperationsTests.joined(Repository.text(of: OperationsTests.page))
        var pieces: [String] = []
        for (path, type) in [
            ("Sources/Core/ConcordStorage/StorageError.swift", "StorageError"),
            ("Sources/Core/ConcordStorage/Log/RecoveredLog.swift", "RecoveryNote"),
        ] {
            let found = CaseDescriptions.pieces(of: type, in: Repository.text(of: path))
            #expect(found.count >= 5, "\(path)")
            pieces += found
        }
        for file in Repository.product where ["ConcordServer", "ConcordDrivers"].contains(file.target) {
            let text = file.lines.joined(separator: "\n")
            pieces += CaseDescriptions.advice(in: text)
        }
        let view = Repository.text(of: "Sources/Protocols/ConcordGateway/Member/MemberView.swift")
        let unreadyReasons = view.matches(of: /return "([^"\\]+)"/).map { String($0.output.1) }
        pieces += unreadyReasons
        #expect(pieces.count >= 20 && unreadyReasons.count == 5)
        for piece in pieces where !page.contains(piece) {
            Issue.record("\(OperationsTests.page) lacks: \(piece)")
        }
    }

    @Test func `message fragments are extracted from descriptions and advice`() {
        let text = #"""
            extension Trouble: CustomStringConvertible {
                var description: String {
                    switch self {
                    case .one(let file): return "\(file) is damaged at offset 3: " + "and more"
                    case .two:
                        return "x \(1) is damaged at offset 4: a second one that is long"
                    }
                }
            }
            """#
        #expect(
            CaseDescriptions.pieces(of: "Trouble", in: text) == [
                "is damaged at offset 3:", "is damaged at offset 4: a second one that is long",
            ])
        let failure =
            #"StartFailure(exit: .failed, reason: "a reason, \(f(x))", advice: "look at \(disk) first, then wait")"#
        #expect(CaseDescriptions.advice(in: failure) == ["first, then wait"])
    }

    /// Checks that each event has exactly one row, with its level, a meaning and an action.
    static func eventFindings(_ events: [LoggedEvent], page text: String) -> [Finding] {
        var rows: [LoggedEvent: Int] = [:]
        for cells in OperationsTests.rows(of: text) where cells.count == 4 && cells[0].hasPrefix("`") {
            guard ["warning", "error"].contains(cells[1]), !cells[2].isEmpty, !cells[3].isEmpty else { continue }
            rows[LoggedEvent(name: cells[0].filter { $0 != "`" }, level: cells[1]), default: 0] += 1
        }
        let known = Set(events)
        var findings = known.sorted().compactMap { event -> Finding? in
            switch rows[event] ?? 0 {
            case 0: Finding(page, "the event \(event) is not explained")
            case 1: nil
            case let count: Finding(page, "the event \(event) is explained \(count) times")
            }
        }
        findings += rows.keys.filter { !known.contains($0) }.sorted().map {
            Finding(page, "the event \($0) is nowhere in the sources")
        }
        return findings
    }

    /// Returns the cells of every table row in the page.
    private static func rows(of text: String) -> [[String]] {
        text.split(separator: "\n").filter { $0.hasPrefix("| ") }.map { line in
            line.dropFirst().dropLast().split(separator: "|", omittingEmptySubsequences: false).map(trimmed)
        }
    }

    /// Collapses line breaks and runs of spaces into single spaces.
    private static func joined(_ text: String) -> String {
        text.split(whereSeparator: { $0 == "\n" || $0 == " " }).joined(separator: " ")
    }
}

/// Removes leading and trailing spaces, and collapses the others.
private func trimmed(_ text: some StringProtocol) -> String {
    text.split(separator: " ").joined(separator: " ")
}

struct LoggedEvent: Hashable, Comparable, CustomStringConvertible {
    var name: String
    var level: String

    var description: String { "\(name) (\(level))" }

    static func < (left: LoggedEvent, right: LoggedEvent) -> Bool {
        (left.name, left.level) < (right.name, right.level)
    }
}

/// Finds the warnings and errors that a source file logs. It recognises `log.warning`, `log.error`, directly encoded
/// lines, and calls to `warnSparingly` or a `complain` wrapper.
enum LoggedEvents {
    /// A quick test that spares most files the slow regular expressions below.
    static func mayLog(_ file: SourceText) -> Bool {
        [".warning", ".error", "warnSparingly"].contains(where: file.lines.joined().containsBytes)
    }

    static func events(_ file: SourceText) -> [LoggedEvent] {
        let text = code(file)
        var found = text.matches(of: /\blog\??\.(warning|error)\(\s*"(\w+)"/).map {
            LoggedEvent(name: String($0.output.2), level: String($0.output.1))
        }
        found += text.matches(of: /level: \.(warning|error),\s*event: "(\w+)"/).map {
            LoggedEvent(name: String($0.output.2), level: String($0.output.1))
        }
        found += text.matches(of: /warnSparingly\(\s*"(\w+)"/).map {
            LoggedEvent(name: String($0.output.1), level: "warning")
        }
        if let logWrapper = logWrapper(text) {
            found += text.matches(of: /\bcomplain\(\s*[^,]+,\s*(?:StaticString\()?"(\w+)"/).map {
                LoggedEvent(name: String($0.output.1), level: logWrapper)
            }
        }
        return found
    }

    /// Finds calls whose event name is not a literal and so cannot be checked against the reference.
    static func nonLiteralEvents(_ file: SourceText) -> [Finding] {
        let text = code(file)
        let logWrapper = logWrapper(text)
        var findings: [Finding] = []
        let passesOn = logWrapper != nil || text.contains("func warnSparingly(_ event: StaticString")
        let calls = text.matches(of: /\blog\??\.(?:warning|error)\(\s*([^,)]*)/)
        for call in calls where !call.output.1.hasPrefix("\"") && !(passesOn && call.output.1 == "event") {
            findings.append(Finding(file.path, "logs an event that is not a literal: \(call.output.1)"))
        }
        guard logWrapper != nil else { return findings }
        let literal = text.matches(of: /\bcomplain\(\s*[^,]+,\s*(?:StaticString\()?"\w+"/).count
        let all = text.matches(of: /(func )?\bcomplain\(/).filter { $0.output.1 == nil }.count
        if literal != all { findings.append(Finding(file.path, "logs an event that is not a literal")) }
        return findings
    }

    /// Returns the level at which the file's `complain` function logs, if it has one.
    private static func logWrapper(_ text: String) -> String? {
        guard text.contains(/func complain\([^)]*event: StaticString/) else { return nil }
        return text.firstMatch(of: /\blog\.(warning|error)\(event,/).map { String($0.output.1) }
    }

    /// Returns the file's text without comment-only lines.
    private static func code(_ file: SourceText) -> String {
        file.lines.filter { !trimmed($0).hasPrefix("//") }.joined(separator: "\n")
    }
}

/// Extracts the literal fragments of error messages from source code.
enum CaseDescriptions {
    /// Returns one fragment for each case in the `description` of `type`: the first that no earlier case has used.
    static func pieces(of type: String, in text: String) -> [String] {
        guard let start = text.firstRange(of: "extension \(type): CustomStringConvertible") else { return [] }
        let rest = text[start.upperBound...]
        let body = rest[..<(rest.firstRange(of: "\n}")?.lowerBound ?? rest.endIndex)]
        var found: [String] = []
        for part in body.split(separator: "case .").dropFirst() {
            if let piece = literals(in: String(part)).first(where: { !found.contains($0) }) { found.append(piece) }
        }
        return found
    }

    /// Returns the first two fragments of each `StartFailure`'s advice.
    static func advice(in text: String) -> [String] {
        text.matches(of: /StartFailure\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)/).flatMap { call -> [String] in
            guard let advice = call.output.firstRange(of: "advice:") else { return [] }
            return Array(literals(in: String(call.output[advice.upperBound...])).prefix(2))
        }
    }

    /// Splits string literals at their interpolations and returns the fragments of at least ten characters.
    private static func literals(in text: String) -> [String] {
        text.matches(of: /"((?:[^"\\]|\\.)*)"/).flatMap { literal in
            String(literal.output.1).split(separator: /\\\((?:[^()]|\([^()]*\))*\)/)
                .map(trimmed)
                .filter { $0.count >= 10 }
        }
    }
}
