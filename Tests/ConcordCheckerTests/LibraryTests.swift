import ConcordChecker
import Testing

/// Times are milliseconds. The instance has a TTL of 3 s and a drain period of 2 s.
@Suite struct RegistrationTests {
    private struct Story {
        var lines = TimedLines()

        /// The instance is listed at 1 s, and the follower has seen that.
        init() {
            start("a", at: 0)
            show([], at: 100)
            look([], at: 200)
            show(["a"], at: 900)
            look(["a"], at: 1000)
        }

        mutating func note(_ function: String, _ id: String = "", at time: Int) {
            lines.call(function, .fields(["id": .text(id)]), key: .text("web"), from: time, to: time)
        }

        mutating func start(_ id: String, at time: Int) {
            let fields = HistoryValue.fields(["id": .text(id), "ttl_ms": .int(3000), "drain_ms": .int(2000)])
            lines.call("instance-start", fields, key: .text("web"), from: time, to: time)
        }

        mutating func look(_ ids: [String], at time: Int, calmSince: Int = 0) {
            let result = HistoryValue.fields([
                "ids": .list(ids.map { .text($0) }), "calm_ms": .number(time - calmSince),
            ])
            lines.call("lookup", key: .text("web"), result, from: time, to: time)
        }

        mutating func show(_ ids: [String], at time: Int) {
            lines.deliver("event", .fields(["ids": .list(ids.map { .text($0) })]), key: .text("web"), at: time)
        }

        /// A drain from 20 s to 22 s.
        mutating func drain(listedUntil: Int = 20_100, calmSince: Int = 0) {
            note("instance-drain", at: 20_000)
            look(["a"], at: listedUntil, calmSince: min(calmSince, listedUntil))
            note("instance-stop", at: 22_000)
            show([], at: 22_050)
            look([], at: 22_100, calmSince: calmSince)
        }

        mutating func end() -> String {
            note("settle", at: 60_000)
            return RegistrationChecker.check(lines.operations).sentence
        }
    }

    @Test(arguments: [
        (21_000, 0, "valid"), (21_001, 0, "was still listed 999 ms before its server stopped"),
        (21_001, 16_000, "was still listed"), (21_001, 16_001, "unknown: no drain was undisturbed"),
    ])
    func `an undisturbed drain unlists the instance in time`(listedUntil: Int, calmSince: Int, verdict: String) {
        var story = Story()
        story.drain(listedUntil: listedUntil, calmSince: calmSince)
        #expect(story.end().contains(verdict))
    }

    @Test(arguments: [(1000, "left the list although nothing had disturbed it"), (1001, "valid")])
    func `an instance may be missing only after a disturbance`(calmSince: Int, verdict: String) {
        var story = Story()
        story.look(["a"], at: 5000, calmSince: calmSince)
        story.look([], at: 5100, calmSince: calmSince)
        story.look(["a"], at: 5200, calmSince: calmSince)
        story.drain()
        #expect(story.end().contains(verdict))
    }

    @Test(arguments: ["library-cut", "late-token", "error-pages"])
    func `a run that cuts a program off or refuses it needs an instance that returns`(fault: String) {
        var story = Story()
        story.lines.call("fault", .fields(["name": .text(fault)]), from: 2000, to: 6000)
        story.drain()
        var returned = story
        #expect(story.end() == "unknown: no instance had to be registered again")
        returned.look([], at: 6000, calmSince: 6000)
        returned.look(["a"], at: 7000, calmSince: 6000)
        #expect(returned.end() == "valid")
    }

    @Test func `in the end an instance is listed, unless its program was killed`() {
        var story = Story()
        story.show([], at: 5900)
        story.look([], at: 6000, calmSince: 6000)
        var killed = story
        #expect(story.end().contains("did not return to the list"))
        killed.note("instance-kill", at: 3000)
        #expect(killed.end() == "unknown: no drain was undisturbed")
    }

    @Test func `a drain must end`() {
        var story = Story()
        story.note("instance-drain", at: 2000)
        #expect(story.end().contains("never ended"))
    }

    @Test func `a follower may skip lists, but must reach the last`() {
        var story = Story()
        story.drain()
        story.note("register", "m", at: 30_000)
        story.look(["m"], at: 30_100)
        var skipped = story
        #expect(story.end().contains("a follower stayed at []"))
        skipped.note("deregister", "m", at: 31_000)
        skipped.look([], at: 31_100)
        #expect(skipped.end() == "valid")
    }

    @Test(arguments: [(30_100, "a follower stayed at []"), (30_101, "valid")])
    func `a follower has ten seconds of calm to reach a list`(calmSince: Int, verdict: String) {
        var story = Story()
        story.drain()
        story.note("register", "m", at: 30_000)
        story.look(["m"], at: 30_100, calmSince: 30_100)
        story.look(["m"], at: 40_100, calmSince: calmSince)
        story.show(["m"], at: 40_200)
        #expect(story.end().contains(verdict))
    }

    @Test(arguments: [("m", "went back to a list"), ("x", "nobody had registered")])
    func `a follower shows no instance that is gone for good, or never was`(id: String, verdict: String) {
        var story = Story()
        story.note("register", "m", at: 2000)
        story.show(["a", "m"], at: 2100)
        story.note("deregister", "m", at: 3000)
        story.show(["a"], at: 3100)
        story.show(["a", id], at: 3200)
        story.drain()
        #expect(story.end().contains(verdict))
    }

    @Test func `a history without its end or with impossible numbers is unknown`() {
        var story = Story()
        story.drain()
        #expect(RegistrationChecker.check(story.lines.operations).sentence.hasPrefix("unknown: the final state"))
        story.look([], at: 0, calmSince: -Int.max)
        #expect(story.end().contains("impossible \"calm_ms\""))
    }
}

/// `/w/a` is written at each revision from 1 to 9, with that number as its value. The history has ten revisions.
@Suite struct ResumedWatchTests {
    private struct Story {
        var lines = TimedLines()
        private var time = 100

        /// One watcher has seen everything.
        init() {
            for revision in 1...9 {
                let value = HistoryValue.fields(["value": .text("\(revision)")])
                lines.call("put", value, key: .text("/w/a"), from: revision, to: revision, revision: revision)
            }
            state(at: 1, process: "witness")
            changes(Array(2...9), process: "witness")
        }

        mutating func state(at revision: Int, value: Int? = nil, isRepeated: Bool = false, process: String = "w") {
            var watch: [HistoryValue: HistoryValue] = [.text("scope"): .text("subtree"), .text("initial"): .bool(true)]
            watch[.text("history")] = isRepeated ? .int(10) : nil
            time += 1
            lines.call("watch", .map(watch), key: .text("/w"), from: time, to: time, process: .text(process))
            let node = HistoryValue.fields(["path": .text("/w/a"), "value": .text("\(value ?? revision)")])
            deliver(.fields(["type": .text("initial"), "node": node]), process)
            deliver(.fields(["type": .text("synced"), "revision": .number(revision)]), process)
        }

        mutating func changes(_ revisions: [Int], isResumed: Bool = false, process: String = "w") {
            for revision in revisions {
                let put = HistoryValue.fields([
                    "type": .text("put"), "path": .text("/w/a"), "value": .text("\(revision)"),
                ])
                deliver(
                    .fields([
                        "type": .text("events"), "revision": .number(revision), "events": .list([put]),
                        "resumed": .bool(isResumed),
                    ]), process)
            }
        }

        private mutating func deliver(_ value: HistoryValue, _ process: String) {
            time += 1
            lines.deliver("event", value, key: .null, process: .text(process), at: time)
        }

        var verdict: String { ResumedWatchChecker.check(lines.operations).sentence }
    }

    @Test(arguments: [(4, "valid"), (5, "but not put /w/a at 4"), (3, "reordered or duplicated")])
    func `a watch resumes with the next revision`(next: Int, verdict: String) {
        var story = Story()
        story.lines.call("fault", .fields(["name": .text("lost-answers")]), from: 0, to: 1)
        story.state(at: 1)
        story.changes([2, 3])
        #expect(story.verdict == "unknown: no watch resumed after its connection broke")
        story.changes([next], isResumed: true)
        #expect(story.verdict.contains(verdict))
    }

    @Test(arguments: [
        (8, true, "valid"), (7, true, "still had the changes"), (2, true, "still had"), (7, false, "valid"),
    ])
    func `only a compaction or a new program brings the full state again`(at: Int, isRepeated: Bool, verdict: String) {
        var story = Story()
        story.state(at: 3)
        story.state(at: at, isRepeated: isRepeated)
        #expect(story.verdict.contains(verdict))
    }

    @Test func `a full state agrees with the other watchers`() {
        var story = Story()
        story.state(at: 5, value: 4)
        #expect(story.verdict.hasPrefix("at revision 5, /w/a is"))
    }
}

extension Verdict {
    fileprivate var sentence: String {
        switch self {
        case .valid: "valid"
        case .violation(let violation): violation.explanation
        case .unknown(let reason): "unknown: \(reason)"
        }
    }
}
