import ConcordModel

/// A caller's rights at one level, sorted so that checking each of many paths takes one binary search.
struct RightIndex {
    /// No element starts with another, so only the last one that is not above a key can cover it.
    private var prefixes: [[UInt8]] = []

    init(_ rights: [Right], level: Right.Level) {
        let keys = rights.filter { $0.level.rawValue >= level.rawValue }.map(Self.key)
        for key in keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            if let last = prefixes.last, key.starts(with: last) { continue }
            prefixes.append(key)
        }
    }

    /// Ignores the level of `right`.
    func covers(_ right: Right) -> Bool {
        let key = Self.key(right)
        var (low, high) = (0, prefixes.count)
        while low < high {
            let middle = (low + high) / 2
            if key.lexicographicallyPrecedes(prefixes[middle]) { high = middle } else { low = middle + 1 }
        }
        return low > 0 && key.starts(with: prefixes[low - 1])
    }

    private static func key(_ right: Right) -> [UInt8] {
        right.path.isRoot ? [right.scope.rawValue] : [right.scope.rawValue] + right.path.bytes + [Key.separator]
    }
}
