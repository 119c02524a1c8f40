import ConcordSimulator
import Testing

/// A batch has thousands of runs, and a member's disk can hold megabytes.
@Suite struct RunMemoryTests {
    private struct Remains {
        weak var member: AnyObject?
    }

    @Test func `a run frees its members, also those that end with work pending`() throws {
        #expect(try remains(of: 12_000_000_022).count { $0.member != nil } == 0)
    }

    private func remains(of seed: UInt64) throws -> [Remains] {
        let simulation = ClusterSimulation(seed: seed)
        simulation.run()
        let members = try #require(Mirror(reflecting: simulation).descendant("members") as? [AnyObject])
        return members.map { Remains(member: $0) }
    }
}
