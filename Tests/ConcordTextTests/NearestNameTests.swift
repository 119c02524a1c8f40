import ConcordText
import Testing

@Suite struct NearestNameTests {
    @Test func `a typo gets a suggestion but an unrelated name does not`() {
        let names = ["endpoints", "export", "import", "ls"]
        #expect(NearestName.of("imprt", among: names) == "import")
        #expect(NearestName.of("exprot", among: names) == "export")
        #expect(NearestName.of("endpoint", among: names) == "endpoints")
        #expect(NearestName.of("l", among: names) == nil)
        #expect(NearestName.of("rm", among: names) == nil)
        #expect(NearestName.of("", among: names) == nil)
        #expect(NearestName.of(String(repeating: "x", count: 1000), among: names) == nil)
    }
}
