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

    @Test func `a witness that first tried a machine after its death knows it once it has returned`() {
        let result = Years.run(seed: 21_000_000_002, only: [.mostFallSilent(.newcomers), .mostFallSilent(.witnesses)])
        #expect(result.problem == nil)
    }
}
