import ConcordFleet
import Testing

/// `concord-sim --kind fleet` mixes these changes, and adds failing members and lost answers.
@Suite struct FleetTests {
    @Test(arguments: FleetChange.allCases) func `the lists follow the truth`(after change: FleetChange) {
        #expect(Fleet.run(seed: 1, only: [change]).problem == nil)
    }

    @Test func `the cluster follows one machine's files, programs and absences`() {
        #expect(MachineLife.run(seed: 1, only: [.badStart, .absence, .restore]) == nil)
    }

    @Test func `a seed runs the same way twice`() {
        let results = (0..<2).map { _ in Fleet.run(seed: 2, only: [.replacement]) }
        #expect(results[0] == results[1] && results[0].revision > 0)
    }
}
