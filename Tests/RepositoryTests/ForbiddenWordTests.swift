import Testing

/// Keeps paths and tools of the development environment out of the repository, since they mean nothing to readers.
@Suite struct ForbiddenWordTests {
    /// Each word is split in two so that this file passes its own check.
    static let forbidden = [
        ["/wo", "rk/"], ["..", "/shared"], ["..", "/.library"], ["/ro", "ot/"], ["/ho", "me/"], ["sub", "agent"],
        ["this ", "session"], ["build", "-slot"], ["work", "tree add"], ["before", "-stop"], ["farm", "-bench"],
        ["farm", "-studio"],
    ].map { $0.joined() }

    @Test func `no file mentions the development environment`() {
        let kinds = [".swift", ".md", ".c", ".h", ".sh", ".yaml", ".yml", ".json", ".html", ".txt"]
        let texts = Repository.paths.filter { path in
            kinds.contains { path.hasSuffix($0) } || path.hasPrefix(".ci/") || path.hasPrefix("docker/")
        }
        #expect(texts.contains("README.md"))
        expectNone(texts.flatMap { ForbiddenWordTests.findings(path: $0, text: Repository.text(of: $0)) })
    }

    @Test func `every forbidden word is flagged`() {
        for word in ForbiddenWordTests.forbidden {
            #expect(ForbiddenWordTests.findings(path: "a.md", text: "one\nsee \(word)x").count == 1, "\(word)")
        }
        #expect(ForbiddenWordTests.findings(path: "a.md", text: "the works of Shared/Library, a session").isEmpty)
        #expect(ForbiddenWordTests.findings(path: "a.md", text: "As issue" + " 02 says").count == 1)
        #expect(ForbiddenWordTests.findings(path: "a.md", text: "issue" + " 4711 of etcd").isEmpty)
    }

    static func findings(path: String, text: String) -> [Finding] {
        let lowercased = text.lowercased()
        let words = forbidden.filter(lowercased.containsBytes)
        guard !words.isEmpty || lowercased.containsBytes(of: "issue") else { return [] }
        return text.split(separator: "\n", omittingEmptySubsequences: false).enumerated().flatMap { index, line in
            var found = words.filter { line.lowercased().contains($0) }
            if line.lowercased().containsBytes(of: "issue"), mentionsIssueNumber(String(line)) {
                found.append("an issue number")
            }
            return found.map { Finding(path, line: index + 1, "\($0) is not allowed") }
        }
    }

    /// Returns whether the line has "issue" followed by a number from 1 to 9, with an optional leading zero.
    private static func mentionsIssueNumber(_ line: String) -> Bool {
        let tokens = line.lowercased().tokens
        return zip(tokens, tokens.dropFirst()).contains { word, number in
            word == "issue" && (1...9).contains(Int(number) ?? 0) && number.utf8.count <= 2
        }
    }
}
