import ConcordTrials
import Testing

@Suite struct QueueLogTests {
    @Test(arguments: [
        ("killed 1", 0), ("ended 1 7\nfailed 1 7", 0), ("", 1), ("ended 1 7", 1), ("failed 1 7", 1), ("killed 3", 1),
    ])
    func `an item may be taken again only after its worker died or gave it up`(between: String, violations: Int) {
        #expect(QueueLog("began 1 7 0\n\(between)\nbegan 2 7 0\nkilled 1\n").violations.count == violations)
    }
}
