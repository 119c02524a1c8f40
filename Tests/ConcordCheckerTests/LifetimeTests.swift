import ConcordChecker
import Testing

@Suite struct LifetimeTests {
    /// A story begins with the kind of node and its TTL. Each further character takes 100 ms: `w` writes the node, `+`
    /// and `-` add and remove a child, `?` is a write without an answer, `r` finds the node, `f` finds it during a fault,
    /// `x` finds it gone, and `.` waits.
    private func verdict(_ story: String) -> Verdict {
        let words = story.split(separator: " ")
        var lines = TimedLines()
        let key = HistoryValue.text("/n")
        let kind = HistoryValue.fields([
            "container": .bool(words[0] == "container"), "ttl_ms": .number(Int(words[1]) ?? 0),
        ])
        lines.call("node-create", kind, key: key, from: 0, to: 0)
        let functions: [Character: String] = ["w": "write", "?": "write", "+": "add-child", "-": "remove-child"]
        let results: [Character: HistoryValue] = [
            "r": .fields(["calm": .int(1)]), "x": .fields(["refused": .text("gone")]),
        ]
        for (number, step) in zip(1..., words[2]) where step != "." {
            lines.call(
                "node-" + (functions[step] ?? "read"), key: key, results[step] ?? .null, from: number * 100,
                to: number * 100, isLost: step == "?")
        }
        return LifetimeChecker.check(lines.operations)
    }

    private static let long = String(repeating: "r", count: 30)

    @Test(arguments: [
        "ttl 300 rrxx", "ttl 300 rwrrx", "ttl 300 +\(long)-rrx", "container 0 \(long)++-r-x", "container 300 +-rrx",
        "ttl 300 ?\(long)", "ttl 300 \(long.replacing("r", with: "f"))x", "ttl 300 rrrrrrrrrrrrrrrrrrrrx",
    ])
    func `a node goes once it has been childless and unwritten for its time`(story: String) {
        #expect(verdict(story) == .valid)
    }

    @Test(arguments: [
        ("ttl 300 rx", "before its 300 ms"), ("ttl 300 .w.x", "before its 300 ms"), ("ttl 300 +...-x", "before its"),
        ("ttl 300 +....x", "while it had a child"), ("container 300 ....x", "before it had a child"),
        ("ttl 300 ..xr", "there again"), ("container 0 +-r", "outlived its last child"),
        ("ttl 300 \(long)", "was not removed"), ("container 300 +-\(long)", "was not removed"),
    ])
    func `a node that goes early or stays is a violation`(story: String, words: String) {
        #expect(verdict(story).violation?.explanation.contains(words) == true)
    }
}
