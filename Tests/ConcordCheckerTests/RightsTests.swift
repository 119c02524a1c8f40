import ConcordChecker
import Testing

@Suite struct RightsTests {
    /// A token that may write is created at revision 10, may only read from 20, gets its second secret at 30 and is
    /// revoked at 40. Each change takes the two milliseconds around its revision.
    private struct Story {
        var lines = TimedLines()

        init(ttl: Int? = nil) {
            for (revision, secret, level) in [(10, 1, "write"), (20, 1, "read"), (30, 2, "read"), (40, 0, "read")] {
                var state = ["secret": HistoryValue.number(secret), "level": .text(level)]
                state["ttl_ms"] = ttl.map { .number($0) }
                lines.call(
                    "token-change", .fields(state), key: .text("t"), from: revision - 1, to: revision + 1,
                    revision: revision)
                if ttl != nil { break }
            }
        }

        func use(
            _ action: String, _ time: ClosedRange<Int>, secret: Int = 1, through: Int? = nil, refused: String? = nil,
            sees: String? = nil
        ) -> Story {
            var result = ["calm": HistoryValue.int(1)]
            result["through"] = through.map { .number($0) }
            result["refused"] = refused.map { .text($0) }
            result["values"] = sees.map { .list([.text($0)]) }
            let argument = HistoryValue.fields([
                "action": .text(action), "secret": .number(secret), "value": .text("\(action) \(time.lowerBound)"),
            ])
            var story = self
            story.lines.call(
                "token-use", argument, key: .text("t"), .fields(result), from: time.lowerBound, to: time.upperBound)
            return story
        }

        func reading(for count: Int) -> Story {
            (1...count).reduce(self) { $0.use("read", $1 * 100...$1 * 100, through: 10) }
        }

        var verdict: Verdict { RightsChecker.check(lines.operations) }
    }

    @Test func `a use that overlaps a change may come before or after it`() {
        let stories = [
            Story().use("write", 12...25, through: 19), Story().use("write", 12...20, refused: "forbidden"),
            Story().use("read", 22...30, refused: "unauthenticated"),
            Story().use("read", 32...45, secret: 2, through: 39),
            Story().use("watch", 12...35, through: 29, refused: "ended"),
            Story(ttl: 300).reading(for: 20).use("read", 3000...3000, refused: "unauthenticated"),
        ]
        for story in stories { #expect(story.verdict == .valid) }
    }

    @Test func `a use is served exactly while the token has the right`() {
        for (story, words) in [
            (Story().use("write", 12...25, through: 21), "without the right"),
            (Story().use("read", 32...33, through: 29), "without the right"),
            (Story().use("watch", 32...45, secret: 2, through: 41), "without the right"),
            (Story().use("read", 12...13, refused: "unauthenticated"), "do not explain"),
            (Story().use("write", 32...33, refused: "forbidden"), "do not explain"),
            (Story().use("watch", 12...25, through: 21, refused: "ended"), "do not explain"),
            (
                Story().use("write", 22...23, refused: "forbidden").use("read", 24...25, through: 25, sees: "write 22"),
                "took effect"
            ),
            (Story(ttl: 300).reading(for: 30), "did not expire"),
        ] {
            #expect(story.verdict.violation?.explanation.contains(words) == true, "\(words): \(story.verdict)")
        }
    }
}
