import ConcordBytes

/// Keys as etcd's protocol names them.
package struct EtcdRange: Hashable, Sendable {
    package var key: [UInt8]
    /// The first key after the range. Empty stands for `key` alone, and a single zero for all keys from `key` on.
    package var end: [UInt8]

    package init(_ key: [UInt8], end: [UInt8] = []) {
        self.key = key
        self.end = end
    }

    package init(prefix: [UInt8]) {
        key = prefix
        guard let last = prefix.lastIndex(where: { $0 < 0xFF }) else {
            end = [0]
            return
        }
        end = Array(prefix[...last])
        end[last] += 1
    }

    package var isSingle: Bool { end.isEmpty }
    package var isEndless: Bool { end == [0] }

    /// The bounds of the nodes that hold these keys. They need no special cases, since every such node is below both.
    package var lower: [UInt8] { EtcdRange.stored(key) }
    package var upper: [UInt8] { isSingle ? lower + [0] : isEndless ? [Key.etcdMark + 1] : EtcdRange.stored(end) }

    package static func stored(_ key: [UInt8]) -> [UInt8] {
        [UInt8](atMost: 1 + key.count) {
            $0.write(Key.etcdMark)
            $0.writeRaw(key)
        }
    }
}

/// A union of ranges, which answers in logarithmic time.
package struct EtcdRangeSet: Sendable {
    /// Sorted, and neither overlapping nor touching.
    private var spans: [(lower: Key, upper: Key)] = []

    package init() {}

    package var isEmpty: Bool { spans.isEmpty }

    package mutating func insert(_ range: EtcdRange) { insert(Key(range.lower), Key(range.upper)) }

    package mutating func formUnion(_ other: EtcdRangeSet) {
        for span in other.spans { insert(span.lower, span.upper) }
    }

    package func covers(_ range: EtcdRange) -> Bool {
        end(ofSpanAround: range.lower).map { Key(range.upper) <= $0 } ?? false
    }

    /// The same as `covers(EtcdRange(key))`, without building the bounds.
    package func contains(_ key: [UInt8]) -> Bool {
        func isAbove(_ bound: Key) -> Bool {
            bound.storage[0] > Key.etcdMark
                || ByteOrder.compare(bound.storage, from: 1, bound.count - 1, key, key.count) > 0
        }
        let position = firstPosition { isAbove($0.upper) }
        return position < spans.count && !isAbove(spans[position].lower)
    }

    /// Returns where the union ends, starting from a node's key, or `nil` if it does not contain that key.
    package func end(ofSpanAround stored: [UInt8]) -> Key? {
        let key = Key(stored)
        let position = firstPosition { $0.upper > key }
        return position < spans.count && spans[position].lower <= key ? spans[position].upper : nil
    }

    private mutating func insert(_ lower: Key, _ upper: Key) {
        guard lower < upper else { return }
        let touched = firstPosition { $0.upper >= lower }..<firstPosition { $0.lower > upper }
        let merged = (min(lower, spans[touched].first?.lower ?? lower), max(upper, spans[touched].last?.upper ?? upper))
        spans.replaceSubrange(touched, with: [merged])
    }

    @inline(__always) private func firstPosition(where holds: ((lower: Key, upper: Key)) -> Bool) -> Int {
        var (low, high) = (0, spans.count)
        while low < high {
            let middle = (low + high) / 2
            if holds(spans[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
