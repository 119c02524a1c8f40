import ConcordChecker
import Testing

@Suite struct SessionTests {
    @Test func `a session may end two thirds of its timeout after an answered request was sent`() {
        func story(_ end: (inout SessionStory) -> Void) -> SessionStory {
            var story = SessionStory()
            story.lines.call("session-ping", key: story.key, from: 1000, to: 1500)
            story.lines.call("session-ping", key: story.key, from: 2000, to: 2500, isLost: true)
            end(&story)
            return story
        }
        story { $0.list([], at: 2999) }.expectValid()
        story { $0.list([], at: 2998) }.expect("had lost its nodes")
        story { $0.resume(1, at: 2999, isExpired: true) }.expectValid()
        story { $0.resume(1, at: 2998, isExpired: true) }.expect("was reported expired")
    }

    @Test func `a listing keeps alive only the session that sent it`() {
        for isOwn in [false, true] {
            var story = SessionStory()
            story.list(["a", "b"], at: 1000, isOwn: isOwn)
            story.list([], at: 2500)
            if isOwn { story.expect("too early") } else { story.expectValid() }
        }
    }

    @Test func `a pipeline that is answered in part keeps the session alive`() {
        var story = SessionStory()
        story.create(["c", "d"], at: 1000, revisions: [3])
        story.list(["a", "b", "c"], at: 1100)
        story.list(["a", "b", "c", "d"], at: 1200)
        story.expectValid()
        story.list([], at: 2500)
        story.expect("too early")
    }

    @Test func `an unanswered close explains only an end that follows it`() {
        for sent in [100, 300] {
            var story = SessionStory()
            story.lines.call("session-close", key: story.key, from: sent, to: sent + 1, isLost: true)
            story.list([], at: 200)
            if sent < 200 { story.expectValid() } else { story.expect("too early") }
        }
    }

    @Test func `the nodes of a session go all at once`() {
        var story = SessionStory()
        story.list(["a"], at: 5000)
        story.expect("gone while others remained")
    }

    @Test func `a node that was only listed must stay too`() {
        var story = SessionStory()
        story.create(["c"], at: 100, revisions: nil)
        story.list(["a", "b", "c"], at: 200)
        story.list(["a", "b"], at: 300)
        story.expect("gone while others remained")
    }

    @Test(arguments: ["closed", "expired", "missing"])
    func `nothing of a session comes back after its end`(end: String) {
        var story = SessionStory()
        switch end {
        case "closed": story.lines.call("session-close", key: story.key, from: 5000, to: 5001)
        case "expired": story.resume(1, at: 5000, isExpired: true)
        default: story.list([], at: 5000)
        }
        var (overlapping, listed, resumed) = (story, story, story)
        overlapping.list(["a", "b"], at: 5001)
        overlapping.expectValid()
        listed.list(["a", "b"], at: 5002)
        listed.expect("its nodes were listed afterwards")
        resumed.resume(2, at: 5002)
        resumed.expect("session-resume succeeded afterwards")
    }

    @Test func `the silence of a session counts from the healing or from its last packet`() {
        func story(listedAt time: Int, lastPacket: Int) -> SessionStory {
            var story = SessionStory()
            story.list(["a", "b"], at: 50_000)
            story.lines.call("session-healed", from: 60_000, to: 60_000)
            story.lines.call("session-ping", key: story.key, from: lastPacket, to: lastPacket, isLost: true)
            story.list(["a", "b"], at: time)
            return story
        }
        story(listedAt: 73_300, lastPacket: 100).expectValid()
        story(listedAt: 73_301, lastPacket: 100).expect("had to expire by")
        story(listedAt: 74_300, lastPacket: 61_000).expectValid()
        story(listedAt: 74_301, lastPacket: 61_000).expect("had to expire by")
    }

    @Test(arguments: [[4, 3], [3, 3], [2, 3]]) func `the revisions of a session must rise`(revisions: [Int]) {
        var story = SessionStory()
        story.create(["c", "d"], at: 100, revisions: revisions)
        story.expect("created out of order")
    }

    @Test(arguments: [[], ["c"], ["c", "d"], ["d"]])
    func `a read in a pipeline shows exactly the writes before it`(read: [String]) {
        var story = SessionStory()
        story.create(["c", "d"], at: 100, revisions: [3, 4], read: read)
        if read == ["c"] { story.expectValid() } else { story.expect("ran out of order") }
    }

    @Test(arguments: [[], ["c"], ["c", "d"], ["d"]])
    func `a lost pipeline leaves a prefix`(shown: [String]) {
        var story = SessionStory()
        story.create(["c", "d"], at: 100, revisions: nil)
        story.resume(1, at: 200)
        story.create(["e"], at: 300, revisions: [9], connection: 1)
        story.list(["a", "b", "e"] + shown, at: 400)
        if shown == ["d"] { story.expect("only the second was listed") } else { story.expectValid() }
    }

    @Test func `a write in flight may take effect only until a new connection is answered`() {
        for moved in [200, 350] {
            var story = SessionStory()
            story.create(["c"], at: 100, revisions: nil)
            story.resume(1, at: moved)
            story.list(["a", "b"], at: 300)
            story.list(["a", "b", "c"], at: 400)
            if moved < 300 { story.expect("had moved") } else { story.expectValid() }
        }
    }

    @Test func `a connection that the session has left cannot write`() {
        var story = SessionStory()
        story.resume(1, at: 100)
        var acknowledged = story
        acknowledged.create(["c"], at: 200, revisions: [3])
        acknowledged.expect("had moved")
        story.create(["c"], at: 200, revisions: nil)
        story.expectValid()
        story.list(["a", "b", "c"], at: 300)
        story.expect("had moved")
    }

    @Test func `a node cannot be listed before it is sent`() {
        var story = SessionStory()
        story.list(["a", "b", "c"], at: 100)
        story.expect("nobody had created it")
        story.create(["c"], at: 200, revisions: [3])
        story.expect("nobody had created it")
    }

    @Test func `a malformed history makes the verdict unknown`() {
        var (stranger, repeated) = (SessionStory(), SessionStory())
        stranger.lines.call("session-ping", key: .text("other"), from: 100, to: 101)
        repeated.create(["a"], at: 100, revisions: nil)
        var timeless = SessionStory().lines.operations
        timeless[1].returnedTime = nil
        for operations in [stranger.lines.operations, repeated.lines.operations, timeless] {
            let verdict = SessionChecker.check(operations)
            #expect(verdict != .valid && verdict.violation == nil)
        }
    }
}

/// A session with a timeout of 3 s that has created the nodes `a` and `b`. Times are in milliseconds, and each
/// operation takes one.
private struct SessionStory {
    let key = HistoryValue.text("s")
    var lines = TimedLines()

    init() {
        lines.call(
            "session-open", .fields(["directory": .text("/d")]), .fields(["session": key, "timeout_ms": .int(3000)]),
            from: 0, to: 1)
        create(["a", "b"], at: 10, revisions: [1, 2])
    }

    /// - Parameter revisions: `nil` if there was no answer.
    /// - Parameter read: the result of a listing after the first create.
    mutating func create(_ names: [String], at time: Int, revisions: [Int]?, read: [String]? = nil, connection: Int = 0)
    {
        var result = ["revisions": HistoryValue.ints(revisions ?? [])]
        result["read"] = read.map(Self.texts)
        lines.call(
            "session-create",
            .fields(["names": Self.texts(names), "read_after": .int(1), "connection": .number(connection)]), key: key,
            .fields(result), from: time, to: time + 1, isLost: revisions == nil)
    }

    mutating func resume(_ connection: Int, at time: Int, isExpired: Bool = false) {
        lines.call(
            "session-resume", .fields(["connection": .number(connection)]), key: key,
            isExpired ? .fields(["refused": .text("session_expired")]) : .null, from: time, to: time + 1)
    }

    mutating func list(_ names: [String], at time: Int, isOwn: Bool = false) {
        lines.call(
            "session-list", isOwn ? .fields(["session": key]) : .null, key: .text("/d"),
            .fields(["names": Self.texts(names)]), from: time, to: time + 1)
    }

    func expectValid(at location: SourceLocation = #_sourceLocation) {
        #expect(SessionChecker.check(lines.operations) == .valid, sourceLocation: location)
    }

    func expect(_ words: String, at location: SourceLocation = #_sourceLocation) {
        let verdict = SessionChecker.check(lines.operations)
        #expect(verdict.violation?.explanation.contains(words) == true, "\(verdict)", sourceLocation: location)
    }

    private static func texts(_ names: [String]) -> HistoryValue { .list(names.map { .text($0) }) }
}
