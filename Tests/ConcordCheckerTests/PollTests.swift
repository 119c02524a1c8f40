import ConcordChecker
import Testing

@Suite struct PollTests {
    /// `/d/a` is written at revision 5, `/e` at 6, and `/d/a` is deleted at 7. Each write takes that many milliseconds.
    private struct Story {
        var path = "/d"
        var scope = "children"
        var after: Int? = 4
        var wait = 10_000
        var horizon = 100
        var isUndisturbed = true
        /// A write of this path gets no answer.
        var lost: String?
        var began = 1

        func answer(at revision: Int, _ nodes: [String: Int], after milliseconds: Int = 10) -> Verdict {
            let nodes = HistoryValue.fields(nodes.mapValues { .number($0) })
            return verdict(["nodes": nodes, "undisturbed": .bool(isUndisturbed)], revision, milliseconds)
        }

        /// The member answers `count` reads, `pause` milliseconds apart, but not the poll.
        func silence(at revision: Int, count: Int, pause: Int = 100, calm: (Int) -> HistoryValue? = { _ in .int(1) })
            -> Verdict
        {
            let reads = (1...count).map { number in
                var read = ["time": HistoryValue.number(number * pause * 1_000_000), "revision": .number(revision)]
                read["calm"] = calm(number)
                return HistoryValue.fields(read)
            }
            return verdict(["pending": .list(reads)], nil, count * pause)
        }

        private func verdict(_ result: [String: HistoryValue], _ revision: Int?, _ milliseconds: Int) -> Verdict {
            var lines = TimedLines()
            lines.call("put", key: .text("/d/a"), from: 0, to: 5, revision: 5)
            lines.call("put", key: .text("/e"), from: 0, to: 6, revision: 6)
            lines.call("delete", key: .text("/d/a"), from: 0, to: 7, revision: 7)
            if let lost { lines.call("put", key: .text(lost), from: 0, to: 0, isLost: true) }
            let argument = HistoryValue.fields([
                "scope": .text(scope), "after": after.map { .number($0) } ?? .null, "wait_ms": .number(wait),
                "horizon": .number(horizon),
            ])
            lines.call(
                "poll", argument, key: .text(path), .fields(result), from: began, to: began + milliseconds,
                revision: revision)
            return PollChecker.check(lines.operations)
        }
    }

    @Test func `a poll returns for a change, after its wait, or with an excuse`() {
        let verdicts = [
            Story().answer(at: 5, ["/d/a": 5]), Story(after: 6).answer(at: 7, [:]),
            Story(after: 5, wait: 100).answer(at: 6, ["/d/a": 5], after: 98),
            Story(after: 5, horizon: 1).answer(at: 6, ["/d/a": 5]), Story(after: 9).answer(at: 7, [:]),
            Story(after: 5, isUndisturbed: false).answer(at: 6, ["/d/a": 5]),
            Story(after: 7, lost: "/d/a").answer(at: 8, ["/d/a": 8]), Story(after: nil).answer(at: 5, ["/d/a": 5]),
            Story(path: "/e", scope: "subtree").answer(at: 6, [:]),
        ]
        #expect(verdicts.allSatisfy { $0 == .valid }, "\(verdicts)")
    }

    @Test func `a poll may stay open without a change, during a fault or through a stall`() {
        let verdicts = [
            Story(after: 7).silence(at: 7, count: 50), Story(path: "/d", scope: "node").silence(at: 7, count: 50),
            Story().silence(at: 4, count: 50), Story().silence(at: 7, count: 20),
            Story().silence(at: 7, count: 5, pause: 2000), Story().silence(at: 7, count: 50) { _ in nil },
            Story().silence(at: 7, count: 50) { .number($0 / 15) },
        ]
        #expect(verdicts.allSatisfy { $0 == .valid }, "\(verdicts)")
    }

    @Test func `a poll that is early, late or wrong is a violation`() {
        for (verdict, words) in [
            (Story(after: 5).answer(at: 6, ["/d/a": 5]), "returned before its wait"),
            (Story(after: 7, lost: "/e").answer(at: 8, [:]), "returned before its wait"),
            (Story(after: nil, began: 8).answer(at: 7, [:]), "returned before its wait"),
            (Story().answer(at: 6, [:]), "/d/a was changed at 5"), (Story().answer(at: 7, ["/d/a": 5]), "deleted at 7"),
            (Story(began: 8).answer(at: 6, ["/d/a": 5]), "though 7 was acknowledged"),
            (Story().silence(at: 5, count: 25), "slept through the change of /d/a at 5"),
            (Story(after: 7, wait: 1000).silence(at: 7, count: 35), "not answered after its wait"),
        ] {
            #expect(verdict.violation?.explanation.contains(words) == true, "\(words): \(verdict)")
        }
    }
}
