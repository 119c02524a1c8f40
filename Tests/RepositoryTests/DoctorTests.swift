import Testing

/// Checks that every finding of the doctor is documented, and that its advice has been tried.
@Suite struct DoctorTests {
    private static let folders = ["Sources/Protocols/ConcordGateway/Diagnosis/", "Sources/Tool/ConcordTool/Doctor/"]

    /// Each finding's id, with the source text up to the next one, which has its advice.
    private static func findings(in text: String) -> [(id: String, source: Substring)] {
        let matches = text.matches(
            of: /(?:add|report|MemberFault|DoctorFinding|self\.init)\(\s*(?:\w+ \? "(\w+)" : )?"(\w+)",/)
        let ends = matches.dropFirst().map(\.range.lowerBound) + [text.endIndex]
        return zip(matches, ends).flatMap { match, end in
            [match.output.1, match.output.2].compactMap { $0 }.map { (String($0), text[match.range.upperBound..<end]) }
        }
    }

    private static let texts = Repository.product.filter { file in folders.contains { file.path.hasPrefix($0) } }
        .map(\.text)
    private static let all = texts.flatMap(findings)

    /// The findings for which a trial waits, and which it sees go. Only subjects whose long parts CI runs count.
    private static var cured: Set<String> {
        let prefixes = Repository.text(of: ".ci/long").matches(of: /(?:endToEnd|EndToEnd\/run) (\w+) --long/)
            .map { "tests/endtoend/\($0.output.1)/test_" }
        let parts = Repository.paths.filter { path in prefixes.contains { path.lowercased().hasPrefix($0) } }
        return Set(
            parts.flatMap { Repository.text(of: $0).matches(of: /(?:curing|suffer)\([\w.]+, "(\w+)"/) }
                .map { String($0.output.1) })
    }

    @Test func `the reference lists exactly the findings of the sources`() {
        let page = Repository.text(of: "docs/reference/doctor.md")
        let rows = page.matches(of: /\n\| (`[^|]*) \| (?:error|warning|notice)/)
        let listed = rows.flatMap { $0.output.1.matches(of: /`(\w+)`/) }.map { String($0.output.1) }
        #expect(listed.count >= 40)
        #expect(Set(listed).symmetricDifference(Self.all.map(\.id)) == [])
    }

    @Test func `a trial cures each finding, or its advice says that only a person can`() {
        let cured = Self.cured
        #expect(Self.all.filter { !cured.contains($0.id) && !$0.source.contains("Only a person") }.map(\.id) == [])
    }

    /// The advice for any other event says that only a person can.
    @Test func `a trial cures each logged event that counts as curable`() throws {
        let list = try #require(Self.texts.lazy.compactMap { $0.firstMatch(of: /let curable = \[([^\]]*)\]/) }.first)
        let events = list.output.1.matches(of: /"(\w+)"/).map { String($0.output.1) }
        #expect(events.count >= 10)
        #expect(Set(events).subtracting(Self.cured) == [])
    }

    @Test func `a member serves exactly the pages that advice names`() {
        func pages(_ text: String) -> [Substring] {
            text.split(separator: "\n").filter { $0.contains("\"") }
                .flatMap { $0.matches(of: /docs\/[a-z\/-]+\.md/).map(\.output) }
        }
        let served = Set(pages(Repository.text(of: "Sources/Server/CConcordManual/manual.c")))
        #expect(Set(Self.texts.flatMap(pages)) == served)
        let sent = Repository.text(of: ".dockerignore").matches(of: /!(docs\S+)/).map(\.output.1)
        #expect(served.filter { page in !sent.contains { page.hasPrefix($0) } } == [], "the image's build lacks them")
    }
}
