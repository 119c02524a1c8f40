import ConcordBytes
import ConcordState

// Compares the index and its pages with plain arrays.
extension StateScenario {
    /// Every element refers to one of these, which shows whether a container has released all that was removed.
    private final class Witness: Sendable {}

    private struct Entry: IndexedRecord, Blankable {
        var keyBytes: [UInt8] = []
        var number = 0
        var witness: Witness?

        var keyCount: Int { keyBytes.count }
        static var blank: Entry { Entry() }

        /// Keys sort like their numbers. Some are prefixes of others, and some differ only after many equal bytes.
        static func key(_ number: Int) -> [UInt8] {
            let head = [UInt8(number >> 18), UInt8(number >> 10 & 255), UInt8(number >> 2 & 255)]
            return head
                + (number & 3 == 0 ? [] : number & 3 == 1 ? [0] : [0, 0, 0, 0, 0, 0, 0, 0, 0, UInt8(number & 3)])
        }
    }

    func checkIndex(keysCount count: Int, isDescending: Bool = false) throws {
        var (index, witness) = (OrderedIndex<Entry>(), Witness())
        var isPresent = [Bool](repeating: false, count: count)
        // A prime above the count visits every number once.
        let stride = isDescending ? count - 1 : draw([1, count - 1, 104_729, 104_729])
        for turn in 0..<count {
            let number = (turn + (stride == 1 ? 0 : 1)) * stride % count
            let entry = Entry(keyBytes: Entry.key(number), number: number, witness: witness)
            if stride == 1 { index.append(entry) } else { index.insert(entry) }
            isPresent[number] = true
        }
        for round in 0..<(isDescending ? 4 : 10) {
            let first = below(count)
            let range = first...min(count - 1, first + below(count / draw([3, 3, 30])))
            let (copy, before) = (index, range.filter { isPresent[$0] })
            var removed: [Int] = []
            switch isDescending ? 0 : round % 4 {
            case 0, 2:
                index.remove(from: Entry.key(first), through: Entry.key(range.upperBound)) { removed.append($0.number) }
            case 1: removed = range.reversed().compactMap { index.remove(Entry.key($0))?.number }.reversed()
            default:
                for number in range where !isPresent[number] {
                    index.insert(Entry(keyBytes: Entry.key(number), number: number, witness: witness))
                    isPresent[number] = true
                }
            }
            for number in removed { isPresent[number] = false }
            try require(removed == before || !isDescending && round % 4 == 3, "the index removed \(removed.count) keys")
            let kept = copy.count(from: Entry.key(first), before: Entry.key(range.upperBound + 1))
            try expect(Int(kept), before.count, "the keys in a copy of the index")
            for number in [first, range.upperBound, below(count)] { try probe(index, at: number, isPresent) }
        }
        var cursor = index.start
        let present = isPresent.indices.filter { isPresent[$0] }
        for number in present {
            try require(index.record(at: cursor)?.number == number, "the index does not list \(number)")
            index.advance(&cursor)
        }
        try require(index.record(at: cursor) == nil && index.count == present.count, "the index has more keys")
        var removed = 0
        index.remove(from: [], through: [255]) { _ in removed += 1 }
        try require(removed == present.count && index.count == 0, "the index is not empty")
        try require(withExtendedLifetime(index) { isKnownUniquelyReferenced(&witness) }, "the index keeps removed keys")
    }

    private func probe(_ index: OrderedIndex<Entry>, at number: Int, _ isPresent: [Bool]) throws {
        let (key, end) = (Entry.key(number), min(isPresent.count, number + below(400)))
        let found = [index.record(key), index.record(at: index.seek(key)), index.last(before: key)].map { $0?.number }
        let expected = [
            isPresent[number] ? number : nil, isPresent[number...].firstIndex(of: true),
            isPresent[..<number].lastIndex(of: true),
        ]
        try expect(found, expected, "the keys at, from and before \(number)")
        let (count, limit) = (isPresent[number..<end].count { $0 }, 1 + below(100))
        try expect(Int(index.count(from: key, before: Entry.key(end))), count, "the keys from \(number) to \(end)")
        let limited = Int(index.count(from: key, before: Entry.key(end), limit: UInt64(limit)))
        try require(limited >= min(count, limit) && limited < limit + 64, "a count to \(limit) stopped at \(limited)")
    }

    /// Removals keep the leaves a quarter full. A count with a limit of 1 ends with its leaf, and so shows its size.
    func checkLeaves() throws {
        var (index, left) = (OrderedIndex<Entry>(), Array(0..<250))
        for number in left { index.append(Entry(keyBytes: Entry.key(number))) }
        while left.count > 40 { index.remove(Entry.key(left.remove(at: below(left.count)))) }
        while let first = left.first {
            let size = Int(index.count(from: Entry.key(first), before: [255], limit: 1))
            try require(size >= min(16, left.count), "a leaf has only \(size) keys")
            left.removeFirst(size)
        }
    }

    func checkPages() throws {
        var (queue, array, witness) = (PagedQueue<Entry>(), PagedArray<Entry>(), Witness())
        // The table above the pages is full after 16,384 slots.
        for number in 1...(seed % 8 == 0 ? 17_000 : 300) {
            queue.append(Entry(number: number, witness: witness))
            guard number % 50 == 0 else { continue }
            for _ in 0..<below(Int(queue.count)) { queue.removeFirst() }
            let kept = queue.first + random.below(queue.count)
            try require(queue[kept].number == kept && queue.next == number + 1, "the queue has lost \(kept)")
        }
        while !queue.isEmpty { queue.removeFirst() }
        for count in [70 + below(60), 200, 150] {
            let slots = (0..<count).map { array.insert(Entry(number: $0, witness: witness)) }
            try expect(slots.map { array[$0].number }, Array(0..<count), "the elements of an array")
            try require(array.count == count && slots.allSatisfy { $0 < 200 }, "an array does not reuse its slots")
            for slot in slots { array.remove(slot) }
        }
        let isReleased = withExtendedLifetime((queue, array)) { isKnownUniquelyReferenced(&witness) }
        try require(isReleased, "a page keeps a removed element")
    }
}
