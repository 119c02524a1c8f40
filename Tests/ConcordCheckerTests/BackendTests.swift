import ConcordChecker
import Testing

@Suite struct BackendTests {
    /// Each word takes one second, and the bound is 2.5 s. `+` is a lookup that lists the backend, `-` one that does
    /// not, and `?` one without an answer. A suffix names the calm period.
    private func verdict(_ story: String) -> Verdict {
        var lines = TimedLines()
        for (second, word) in story.split(separator: " ").enumerated() {
            let time = second * 1000
            if word.first?.isLetter == true {
                let change: HistoryValue = .map([.text("state"): .text("\(word)"), .text("bound_ms"): .int(2500)])
                lines.call("backend-state", change, key: .text("b"), from: time, to: time)
                continue
            }
            var result: [HistoryValue: HistoryValue] = [.text("listed"): .bool(word.first == "+")]
            if word.count > 1 { result[.text("calm")] = .text("\(word.dropFirst())") }
            lines.call("backend-lookup", key: .text("b"), .map(result), from: time, to: time, isLost: word == "?")
        }
        return BackendChecker.check(lines.operations)
    }

    @Test func `a list may follow late, skip a change, and lag while the cluster is disturbed`() {
        for story in [
            "healthy - + + sick + - healthy - + closed -", "healthy + sick healthy + - +", "healthy + sick healthy + +",
            "healthy + ? +", "healthy + sick + + + + + -", "healthy + sick +1 +1 +1 -1 -1 -1 -1",
            "healthy + sick +1 +1 +1 +2 +2 +2", "healthy +1 +1 +1 +1 sick +1 +1", "healthy + sick +1 +1 + +1 +1",
        ] {
            #expect(verdict(story) == .valid, "\(story)")
        }
    }

    @Test func `a list changes only with health, and within the bound while the cluster is calm`() {
        for (story, words) in [
            ("healthy + -", "the healthy backend \"b\" became unlisted"),
            ("healthy + sick - healthy + ? -", "became unlisted"), ("sick +", "became listed"),
            ("healthy + sick - closed +", "the unhealthy backend \"b\" became listed"),
            ("healthy + sick +1 +1 +1 +1", "still listed after 2500 ms"),
            ("healthy + sick +1 closed ? +1", "still listed"), ("healthy + sick +1 +2 +2 +2 +2", "still listed"),
            ("healthy -1 -1 -1 -1", "still unlisted"),
        ] {
            #expect(verdict(story).violation?.explanation.contains(words) == true, "\(story)")
        }
    }

    @Test func `a lookup without a result makes the verdict unknown`() {
        var lines = TimedLines()
        lines.call("backend-lookup", key: .text("b"), from: 0, to: 1)
        let verdict = BackendChecker.check(lines.operations)
        #expect(verdict != .valid && verdict.violation == nil)
    }
}
