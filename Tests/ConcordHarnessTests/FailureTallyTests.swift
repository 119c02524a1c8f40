import ConcordHarness
import Testing

@Suite struct FailureTallyTests {
    private let tally = FailureTally()

    private func count(_ failures: Int, of requests: Int, member: Int = 0, during fault: Int?) {
        tally.fault = fault
        for number in 0..<requests { tally.count(member: member, sentDuring: fault, hasFailed: number < failures) }
    }

    @Test func `a fault harms only the member that fails requests`() {
        for member in 0..<2 { count(0, of: 100, member: member, during: nil) }
        count(0, of: 100, during: 0)
        count(10, of: 12, member: 1, during: 0)
        #expect(tally.harm(to: 0, by: 0) == nil)
        #expect(tally.harm(to: 1, by: 0)?.failures == 10)
        #expect(tally.harm(to: 1, by: 1) == nil)
    }

    @Test(arguments: [(50, 8, false), (1, 2, false), (500, 60, false), (50, 40, true), (1, 10, true)])
    func `a member that fails without faults must fail clearly more`(calm: Int, during: Int, isHarmed: Bool) {
        count(calm, of: 1000, during: nil)
        count(during, of: 100, during: 0)
        #expect((tally.harm(to: 0, by: 0) != nil) == isHarmed)
    }

    @Test func `a request that overlaps a fault belongs to it`() {
        count(0, of: 10, during: nil)
        tally.fault = 0
        tally.count(member: 0, sentDuring: nil, hasFailed: true)
        tally.fault = nil
        tally.count(member: 0, sentDuring: 0, hasFailed: true)
        #expect(tally.harm(to: 0, by: 0)?.failures == 2)
    }
}
