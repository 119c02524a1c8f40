import ConcordFleet
import Testing

/// `concord-sim --kind takeovers` runs more of these seeds.
@Suite struct TakeoverTests {
    @Test func `old members give way, and clients stay with the successor, in every case`() {
        var reached: Set<TakeoverCase> = []
        for seed in UInt64(1)...30 where reached.count < TakeoverCase.allCases.count {
            let result = Takeovers.run(seed: seed)
            #expect(result.problem == nil)
            reached.formUnion(result.reached)
        }
        #expect(reached == Set(TakeoverCase.allCases))
    }
}
