import ConcordReplica
import ConcordSimulator
import Testing

/// Runs the situations in which seeds have found faults.
///
/// A change of the product or the simulator can change what a seed does. If one no longer reaches its case, run a
/// batch of its kind: `concord-sim --seeds A..B` prints the first seed that has reached each. For the case with
/// scripted faults, try the following seeds here.
@Suite(.optimized) struct RegressionTests {
    @Test(arguments: RareCase.allCases) func `a run that reaches the case is clean`(_ rareCase: RareCase) {
        let result = SeedResult.run(rareCase.plan(seed: rareCase.seed))
        #expect(result.problems == [])
        #expect(result.coverage.rareCases.contains(rareCase), "seed \(rareCase.seed) no longer reaches its case")
    }
}

extension RareCase {
    fileprivate var seed: UInt64 {
        switch self {
        case .readOnlyCluster: 4
        case .voteSplitInBadWorld: 12_000_000_002
        case .splitAfterHungFirstWrite: 12_000_000_094
        case .rivalGoneAfterHang: 138
        case .delayedMessageAtHealing: 34
        case .doctorBeyondLimit: 4_000_000_016
        case .clientsAtStrandedMember: 220
        case .reconnectWhileDisksAreFull: 73
        case .diskFreedDuringPause: 315
        case .catchUpFromSlowDisk: 499
        case .leaderWithSlowClock: 979
        case .equalWrites: 8
        case .leaderOfOtherCluster: 2032
        case .stopOutOfTime: 12_041_677_322
        }
    }

    /// One case is too rare for random faults.
    fileprivate func plan(seed: UInt64) -> SimulationPlan {
        var plan = SimulationPlan(seed: seed)
        if self == .readOnlyCluster {
            plan.snapshots.logBytes = 64 << 20
            plan.script(isolations(until: 7000) + [(.badMemory, 2050)], lasting: 7000)
        }
        return plan
    }

    /// Equal faults overlap, so the same links stay cut.
    private func isolations(until end: UInt64) -> [(FaultClass, milliseconds: UInt64)] {
        stride(from: 1000, to: end, by: 100).map { (.isolation, $0) }
    }
}

extension SimulationPlan {
    /// Gives three members these faults, which all make the same random choices.
    fileprivate mutating func script(_ wanted: [(FaultClass, milliseconds: UInt64)], lasting milliseconds: UInt64) {
        members = 3
        classes = Set(wanted.map(\.0))
        faultyMicroseconds = milliseconds * 1000
        guard let first = faults.first else { return }
        faults = wanted.map { faultClass, time in
            var fault = first
            fault.faultClass = faultClass
            fault.time = time * 1000
            return fault
        }
    }
}
