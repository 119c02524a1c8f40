import ConcordHarness
import Testing

@Suite struct FaultConditionsTests {
    private func conditions(_ shape: PartitionShape, of count: Int) -> FaultConditions {
        var random = RunRandom(seed: 1)
        return FaultConditions(cuts: shape.cuts(among: Array(0..<count), &random))
    }

    @Test(arguments: [([], [0, 1, 2]), ([1], [0, 2]), ([0, 1], [])])
    func `each running member must make progress while a quorum runs`(down: [Int], promised: [Int]) {
        #expect(FaultConditions(down: down).promisedMembers(of: 3) == promised)
    }

    @Test(arguments: [
        (PartitionShape.leaderAlone, 3, [1, 2]), (.oneWay, 3, [1, 2]), (.halves, 5, [2, 3, 4]), (.bridge, 3, [0]),
        (.bridge, 5, [0]), (.ring, 3, []), (.ring, 5, []),
    ])
    func `a partition promises progress to the members that reach any leader`(
        shape: PartitionShape, count: Int, promised: [Int]
    ) {
        #expect(conditions(shape, of: count).promisedMembers(of: count) == promised)
    }

    @Test func `two faults that each leave a quorum may leave none together`() {
        let isolation = conditions(.leaderAlone, of: 3)
        #expect(isolation.adding(FaultConditions(down: [0])).promisedMembers(of: 3) == [1, 2])
        #expect(isolation.adding(FaultConditions(down: [1])).promisedMembers(of: 3) == [])
    }

    @Test func `an impaired member may go on leading across a bridge, unlike a dead one`() {
        let bridge = conditions(.bridge, of: 3)
        #expect(bridge.adding(FaultConditions(impaired: [2])).promisedMembers(of: 3) == [0])
        #expect(bridge.adding(FaultConditions(down: [2])).promisedMembers(of: 3) == [0, 1])
        #expect(FaultConditions(impaired: [2]).promisedMembers(of: 3) == [0, 1])
    }
}
