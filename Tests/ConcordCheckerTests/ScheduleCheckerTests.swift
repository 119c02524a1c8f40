import ConcordChecker
import Testing

/// Times are milliseconds, and period n begins at n seconds.
@Suite struct ScheduleCheckerTests {
    private struct Story {
        var lines = TimedLines()

        /// Three periods, of which the first and the last have a run that succeeds.
        init() {
            for period in [10, 15, 20] { note("period", ["period": period], at: period * 1000, for: 5000) }
            run(1, in: 10)
            run(9, in: 20)
        }

        mutating func note(
            _ function: String, _ numbers: [String: Int], _ other: [String: HistoryValue] = [:], at time: Int,
            for length: Int = 0
        ) {
            let fields = numbers.mapValues { HistoryValue.int(Int64($0)) }.merging(other) { $1 }
            let map = Dictionary(uniqueKeysWithValues: fields.map { (HistoryValue.text($0), $1) })
            lines.call(function, .map(map), from: time, to: time + length)
        }

        mutating func run(
            _ token: Int, in period: Int, _ result: String = "succeeded", isDone: Bool? = nil, at time: Int? = nil
        ) {
            let time = time ?? period * 1000 + token * 100
            note("run-start", ["attempt": token, "token": token, "period": period], at: time)
            if isDone ?? (result == "succeeded") { note("run-done", ["token": token], at: time + 10) }
            note("run-record", ["token": token, "period": period], ["result": .text(result)], at: time + 20)
        }

        mutating func attempt(_ number: Int, in period: Int, exit: Int) {
            note(
                "attempt", ["attempt": number, "period": period, "exit": exit], ["punctual": .bool(true)],
                at: period * 1000)
        }

        func verdict(retries: Bool = false) -> String {
            switch ScheduleChecker.check(lines.operations, retries: retries) {
            case .valid: "valid"
            case .violation(let violation): violation.explanation
            case .unknown(let reason): "unknown: \(reason)"
            }
        }
    }

    @Test func `a second start is valid only as a retry`() {
        var story = Story()
        story.run(2, in: 15, "lost", isDone: true)
        #expect(story.verdict() == "valid")
        story.run(3, in: 15)
        #expect(story.verdict() == "Period 15 had two starts." && story.verdict(retries: true) == "valid")
        #expect(ScheduleChecker.coverage(story.lines.operations)?.retried == 1)
    }

    @Test(arguments: [("succeeded", "has two recorded successes."), ("failed", "had a start after its success.")])
    func `nothing follows the success of a period`(result: String, complaint: String) {
        var story = Story()
        story.run(2, in: 15)
        story.run(3, in: 15, result)
        #expect(story.verdict(retries: true) == "Period 15 " + complaint)
    }

    @Test func `periods never go back`() {
        var story = Story()
        story.run(10, in: 15)
        #expect(story.verdict().contains("out of order"))
    }

    @Test func `a record must agree with what the job and concord have reported`() {
        var stories = [Story(), Story(), Story(), Story()]
        stories[0].run(2, in: 15, isDone: false)
        for number in 1...3 { stories[number].run(2, in: 15, "lost", isDone: true) }
        stories[1].attempt(2, in: 15, exit: 0)
        stories[2].attempt(3, in: 15, exit: 0)
        stories[3].note("run-record", ["token": 2, "period": 15], ["result": .text("succeeded")], at: 16_000)
        for (story, complaint) in zip(
            stories, ["did not finish", "not recorded as a success", "never started", "has changed"])
        {
            #expect(story.verdict().contains(complaint))
        }
    }

    @Test(arguments: [(9000, false), (10_000, true), (19_900, true), (20_100, false)])
    func `a period may lack a run only near a fault`(fault: Int, isValid: Bool) {
        var story = Story()
        story.note("fault", [:], ["name": .text("kill")], at: fault, for: 100)
        #expect(story.verdict() == (isValid ? "valid" : "Period 15 was undisturbed, but had no run."))
    }

    @Test(arguments: ["clock-jump", "kill"])
    func `only a clock fault excuses the periods that a start has jumped over`(fault: String) {
        var story = Story()
        story.run(2, in: 15)
        story.note("period", ["period": 30], at: 30_000, for: 5000)
        story.note("fault", [:], ["name": .text(fault)], at: 22_000, for: 100)
        story.run(10, in: 50, at: 22_050)
        #expect((story.verdict() == "valid") == (fault == "clock-jump"))
    }

    @Test func `with retries, a machine is not skipped after a failure`() {
        var story = Story()
        story.run(2, in: 15, "failed")
        story.attempt(3, in: 15, exit: 124)
        #expect(story.verdict() == "valid" && story.verdict(retries: true).contains("did not try again"))
    }

    @Test func `each job has periods of its own`() {
        var story = Story()
        story.run(2, in: 15)
        story.note("period", ["job": 1, "period": 10], at: 25_000, for: 5000)
        #expect(story.verdict() == "Period 10 was undisturbed, but had no run.")
        story.note("run-start", ["job": 1, "attempt": 11, "token": 11, "period": 10], at: 25_000)
        #expect(story.verdict() == "valid" && ScheduleChecker.coverage(story.lines.operations)?.started == 4)
        story.note("run-start", ["job": 1, "attempt": 12, "token": 12, "period": 10], at: 26_000)
        #expect(story.verdict() == "Period 10 had two starts.")
    }

    @Test(arguments: [("clock-jump", 14_000, true), ("clock-jump", 16_000, false), ("kill", 14_000, false)])
    func `only an earlier clock fault excuses a start before its occurrence`(fault: String, time: Int, isValid: Bool) {
        var story = Story()
        story.note("run-start", ["attempt": 2, "token": 2, "period": 15, "delay_ms": -1], at: 14_999)
        story.note("fault", [:], ["name": .text(fault)], at: time, for: 100)
        #expect(story.verdict() == (isValid ? "valid" : "The run of token 2 started before its occurrence."))
    }

    @Test func `a history that is all faults proves nothing`() {
        var story = Story()
        for period in 5..<14 { story.note("period", ["period": period * 5], at: period * 5000, for: 5000) }
        story.note("fault", [:], ["name": .text("kill")], at: 0, for: 70_000)
        #expect(story.verdict() == "unknown: only 0 of 12 periods were undisturbed")
    }
}
