import ConcordModel
import ConcordState
import Testing

@Suite struct UsageTests {
    private var state = StateMachine.withQuotas

    @Test mutating func `the key spaces add up to the state and its history`() throws {
        for name in ["/a/b", "/gone/c", "etcd:/r/p", "consul:k"] {
            for size in 1...3 { state.write(name, bytes: size * 100) }
        }
        state.erase("/gone")
        state.acquire("/lock", state.grant())
        let (total, rows) = try state.usage(nil)
        #expect(Set(rows.map(\.name)) == ["/", "etcd:", "consul:", "locks", "leases"])
        #expect(rows.reduce(into: Usage()) { $0.add($1.usage) } == total)
        #expect((total.bytes, total.historyBytes) == (state.stateBytes, state.historyBytes))
    }

    @Test mutating func `a subtree is one row with its own node, although a neighbour sorts into it`() throws {
        for (name, size) in [("/a/x", 3000), ("/a-b", 1000), ("/a/y/z", 0), ("/gone/x", 500)] {
            state.write(name, bytes: size)
        }
        state.erase("/gone")
        let rows = try state.usage("/").rows
        #expect(rows.map(\.name) == ["/a/", "/a-b", "/gone/"] && rows.map(\.usage.keys) == [4, 1, 0])
        #expect(rows.map(\.isPrefix) == [true, false, true] && rows[2].usage.historyBytes > 500)
        #expect(try state.usage("/a").total == rows[0].usage)
    }

    @Test mutating func `flat keys are grouped up to their next slash`() throws {
        for (name, size) in [("app/x", 900), ("app/y/z", 0), ("apple", 500), ("b", 0)] {
            state.write("consul:\(name)", bytes: size)
        }
        #expect(try state.usage("consul:ap").rows.map(\.name) == ["consul:app/", "consul:apple"])
    }

    @Test mutating func `the largest of very many keys are found wherever they sort`() throws {
        let third = Sweep.size(10_000, debug: 1000)
        for number in 0..<3 * third {
            state.write("etcd:\(100_000 + number)", bytes: number % third == 7 ? 9000 + number : number % 50)
        }
        let (total, rows) = try state.usage("etcd:", limit: 3)
        let largest = [2, 1, 0].map { "etcd:\(100_007 + $0 * third)" }
        #expect(rows.map(\.name) == largest && total.keys == UInt64(3 * third))
    }

    @Test(arguments: ["a", "", "locks:/a/", "services:web", "kv:a", "other:/a"])
    func `a prefix names a key space and, in a tree, an absolute path`(text: String) {
        #expect((KeyPrefix(text: Array(text.utf8)) != nil) == text.isEmpty)
    }
}
