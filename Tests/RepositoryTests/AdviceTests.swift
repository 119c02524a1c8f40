import Testing

@Suite struct AdviceTests {
    @Test func `a message recommends only commands that the tool has`() {
        func words(_ pattern: Regex<(Substring, Substring)>, near text: String, below folder: String) -> Set<Substring>
        {
            let texts = Repository.product.filter { $0.path.hasPrefix(folder) }.map(\.text)
            return Set(texts.filter { $0.containsBytes(of: text) }.flatMap { $0.matches(of: pattern).map(\.output.1) })
        }
        let recommended = words(/'concord ([a-z][a-z-]*)/, near: "'concord ", below: "Sources/")
        #expect(recommended.contains("token"))
        #expect(
            recommended.subtracting(words(/"([a-z-]+)",\s*summary:/, near: "summary:", below: "Sources/Tool/")) == [])
    }
}
