import ConcordBytes
import ConcordModel

/// Rights in an order in which a check takes one binary search, however many they are.
package struct RightIndex: Equatable, Sendable {
    /// The rights that have at least each level. None includes another, so only the last one that is not above a needed
    /// right can include it.
    private var byLevel: [[Right]] = []

    init(_ rights: [Right]) {
        let keysOfConsul = Right(.consul, .admin)
        let implied = rights.contains { $0.scope == .auth && $0.includes(keysOfConsul) } ? [keysOfConsul] : []
        let sorted = (rights + implied).sorted(by: RightIndex.precedes)
        for level in Right.Level.allCases {
            var kept: [Right] = []
            for held in sorted where held.level.rawValue >= level.rawValue {
                let right = Right(held.scope, level, held.path)
                if let last = kept.last, last.scope == right.scope, last.includes(right) { continue }
                kept.append(right)
            }
            byLevel.append(kept)
        }
    }

    func includes(_ right: Right) -> Bool {
        let rights = byLevel[Int(right.level.rawValue - Right.Level.read.rawValue)]
        var (low, high) = (0, rights.count)
        while low < high {
            let middle = (low + high) / 2
            if RightIndex.precedes(right, rights[middle]) { high = middle } else { low = middle + 1 }
        }
        return low > 0 && rights[low - 1].includes(right)
    }

    /// A path is compared as if it ended in a separator, so that it comes directly before its descendants.
    private static func precedes(_ left: Right, _ right: Right) -> Bool {
        guard left.scope == right.scope else { return left.scope.rawValue < right.scope.rawValue }
        let (one, other) = (left.path, right.path)
        let common = min(one.count, other.count)
        let order = ByteOrder.compare(one.storage, common, other.storage, common)
        guard order == 0, one.count != other.count else { return order < 0 }
        guard left.scope != .consul, common > 0 else { return one.count < other.count }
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
