package import ConcordReference

/// The result of running one seed.
package struct SeedResult: Sendable {
    package var seed: UInt64
    package var problems: [String]
    package var eventHash: UInt64
    package var virtualMicroseconds: UInt64
    package var eventsCount: UInt64
    package var operationsCount: Int
    package var coverage: Coverage
    package var shapes: ShapeCoverage

    package init(of simulation: ClusterSimulation) {
        seed = simulation.plan.seed
        problems = simulation.problems
        eventHash = simulation.eventHash
        virtualMicroseconds = simulation.now
        eventsCount = simulation.eventsCount
        operationsCount = simulation.operationsCount
        coverage = simulation.coverage
        shapes = simulation.shapes
    }

    /// The result of a scenario, which has neither virtual time nor faults.
    package init(scenario seed: UInt64, stepsCount: Int, problems: [String]) {
        self.seed = seed
        self.problems = problems
        eventHash = 0
        virtualMicroseconds = 0
        eventsCount = 0
        operationsCount = stepsCount
        coverage = Coverage()
        shapes = ShapeCoverage()
    }

    package static func run(_ plan: SimulationPlan) -> SeedResult {
        let simulation = ClusterSimulation(plan: plan)
        simulation.run()
        return SeedResult(of: simulation)
    }
}

/// The combined results of many seeds.
package struct SwarmSummary: Sendable {
    package private(set) var seeds = 0
    package private(set) var failed: [SeedResult] = []
    package private(set) var coverage = Coverage()
    package private(set) var virtualMicroseconds: UInt64 = 0
    package private(set) var eventsCount: UInt64 = 0
    package private(set) var operationsCount = 0
    package private(set) var shapes = ShapeCoverage()
    /// The lowest seed that has reached each case.
    package private(set) var rareSeeds: [RareCase: UInt64] = [:]
    private var kind = SeedKind.tree

    package init() {}

    package mutating func add(_ result: SeedResult) {
        seeds += 1
        kind = SeedKind(of: result.seed)
        if !result.problems.isEmpty { failed.append(result) }
        coverage.add(run: result.coverage)
        for rareCase in result.coverage.rareCases {
            rareSeeds[rareCase] = min(rareSeeds[rareCase] ?? .max, result.seed)
        }
        shapes.merge(result.shapes)
        virtualMicroseconds += result.virtualMicroseconds
        eventsCount += result.eventsCount
        operationsCount += result.operationsCount
    }

    /// Descriptions of what the seeds failed to cover.
    package var gaps: [String] {
        switch kind {
        case .tree: coverage.gaps
        case .api: shapes.gaps
        default: coverage.gaps(among: kind.situations)
        }
    }

    package var virtualHours: Double { Double(virtualMicroseconds) / 3.6e9 }
}
