import ConcordFleet
import Testing

/// `concord-sim --kind days` mixes these rules, with longer times and more faults.
@Suite struct DaysTests {
    @Test(arguments: TimedRule.allCases) func `a rule acts neither early nor late`(_ rule: TimedRule) {
        let result = Days.run(seed: 1, only: rule)
        #expect(result.problem == nil)
        #expect(result.judged.contains(rule))
    }

    @Test func `made-up jobs start and are reported as a scan of the minutes predicts`() throws {
        #expect(try JobTrial.run(seed: 1, jobsCount: 2) > 0)
    }
}
