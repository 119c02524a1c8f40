import ConcordChecker
import Testing

@Suite struct NotificationTests {
    /// `/d/a` is created at revision 2, changed at 4 and deleted at 6. A story has what one session receives, each as
    /// `WHAT PATH ZXID`: the reply that sets a kind of watch, another `reply`, the reply to its own `put`, or `!TYPE` for
    /// a notification. `reconnect` sends `setWatches`, and `restored` is its reply. `lost` is a write without an answer.
    private func verdict(_ story: String) -> Verdict {
        var lines = TimedLines()
        let session = HistoryValue.fields(["session": .text("s")])
        lines.call("put", key: .text("/d/a"), .fields(["created": .bool(true)]), from: 0, to: 0, revision: 2)
        lines.call("put", key: .text("/d/a"), from: 0, to: 0, revision: 4)
        lines.call("delete", key: .text("/d/a"), from: 0, to: 0, revision: 6)
        var reconnected = 0
        for (time, step) in zip(1..., story.split(separator: ", ")) {
            let words = step.split(separator: " ").map(String.init)
            let key = HistoryValue.text(words.count > 1 ? words[1] : "")
            let zxid = words.last.flatMap { Int($0) }
            switch words[0] {
            case "reconnect": reconnected = time
            case "restored": lines.call("watch-restore", session, from: reconnected, to: time, revision: zxid)
            case "lost": lines.call("put", key: key, from: time, to: time, isLost: true)
            case "put": lines.call("put", session, key: key, from: time, to: time, revision: zxid)
            case let type where type.hasPrefix("!"):
                let value = HistoryValue.fields(["session": .text("s"), "type": .text(String(type.dropFirst()))])
                lines.deliver("notification", value, key: key, at: time, revision: zxid)
            case let kind:
                let result = HistoryValue.fields(["watch": .text(kind)])
                lines.call("watch-set", session, key: key, result, from: time, to: time, revision: zxid)
            }
        }
        return NotificationChecker.check(lines.operations)
    }

    @Test(arguments: [
        "absent /d/a 1, !created /d/a 2, reply 9", "data /d/a 2, reply 3, !changed /d/a 4, reply 9",
        "children /d 2, reply 5, !children /d 6", "data /d 1, children /d/a 2, reply 5, !deleted /d/a 6, reply 9",
        "persistent /d 1, !children /d 2, !children /d 6, reply 9",
        "recursive /d 1, data /d/a 1, !created /d/a 2, !changed /d/a 4, !deleted /d/a 6, reply 9",
        "data /d/a 2, reconnect, !deleted /d/a 9, restored 9", "data /d/a 2, reconnect, restored 3, !changed /d/a 4",
        "absent /d/a 1, reconnect, restored 7, reply 9", "recursive /d 1, reconnect, restored 5, !deleted /d/a 6",
        "data /e 1, lost /e, !changed /e 8", "data /e 1, !changed /e 7, put /e 7",
    ])
    func `watches fire once for each change that they are set for`(story: String) {
        #expect(verdict(story) == .valid)
    }

    @Test(arguments: [
        ("data /d/a 2, reply 4", "had not fired"), ("data /e 1, put /e 7", "had not fired"),
        ("recursive /d 1, !created /d/a 2, !deleted /d/a 6", "changed at 4"),
        ("children /d 2, reconnect, restored 6", "after a reconnect"),
        ("absent /d/a 1, reconnect, restored 5", "after a reconnect"),
        ("persistent /d/a 1, reconnect, restored 3, reply 5", "changed at 4"),
        ("data /d/a 2, !changed /d/a 4, !deleted /d/a 6", "no watch was due"),
        ("persistent /d/a 2, !changed /d/a 4, !changed /d/a 4", "no watch was due"),
        ("data /d/a 2, !deleted /d/a 4", "no watch was due"), ("children /d 2, !children /d 4", "no watch was due"),
        ("data /d/a 4, reconnect, !changed /d/a 5, restored 5", "no watch was due"),
        ("data /d/a 4, !deleted /d/a 6, put /e 5", "came before a packet of revision 5"),
    ])
    func `a notification that is missing, unfounded or out of order is a violation`(story: String, words: String) {
        #expect(verdict(story).violation?.explanation.contains(words) == true)
    }
}
