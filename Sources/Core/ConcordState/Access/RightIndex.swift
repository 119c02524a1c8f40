import ConcordBytes
import ConcordModel

/// Rights in an order in which a check takes one binary search, however many they are.
struct RightIndex: Sendable {
    /// For each scope and level, the paths of the rights that have at least that level. None includes another, so only
    /// the last one that is not above a needed path can include it.
    private var paths = [[Key]](repeating: [], count: Right.Scope.allCases.count * 3)

    init(_ rights: [Right]) {
        let keysOfConsul = Right(.consul, .admin)
        let implied = rights.contains { $0.scope == .auth && $0.includes(keysOfConsul) } ? [keysOfConsul] : []
        let sorted = (rights + implied).sorted {
            $0.scope == $1.scope
                ? RightIndex.precedes($0.path, $1.path, in: $0.scope) : $0.scope.rawValue < $1.scope.rawValue
        }
        for held in sorted {
            for level in Right.Level.allCases where level.rawValue <= held.level.rawValue {
                let list = RightIndex.list(held.scope, level)
                if let last = paths[list].last, RightIndex.covers(last, held.path, in: held.scope) { continue }
                paths[list].append(held.path)
            }
        }
    }

    func includes(_ right: Right) -> Bool { includes(right.scope, right.level, right.path) }

    @inline(__always) func includes(_ scope: Right.Scope, _ level: Right.Level, _ path: Key) -> Bool {
        let list = RightIndex.list(scope, level)
        var (low, high) = (0, paths[list].count)
        while low < high {
            let middle = (low + high) / 2
            if RightIndex.covers(paths[list][middle], path, in: scope) { return true }
            if RightIndex.precedes(path, paths[list][middle], in: scope) { high = middle } else { low = middle + 1 }
        }
        return false
    }

    @inline(__always) private static func list(_ scope: Right.Scope, _ level: Right.Level) -> Int {
        Int(scope.rawValue - 1) * 3 + Int(level.rawValue - 1)
    }

    /// Follows `Right.includes`.
    private static func covers(_ held: Key, _ path: Key, in scope: Right.Scope) -> Bool {
        guard held.count <= path.count, ByteOrder.compare(held.storage, held.count, path.storage, held.count) == 0
        else {
            return false
        }
        return held.isRoot || held.count == path.count || path.storage[held.count] == Key.separator || scope == .consul
    }

    /// A path is compared as if it ended in a separator, so that it comes directly before its descendants.
    private static func precedes(_ one: Key, _ other: Key, in scope: Right.Scope) -> Bool {
        let common = min(one.count, other.count)
        let order = ByteOrder.compare(one.storage, common, other.storage, common)
        guard order == 0, one.count != other.count else { return order < 0 }
        guard scope != .consul, common > 0 else { return one.count < other.count }
        return one.count < other.count ? Key.separator <= other.storage[common] : one.storage[common] < Key.separator
    }
}

/// The keys that some rights allow etcd's clients to read and to write.
struct EtcdRanges: Sendable {
    private(set) var readable = EtcdRangeSet()
    private(set) var writable = EtcdRangeSet()

    /// Whoever manages tokens could take any right. The role `admin` is frozen, and has no other claim to etcd's keys.
    init(_ rights: [Right]) {
        for held in rights {
            let right = held == Right(.auth, .admin) ? Right.allOfEtcd : held
            guard right.scope == .etcd else { continue }
            if !right.isWriteOnly { readable.insert(right.range) }
            if right.level != .read { writable.insert(right.range) }
        }
    }

    subscript(level: Right.Level) -> EtcdRangeSet { level == .read ? readable : writable }

    mutating func formUnion(_ other: EtcdRanges) {
        readable.formUnion(other.readable)
        writable.formUnion(other.writable)
    }
}
