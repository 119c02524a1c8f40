import ConcordFleet
import Testing

/// `concord-sim --kind fleet` mixes these changes, and adds failing members and lost answers.
@Suite struct FleetTests {
    @Test(arguments: FleetChange.allCases) func `the lists follow the truth`(after change: FleetChange) {
        #expect(Fleet.run(seed: 1, only: [change]).problem == nil)
    }

    @Test func `an instance that failed only because its machine moved outlives its remove_after`() {
        var notes: [String] = []
        #expect(Fleet.run(seed: 17_000_000_065) { notes.append($0) }.problem == nil)
        let events = [
            "move of m1", "unlisted app/m1 at 10.1.0.2", "m1 at 10.1.0.14: attached", " listed app/m1 at 10.1.0.14",
        ]
        let found = notes.drop { !$0.contains(events[0]) }.compactMap { events.first(where: $0.contains) }
        #expect(found.starts(with: events), "the seed no longer has this case")
    }

    @Test func `a new instance outlives its remove_after while the agent's calls get lost`() {
        var notes: [String] = []
        #expect(Fleet.run(seed: 17_000_000_099) { notes.append($0) }.problem == nil)
        let events = ["replacement of m5", "a fails for 10288 ms", " listed app/m5 at 10.1.0.17"]
        let found = notes.drop { !$0.contains(events[0]) }.compactMap { events.first(where: $0.contains) }
        #expect(found.starts(with: events), "the seed no longer has this case")
    }

    @Test func `a seed runs the same way twice`() {
        let results = (0..<2).map { _ in Fleet.run(seed: 2, only: [.replacement]) }
        #expect(results[0] == results[1] && results[0].revision > 0)
    }
}
