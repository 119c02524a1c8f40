import ConcordChecker
import Testing

@Suite struct LocalReadTests {
    private typealias Read = (value: Int?, revision: Int?, member: Int, minimum: Int)

    /// The values 1 and 2 are written at revisions 10 and 20, and 3 is written without an answer. Then come the reads.
    private func verdict(_ reads: Read...) -> Verdict {
        var lines = TimedLines()
        for value in 1...3 {
            lines.call(
                "write", .number(value), key: .text("r"), from: value, to: value, revision: value * 10,
                isLost: value == 3)
        }
        for (index, read) in reads.enumerated() {
            let options: HistoryValue = .map([
                .text("member"): .number(read.member), .text("min_revision"): .number(read.minimum),
            ])
            lines.call(
                "local-read", options, key: .text("r"), read.value.map { .number($0) } ?? .null, from: 10 + index,
                to: 10 + index, revision: read.revision)
        }
        return LocalReadChecker.check(lines.operations)
    }

    @Test func `a local read may be stale, and members may differ`() {
        #expect(verdict((nil, 9, 0, 0), (2, 20, 1, 20), (1, 19, 0, 10), (3, 25, 0, 0), (1, nil, 0, 0)) == .valid)
    }

    @Test func `a local read is true to its revision, which never goes back`() {
        for (verdict, words) in [
            (verdict((4, nil, 0, 0)), "nobody had written"), (verdict((1, 20, 0, 0)), "the value was 2"),
            (verdict((2, 19, 0, 0)), "the value was 1"), (verdict((nil, 10, 0, 0)), "the value was 1"),
            (verdict((1, 19, 0, 20)), "min_revision 20"), (verdict((2, 21, 0, 0), (2, 20, 0, 0)), "from revision 21"),
        ] {
            #expect(verdict.violation?.explanation.contains(words) == true, "\(words)")
        }
    }
}
