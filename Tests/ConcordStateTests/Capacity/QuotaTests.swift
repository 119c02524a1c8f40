import ConcordBytes
import ConcordModel
import ConcordState
import Testing

@Suite struct QuotaTests {
    private static let spaces = ["/", "etcd:", "consul:"]
    private var state = StateMachine.withQuotas

    @Test(arguments: spaces) mutating func `a prefix at its quota is refused, and its neighbours are not`(space: String)
        throws
    {
        try state.limit("\(space)a/", bytes: 1000)
        #expect(state.write("\(space)a/x", bytes: 500).code == nil)
        let before = state.revision
        #expect(
            state.write("\(space)a/y", bytes: 500).refusal?.quotaText
                == "the quota of \(space)a/ allows only 1000 bytes")
        #expect(state.write("\(space)a/x", bytes: 1000).code == .overQuota && state.revision == before)
        for other in Self.spaces.map({ "\($0)ab/y" }) + Self.spaces.filter({ $0 != space }).map({ "\($0)a/y" }) {
            #expect(state.write(other, bytes: 5000).code == nil)
        }
        state.erase("\(space)a/x")
        #expect(state.write("\(space)a/y", bytes: 500).code == nil)
    }

    @Test(arguments: spaces) mutating func `a prefix that is above a new quota may shrink but not grow`(space: String)
        throws
    {
        for key in ["x", "y"] { state.write("\(space)a/\(key)", bytes: 500) }
        try state.limit("\(space)a/", bytes: 100, keys: 1)
        let codes = [("x", 500), ("x", 400), ("x", 401)].map { state.write("\(space)a/\($0)", bytes: $1).code }
        #expect(codes == [nil, nil, .overQuota])
        #expect(state.write("\(space)a/z").refusal?.setting == .stateNodesMax)
    }

    @Test mutating func `a write keeps every quota around it, and its parents and the prefix's own node count`() throws
    {
        try state.limit("/a", keys: 4)
        try state.limit("/a/b/", keys: 3)
        #expect(state.write("/a/b/c/d/e").refusal?.lock == Key(text: "/a/"))
        #expect(state.write("/a/b/c/d").code == nil && state.quotas.map(\.keys) == [4, 3])
        #expect([state.sequential("/a"), state.increment("/a/n")].map(\.code) == [.overQuota, .overQuota])
        try state.limit("/a/")
        #expect(state.write("/a/n").code == nil && state.write("/a/b/n").code == .overQuota)
        #expect(try state.limit("/a/").code == .notFound)
    }

    @Test mutating func `the writes of a transaction add up, and a refused one counts nothing`() throws {
        for space in Self.spaces { try state.limit("\(space)a/", keys: 2) }
        state.write("/a")
        let keys = ["a/1", "a/2", "a/3"].map { Array($0.utf8) }
        let native = keys.map {
            Transaction.Step.write(.put(PutOperation(key: Key([0x2F] + $0), value: [])), tokens: [])
        }
        let operations: [Operation] = [
            .transaction(Transaction(comparisons: [], success: native, failure: [])),
            .etcd(.transaction(EtcdTransaction(then: keys.map { .put(EtcdPut($0, [])) }))),
            .consul(.transaction(keys.map { ConsulStep(.set, $0) })),
        ]
        #expect(operations.map { state.perform($0).code } == [.overQuota, .overQuota, .overQuota])
        #expect(state.quotas.map(\.keys) == [1, 0, 0])
    }

    @Test(arguments: spaces) mutating func `overwrites are held to their pace, and deleting always works`(space: String)
        throws
    {
        try state.limit("\(space)a/", written: 60_000)
        var count = 0
        for second in 0..<600 as Range<UInt64> {
            state.beginEntry(epoch: Epoch(1), clock: second * 1000)
            if state.write("\(space)a/x", bytes: 9800 + count % 2).code == nil { count += 1 }
        }
        // The allowance of ten minutes, and of one more as a burst.
        #expect((65...67).contains(count))
        for size in 9700..<9710 { state.write("\(space)a/x", bytes: size) }
        #expect(state.write("\(space)a/x").code == .overQuota)
        #expect(state.erase("\(space)a/x").code == nil && state.write("\(space)b").code == nil)
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    mutating func `the counters equal a count of the tree, also after loading an image`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        func name() -> String {
            Self.spaces[Int(random.below(3))]
                + (0...random.below(3)).map { _ in ["a", "a-", "b"][Int(random.below(3))] }.joined(separator: "/")
        }
        for step in 0..<300 as Range<UInt64> {
            state.beginEntry(epoch: Epoch(1), clock: step * 100)
            let before = state.quotas
            switch random.below(10) {
            case 0:
                try state.limit(
                    name(), bytes: random.below(2) * 900, keys: random.below(6), written: random.below(2) * 9000)
            case 1: state.erase(name())
            default:
                state.write(name(), bytes: Int(random.below(200)))
                for (old, new) in zip(before, state.quotas) {
                    #expect(new.bytes <= max(old.bytes, new.quota.bytesMax) || new.quota.bytesMax == 0)
                    #expect(new.keys <= max(old.keys, new.quota.keysMax) || new.quota.keysMax == 0)
                }
            }
        }
        for use in state.quotas {
            let counted = try state.usage(use.quota.prefix.text).total
            #expect((use.keys, use.bytes) == (counted.keys, counted.bytes), "\(use.quota.prefix.text)")
        }
        expectConsistent(state)
        #expect(try state.reloaded().quotas == state.quotas && !state.quotas.isEmpty)
    }

    @Test func `below its feature level there is no quota`() throws {
        var old = StateMachine.withLeases
        #expect(try old.limit("/a/", keys: 1).code == .featureLevelTooLow)
    }
}
