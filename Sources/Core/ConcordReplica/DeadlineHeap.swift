/// A binary min-heap of ids by deadline. Ties are broken by id to keep the order deterministic.
struct DeadlineHeap: Sendable {
    private var entries: [(deadline: UInt64, id: UInt64)] = []

    var first: (UInt64, UInt64)? { entries.first }
    var count: Int { entries.count }

    init() {}

    init(_ entries: [(UInt64, UInt64)]) {
        self.entries = entries
        for parent in (0..<entries.count / 2).reversed() { siftDown(from: parent) }
    }

    private func precedes(_ left: Int, _ right: Int) -> Bool {
        (entries[left].deadline, entries[left].id)
            < (entries[right].deadline, entries[right].id)
    }

    mutating func insert(_ deadline: UInt64, _ id: UInt64) {
        entries.append((deadline, id))
        var child = entries.count - 1
        while child > 0, precedes(child, (child - 1) / 2) {
            entries.swapAt(child, (child - 1) / 2)
            child = (child - 1) / 2
        }
    }

    mutating func removeFirst() {
        entries.swapAt(0, entries.count - 1)
        entries.removeLast()
        siftDown(from: 0)
    }

    /// Takes linear time, so call it only when most entries are stale.
    mutating func keep(where isCurrent: (_ deadline: UInt64, _ id: UInt64) -> Bool) {
        self = DeadlineHeap(entries.filter { isCurrent($0.deadline, $0.id) })
    }

    private mutating func siftDown(from position: Int) {
        var parent = position
        while true {
            var least = parent
            for child in [2 * parent + 1, 2 * parent + 2] where child < entries.count && precedes(child, least) {
                least = child
            }
            guard least != parent else { return }
            entries.swapAt(parent, least)
            parent = least
        }
    }
}
