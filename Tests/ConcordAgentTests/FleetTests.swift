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

    /// Seed 17 restores an instance while the machine's check waits for its result, and seed 42 removes such a check.
    @Test(arguments: [17, 42] as [UInt64]) func `instances follow the checks of their machine`(seed: UInt64) {
        #expect(MachineLife.run(seed: seed) == nil)
    }

    @Test func `a seed runs the same way twice`() {
        let results = (0..<2).map { _ in Fleet.run(seed: 2, only: [.replacement]) }
        #expect(results[0] == results[1] && results[0].revision > 0)
    }
}
