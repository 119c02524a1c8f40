import ConcordReplica
import Testing

@Suite struct FairQueueTests {
    private var queue = FairQueue<String>()

    /// The first letter of a name is its caller.
    private mutating func add(_ names: String..., bytes: Int) {
        for name in names { queue.append(name, bytes: bytes, caller: Array(name.utf8.prefix(1))) }
    }

    private mutating func drain(large: Bool = true, atMost limit: Int = .max) -> [String] {
        var names: [String] = []
        while let next = queue.popFirst(large: large, atMost: limit) { names.append(next.element) }
        return names
    }

    @Test mutating func `callers take turns, and each keeps its order`() {
        add("a1", "a2", "a3", "b1", "c1", "b2", bytes: 10)
        #expect(drain() == ["a1", "b1", "c1", "a2", "b2", "a3"])
    }

    @Test mutating func `small requests pass large ones, but do not starve them`() {
        add("aX", "aY", bytes: 12_000)
        add("a1", "a2", "a3", "a4", "a5", "a6", bytes: 4000)
        #expect(drain() == ["a1", "a2", "aX", "a3", "a4", "a5", "aY", "a6"])
    }

    @Test mutating func `a request stays while its size is not allowed`() {
        add("aX", bytes: 12_000)
        add("a1", "a2", "a3", bytes: 4000)
        #expect(drain(large: false) == ["a1", "a2", "a3"])
        #expect(drain(atMost: 11_999) == [])
        #expect(drain() == ["aX"])
    }

    @Test mutating func `a removal keeps the order of the rest`() {
        add("a1", "a2", "a3", "b1", "c2", bytes: 10)
        #expect(queue.remove { $0.hasSuffix("1") } == ["a1", "b1"])
        #expect(queue.count == 3)
        #expect(drain() == ["a2", "c2", "a3"])
    }
}
