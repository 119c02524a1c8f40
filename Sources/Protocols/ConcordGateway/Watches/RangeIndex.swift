package import ConcordModel

/// A watch on a range of keys.
package protocol RangeWatch: AnyObject {
    var lower: Key { get }
    /// The first key after the range.
    var upper: Key { get }
    /// Tells apart the watches of one index.
    var serial: UInt64 { get }
}

/// Finds the watches whose range holds a key. It is a treap by lower bound, in which each node knows the highest upper
/// bound below it.
package struct RangeIndex<Watch: RangeWatch> {
    private final class Node {
        let watch: Watch
        let priority: UInt64
        var reach: Key
        var left: Node?
        var right: Node?

        init(_ watch: Watch, seed: UInt64) {
            self.watch = watch
            reach = watch.upper
            // This is the finalizer of SplitMix64.
            var mixed = watch.serial &* 0x9E37_79B9_7F4A_7C15 &+ seed
            mixed = (mixed ^ mixed >> 30) &* 0xBF58_476D_1CE4_E5B9
            mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
            priority = mixed ^ mixed >> 31
        }

        func updated() -> Node {
            reach = max(watch.upper, left?.reach ?? watch.upper, right?.reach ?? watch.upper)
            return self
        }

        func precedes(_ other: Watch) -> Bool {
            watch.lower == other.lower ? watch.serial < other.serial : watch.lower < other.lower
        }
    }

    private var root: Node?
    /// A client that knew the priorities could choose keys that make the tree a list.
    private let seed: UInt64

    package init(_ gateway: Gateway) { seed = gateway.randomNumber() }

    package var isEmpty: Bool { root == nil }
    package var first: Watch? {
        var node = root
        while let left = node?.left { node = left }
        return node?.watch
    }

    package mutating func insert(_ watch: Watch) {
        let (before, after) = split(root, at: watch)
        root = merge(merge(before, Node(watch, seed: seed)), after)
    }

    package mutating func remove(_ watch: Watch) { root = remove(watch, from: root) }

    /// Visits the watches that hold a key in order, until `visit` returns false.
    /// - Parameter last: where an earlier search has stopped. It need not be in the index any more.
    /// - Returns: whether all were visited.
    @discardableResult package func forEach(holding key: Key, after last: Watch? = nil, while visit: (Watch) -> Bool)
        -> Bool
    {
        forEach(holding: key, after: last, below: root, visit)
    }

    package var all: [Watch] {
        var all: [Watch] = []
        func list(_ node: Node?) {
            guard let node else { return }
            list(node.left)
            all.append(node.watch)
            list(node.right)
        }
        list(root)
        return all
    }

    private func forEach(holding key: Key, after last: Watch?, below start: Node?, _ visit: (Watch) -> Bool) -> Bool {
        var (next, last) = (start, last)
        while let node = next, key < node.reach {
            next = node.right
            if let last, node.watch === last || node.precedes(last) { continue }
            guard forEach(holding: key, after: last.take(), below: node.left, visit) else { return false }
            guard node.watch.lower <= key else { break }
            if key < node.watch.upper, !visit(node.watch) { return false }
        }
        return true
    }

    private func split(_ node: Node?, at watch: Watch) -> (before: Node?, after: Node?) {
        guard let node else { return (nil, nil) }
        if node.precedes(watch) {
            let parts = split(node.right, at: watch)
            node.right = parts.before
            return (node.updated(), parts.after)
        }
        let parts = split(node.left, at: watch)
        node.left = parts.after
        return (parts.before, node.updated())
    }

    private func merge(_ before: Node?, _ after: Node?) -> Node? {
        guard let before, let after else { return before ?? after }
        if before.priority > after.priority {
            before.right = merge(before.right, after)
            return before.updated()
        }
        after.left = merge(before, after.left)
        return after.updated()
    }

    private func remove(_ watch: Watch, from node: Node?) -> Node? {
        guard let node else { return nil }
        if node.watch === watch { return merge(node.left, node.right) }
        if node.precedes(watch) {
            node.right = remove(watch, from: node.right)
        } else {
            node.left = remove(watch, from: node.left)
        }
        return node.updated()
    }
}
