import Testing

/// Checks that the tests, episodes, faults and planted bugs named in docs/internals/bug-catalogue.md exist.
@Suite struct BugCatalogueTests {
    static let rows = 1...96

    @Test func `every row of the bug catalogue refers to checks that exist`() {
        let page = Repository.text(of: "docs/internals/bug-catalogue.md")
        expectNone(BugCatalogueTests.findings(page: page, known: BugCatalogueTests.names))
        #expect(BugCatalogueTests.names.count > 500)
    }

    @Test func `a missing row and an unknown name are flagged`() {
        func findings(_ lines: [String]) -> [String] {
            BugCatalogueTests.findings(page: lines.joined(separator: "\n"), known: ["aTest"]).map(\.message)
        }
        let all = BugCatalogueTests.rows.map { "| \($0) | a bug | `aTest` |" }
        #expect(findings(all).isEmpty)
        #expect(findings(Array(all.dropLast())) == ["row 96 of the catalogue appears 0 times, not once"])
        #expect(findings(all + ["| 5 | a bug | `aTest` |"]) == ["row 5 of the catalogue appears 2 times, not once"])
        #expect(
            findings(Array(all.dropLast()) + ["| 96 | a bug | `nothing` |"]) == [
                "row 96 names nothing, which does not exist"
            ])
        #expect(
            findings(Array(all.dropLast()) + ["| 96 | a bug | some day |"]) == ["row 96 names no check"])
        #expect(findings(Array(all.dropLast()) + ["| 96 | a bug | later: snapshots |"]).isEmpty)
    }

    static func findings(page: String, known: Set<String>) -> [Finding] {
        var seen: [Int: Int] = [:]
        var findings: [Finding] = []
        for (index, line) in page.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
            let cells = line.split(separator: "|").map { $0.split(separator: " ").joined(separator: " ") }
            guard line.hasPrefix("| "), cells.count == 3, let row = Int(cells[0]) else { continue }
            seen[row, default: 0] += 1
            let parts = cells[2].split(separator: "`", omittingEmptySubsequences: false)
            let names = parts.indices.filter { $0 % 2 == 1 }.map { String(parts[$0]) }
            if names.isEmpty, !cells[2].hasPrefix("later: ") {
                findings.append(
                    Finding("docs/internals/bug-catalogue.md", line: index + 1, "row \(row) names no check"))
            }
            for name in names where !known.contains(name) {
                findings.append(
                    Finding(
                        "docs/internals/bug-catalogue.md", line: index + 1,
                        "row \(row) names \(name), which does not exist"))
            }
        }
        for row in rows where seen[row] != 1 {
            findings.append(
                Finding(
                    "docs/internals/bug-catalogue.md",
                    "row \(row) of the catalogue appears \(seen[row] ?? 0) times, not once"))
        }
        return findings
    }

    /// The names of all functions, types, enum cases, episodes and planted bugs.
    static let names: Set<String> = {
        var names: Set<String> = []
        let keywords = ["func", "struct", "class", "enum", "case"]
        for file in Repository.swift {
            let keywords = keywords.filter(file.text.containsBytes)
            for line in file.lines where keywords.contains(where: line.containsBytes) {
                // Test names are sentences in backticks.
                let parts = line.split(separator: "`", omittingEmptySubsequences: false)
                if parts.count == 3, parts[0].hasSuffix("func ") { names.insert(String(parts[1])) }
                let words = line.split(whereSeparator: { " (:{<,".contains($0) })
                for (word, next) in zip(words, words.dropFirst()) where keywords.contains(String(word)) {
                    names.insert(String(next))
                }
            }
        }
        for path in Repository.paths where path.hasPrefix("Sources/Testing/ConcordScenarios/") {
            let parts = Repository.text(of: path).utf8.split(separator: UInt8(ascii: "\"")).map(Substring.init)
            for (before, text) in zip(parts, parts.dropFirst()) {
                let last = before.suffix(40).split(whereSeparator: \.isWhitespace).last ?? ""
                if last.hasSuffix("Episode(") || last.hasSuffix("also:") { names.insert(String(text)) }
            }
        }
        for path in Repository.paths where path.hasSuffix(".bugs") {
            names.formUnion(PlantedBugTests.bugs(path: path, text: Repository.text(of: path)).map(\.name))
        }
        return names
    }()
}
