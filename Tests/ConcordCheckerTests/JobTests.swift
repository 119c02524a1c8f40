import ConcordChecker
import Testing

/// Times are milliseconds. With a TTL of 3 s, a job has 1,550 ms to stop after its lock was taken away.
@Suite struct JobTests {
    private struct Story {
        var lines = TimedLines()

        /// - Parameter handOvers: on each of three other locks, within the first three seconds.
        init(handOvers: Int = 20) {
            for lock in 0..<3 {
                for turn in 0...handOvers {
                    job(100 * (lock + 1) + turn, on: "/other\(lock)", writes: [turn * 100, turn * 100 + 50])
                }
            }
        }

        /// By default a job's number is also its holder and its token.
        mutating func job(
            _ number: Int, on lock: String = "/x", writes: [Int], refused: [Int] = [], token: Int? = nil,
            cluster: String? = "a", limit: Int = 1, holder: Int? = nil, checks: Bool = false
        ) {
            var fields: [HistoryValue: HistoryValue] = [:]
            let numbers = ["job": number, "holder": holder ?? number, "limit": limit, "ttl_ms": 3000, "route": 0]
            for (name, value) in numbers { fields[.text(name)] = .int(Int64(value)) }
            fields[.text("token")] = limit == 1 ? .int(Int64(token ?? number)) : nil
            fields[.text("cluster")] = cluster.map { .text($0) }
            fields[.text("checks")] = checks ? .bool(true) : nil
            fields[.text("shape")] = .text("timeout")
            fields[.text("command")] = .text("run \(number)")
            let times = writes + refused
            lines.call("job", .map(fields), key: .text(lock), from: times.min() ?? 0, to: times.max() ?? 0)
            for time in times {
                lines.call(
                    "fenced-write", .map([.text("job"): .int(Int64(number))]), key: .text(lock),
                    refused.contains(time) ? .map([.text("refused"): .text("stale_token")]) : .null, from: time,
                    to: time)
            }
        }

        mutating func note(_ function: String, _ fields: [String: HistoryValue], _ time: ClosedRange<Int>) {
            let map = Dictionary(uniqueKeysWithValues: fields.map { (HistoryValue.text($0), $1) })
            lines.call(function, .map(map), from: time.lowerBound, to: time.upperBound)
        }

        /// Job 1 is struck at 1 s, job 2 follows at 1.1 s, and job 1 makes its last write at `end`.
        static func overlap(_ fault: String, until end: Int, on target: [String: HistoryValue] = ["job": .int(1)])
            -> Story
        {
            var story = Story()
            story.job(1, writes: [0, 1050], refused: [end])
            story.job(2, writes: [1100, 9000])
            story.note("strike", target.merging(["name": .text(fault)]) { $1 }, 990...1000)
            return story
        }

        var verdict: Verdict { JobChecker.check(lines.operations) }

        var explanation: String {
            switch verdict {
            case .valid: "valid"
            case .violation(let violation): violation.explanation
            case .unknown(let reason): "unknown: \(reason)"
            }
        }

        var isOverlap: Bool { explanation.contains("worked at once") }
    }

    @Test(arguments: [(7000, 0, 8500, true), (7001, 0, 8500, false), (7001, 1, 8500, true), (7001, 0, 7000, true)])
    func `a holder that is cut off stops within its TTL, even if nobody follows it`(
        last: Int, route: Int, mended: Int, isValid: Bool
    ) {
        var story = Story()
        story.job(1, writes: [3500, last])
        story.job(2, writes: [9000, 9100])
        story.note("cut", ["route": .int(Int64(route))], 4000...mended)
        #expect(
            story.explanation.contains(isValid ? "valid" : "was cut off at 4.000 s, so its lease could end at 7.000 s"))
        #expect(JobChecker.coverage(story.lines.operations)?.cutOff == (route == 0 && mended > 7000 ? 1 : 0))
    }

    @Test(arguments: [(false, 5100, true), (true, 5100, false), (true, 1000, true)])
    func `a freeze excuses no write that passed a check after it`(checks: Bool, last: Int, isValid: Bool) {
        var story = Story()
        story.job(1, writes: [0], refused: [last], checks: checks)
        story.job(2, writes: [4100, 9000])
        story.note("strike", ["name": .text("freeze"), "holder": .int(1)], 990...5000)
        #expect(isValid ? story.verdict == .valid : story.isOverlap)
    }

    @Test func `jobs one after the other are valid`() {
        var story = Story()
        story.job(1, writes: [0, 1000])
        story.job(2, writes: [1001, 2000])
        #expect(story.verdict == .valid)
    }

    @Test func `a single write amid another job is an overlap`() {
        var story = Story()
        story.job(1, writes: [0, 1000])
        story.job(2, writes: [500])
        #expect(story.isOverlap)
    }

    @Test func `a violation shows both jobs and the fault`() {
        let story = Story.overlap("wrapper-term", until: 1200, on: ["holder": .int(1)])
        #expect(
            story.explanation == """
                Two jobs of "/x" worked at once from 1.100 s to 1.200 s. \
                From 0.000 s to 1.200 s, job 1 (shape timeout, token 1, cluster a) ran `run 1`. \
                From 1.100 s to 9.000 s, job 2 (shape timeout, token 2, cluster a) ran `run 2`. \
                The fault: wrapper-term hit job 1 at 0.990 s, which allows no overlap.
                """)
        guard case .violation(let violation) = story.verdict else { return }
        #expect(violation.operations.map(\.function) == ["job", "strike", "job"])
    }

    @Test(arguments: ["release", "revoke", "delete", "rebuild", "restore"])
    func `a lock that was taken away allows an overlap of a renewal interval and the grace period`(fault: String) {
        #expect(Story.overlap(fault, until: 2549).verdict == .valid)
        #expect(Story.overlap(fault, until: 2551).isOverlap)
        #expect(Story.overlap(fault, until: 1200, on: ["job": .int(7)]).isOverlap)
    }

    @Test(arguments: ["evict", "wrapper-term", "wrapper-int", "wrapper-kill", "wrapper-stop"])
    func `other faults allow no overlap`(fault: String) {
        #expect(Story.overlap(fault, until: 1101).isOverlap)
    }

    @Test func `an overlap that began before the loss is not excused`() {
        var story = Story()
        story.job(1, writes: [0], refused: [1200])
        story.job(2, writes: [900, 2000])
        story.note("strike", ["name": .text("release"), "job": .int(1)], 990...1000)
        #expect(story.isOverlap)
    }

    @Test(arguments: [
        (1500...2000, 0, 3549, true), (1500...2000, 0, 3551, false), (1500...8000, 0, 3999, true),
        (1500...8000, 0, 4001, false), (1500...2000, 1, 2551, false), (2600...3000, 0, 2551, false),
        (0...900, 0, 2551, false),
    ])
    func `an outage on the holder's route gives it more time, up to its TTL`(
        outage: ClosedRange<Int>, route: Int, end: Int, isValid: Bool
    ) {
        var story = Story.overlap("release", until: end)
        story.note("outage", ["route": .int(Int64(route))], outage)
        #expect(isValid ? story.verdict == .valid : story.isOverlap)
    }

    @Test(arguments: ["wrapper-stop", "wrapper-kill"])
    func `a wrapper that cannot run is bounded by its TTL`(fault: String) {
        for end in [3999, 4001] {
            var story = Story.overlap("rebuild", until: end)
            story.note("strike", ["name": .text(fault), "holder": .int(1)], 900...5000)
            #expect(end < 4000 ? story.verdict == .valid : story.isOverlap)
        }
    }

    @Test func `a second loss gives no more time`() {
        var story = Story.overlap("release", until: 3000)
        story.note("strike", ["name": .text("revoke"), "job": .int(1)], 2000...2010)
        #expect(story.isOverlap)
    }

    @Test(arguments: [(7999, true), (8001, false)])
    func `a frozen holder may overlap until a TTL after it continues`(end: Int, isValid: Bool) {
        var story = Story()
        story.job(1, writes: [0, 900], refused: [end])
        story.job(2, writes: [4000, 9000])
        story.note("strike", ["name": .text("freeze"), "holder": .int(1)], 1000...5000)
        #expect(isValid ? story.verdict == .valid : story.isOverlap)
    }

    @Test func `an exception covers only the job that was hit`() {
        var story = Story.overlap("release", until: 2000)
        story.job(3, writes: [1500, 1600])
        #expect(story.isOverlap && !story.explanation.contains("job 1 "))
    }

    @Test func `a semaphore admits as many jobs as its limit`() {
        var story = Story()
        story.job(1, writes: [0, 1000], limit: 2)
        story.job(2, writes: [100, 2000], limit: 2)
        story.job(3, writes: [1100, 2000], limit: 2)
        #expect(story.verdict == .valid)
        story.job(4, writes: [1500], limit: 2)
        #expect(story.explanation.hasPrefix("With a limit of 2, 3 jobs"))
        story.note("strike", ["name": .text("delete"), "job": .int(2)], 1400...1410)
        #expect(story.verdict == .valid)
    }

    @Test(arguments: [("a", "b"), (nil, nil)] as [(String?, String?)])
    func `after a rebuild the resource must refuse the old job although its token is higher`(old: String?, new: String?)
    {
        for isFenced in [true, false] {
            var story = Story()
            story.job(1, writes: isFenced ? [0] : [0, 2000], refused: isFenced ? [2000] : [], token: 50, cluster: old)
            story.job(2, writes: [1500, 3000], token: 2, cluster: new)
            story.note("strike", ["name": .text("rebuild"), "cluster": .text("a")], 990...1000)
            #expect(isFenced ? story.verdict == .valid : story.explanation.contains("accepted a write of an old job"))
        }
    }

    @Test func `a holder that was frozen before its first write must be refused too`() {
        var story = Story()
        story.job(2, writes: [4000, 4500])
        story.job(1, writes: [5001])
        story.note("strike", ["name": .text("freeze"), "holder": .int(1)], 1000...5000)
        #expect(story.explanation.contains("accepted a write of an old job"))
    }

    @Test func `the current holder must not be refused`() {
        var story = Story()
        story.job(1, writes: [0, 900], token: 50)
        story.job(2, writes: [], refused: [1500], token: 2, cluster: "b")
        story.note("strike", ["name": .text("restore"), "cluster": .text("a")], 990...1000)
        #expect(story.explanation.contains("refused a write of the current holder"))
    }

    @Test func `hand-overs count only between holders, and during a fault only if they touch it`() {
        var story = Story(handOvers: 0)
        for (number, holder) in [(1, 1), (2, 1), (3, 2), (4, 3), (5, 4)] {
            story.job(number, writes: [number * 1000, number * 1000 + 500], holder: holder)
        }
        story.note("fault", ["name": .text("kill")], 3100...3600)
        let coverage = JobChecker.coverage(story.lines.operations)
        #expect(coverage?.handOvers == 3 && coverage?.duringFault == 1 && coverage?.locks == 1)
    }

    @Test func `too few hand-overs make the verdict unknown`() {
        for (end, verdict) in [(17_900, "valid"), (18_100, "unknown: too few hand-overs: 60")] {
            var story = Story()
            story.job(1, writes: [0, end])
            #expect(story.explanation.hasPrefix(verdict))
        }
        var calm = Story()
        calm.note("fault", ["name": .text("kill")], 2500...2600)
        #expect(calm.explanation.hasPrefix("unknown: too few hand-overs during a fault: 0"))
        #expect(JobChecker.check([]) != .valid)
    }

    @Test func `a write without a job makes the verdict unknown`() {
        var story = Story()
        story.note("fenced-write", ["job": .int(1)], 5...5)
        #expect(story.explanation.hasSuffix("belongs to no job"))
    }
}
