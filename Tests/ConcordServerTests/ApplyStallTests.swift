import ConcordRaft
import ConcordServer
import Testing

@Suite struct ApplyStallTests {
    @Test func `only a member that has entries to apply and applies none is stalled`() {
        var stall = ApplyStall()
        let steps: [(applied: UInt64, committed: UInt64, now: UInt64, report: UInt64?, shown: UInt64)] = [
            (5, 5, 0, nil, 0), (5, 5, 60_000, nil, 0), (5, 9, 60_000, nil, 0), (6, 9, 69_000, nil, 0),
            (6, 20, 78_999, nil, 9999), (6, 20, 79_000, 10_000, 10_000), (6, 20, 80_000, nil, 11_000),
            (6, 20, 89_000, 20_000, 20_000), (20, 20, 90_000, nil, 0),
        ]
        for step in steps {
            let report = stall.update(
                applied: LogIndex(step.applied), committed: LogIndex(step.committed), now: step.now)
            #expect(report == step.report && stall.milliseconds(now: step.now) == step.shown, "\(step)")
        }
    }
}
