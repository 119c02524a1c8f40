import ConcordFleet
import Testing

/// `concord-sim --kind years` mixes these events, in all their forms.
@Suite struct YearsTests {
    private static let events: [YearsEvent] = [
        .expiry(.agent, .never), .expiry(.certificate, .sloppy), .rotation(.anonymous, .late), .newMembers(.memory),
        .restore(beforeRotationOf: .agent), .restore(beforeRotationOf: .program), .mostFallSilent(.witnesses),
        .mostFallSilent(.inTouch), .outage(.fail),
        .twin, .backupsFail(inSilence: true),
    ]

    @Test(arguments: events) func `the lists and the doctor follow the truth`(after event: YearsEvent) {
        let result = Years.run(seed: 1, only: [event])
        #expect(result.problem == nil)
        #expect(result.events == [event] && result.daysCount >= 183)
    }
}
