import ConcordBytes

/// The inner nodes of an `OrderedIndex`, which map a key to the slot of its leaf.
///
/// They are not generic, so that the compiler emits their code once instead of once for each record type. Insertion
/// splits branches top-down; removal merges them bottom-up.
struct IndexBranches: Sendable {
    /// Two adjacent leaves, which are the children at `position` and `position + 1` of the branch `parent`.
    struct Siblings {
        let left: UInt32
        let right: UInt32
        fileprivate let parent: UInt32
        fileprivate let position: Int
    }

    private static var childrenMax: Int { 64 }
    private static var childrenMin: Int { 16 }

    private var branches = PagedArray<Branch>()
    private var root: UInt32
    /// The number of branch levels above the leaves.
    private(set) var height = 0

    init(leaf: UInt32) {
        root = leaf
    }

    // MARK: Lookup

    @inline(never)
    borrowing func leaf(of bytes: [UInt8], _ count: Int) -> UInt32 {
        var slot = root
        for _ in 0..<height {
            slot = branches.read(slot) { $0.children[$0.position(of: bytes, count)] }
        }
        return slot
    }

    var lastLeaf: UInt32 {
        var slot = root
        for _ in 0..<height { slot = branches.read(slot) { $0.children[$0.children.count - 1] } }
        return slot
    }

    /// Returns the leaf of a key, and the lower bound of the next leaf if there is one.
    @inline(never)
    func leaf(from bytes: [UInt8]) -> (slot: UInt32, upper: [UInt8]?) {
        var slot = root
        var upper: [UInt8]?
        for _ in 0..<height {
            slot = branches.read(slot) { branch in
                let position = branch.position(of: bytes, bytes.count)
                if position < branch.separators.count { upper = branch.separators[position].keyBytes }
                return branch.children[position]
            }
        }
        return (slot, upper)
    }

    /// Returns the last leaf that can hold a key less than `bound`, and its lower bound unless it is the first leaf.
    func leaf(before bound: [UInt8]) -> (slot: UInt32, lower: [UInt8]?) {
        var slot = root
        var lower: [UInt8]?
        for _ in 0..<height {
            slot = branches.read(slot) { branch in
                // Skip a child that starts exactly at the bound, since it has no smaller key.
                let position = branch.separators.search(bound, bound.count).position
                if position > 0 { lower = branch.separators[position - 1].keyBytes }
                return branch.children[position]
            }
        }
        return (slot, lower)
    }

    /// Visits the leaves that overlap `lower..<upper`, in order, until `visit` returns false.
    /// - Parameter visit: gets a leaf and the two bounds. A bound is `nil` if the whole leaf is within it.
    func visitLeaves(from lower: [UInt8], before upper: [UInt8], _ visit: (UInt32, [UInt8]?, [UInt8]?) -> Bool) {
        _ = visitLeaves(below: root, level: height, lower, upper, visit)
    }

    private func visitLeaves(
        below slot: UInt32, level: Int, _ lower: [UInt8]?, _ upper: [UInt8]?,
        _ visit: (UInt32, [UInt8]?, [UInt8]?) -> Bool
    ) -> Bool {
        guard level > 0 else { return visit(slot, lower, upper) }
        let branch = branches[slot]
        let first = lower.map { branch.position(of: $0, $0.count) } ?? 0
        let last = upper.map { branch.position(of: $0, $0.count) } ?? branch.children.count - 1
        return (first...last).allSatisfy { position in
            visitLeaves(
                below: branch.children[position], level: level - 1, position == first ? lower : nil,
                position == last ? upper : nil, visit)
        }
    }

    @inline(never)
    private func child(of slot: UInt32, _ bytes: [UInt8], _ count: Int) -> (position: Int, slot: UInt32) {
        branches.read(slot) { branch in
            let position = branch.position(of: bytes, count)
            return (position, branch.children[position])
        }
    }

    private func childrenCount(of slot: UInt32) -> Int { branches.read(slot) { $0.children.count } }

    // MARK: Splitting

    /// Adds the right part of a split leaf, which holds the keys from `separator` onwards.
    @inline(never)
    mutating func insert(leaf: UInt32, from separator: IndexSeparator) {
        let (bytes, count) = (separator.keyBytes, separator.keyCount)
        if height == 0 || childrenCount(of: root) == IndexBranches.childrenMax {
            root = branches.insert(Branch(separators: SortedRun(), children: [root]))
            height += 1
        }
        var slot = root
        for _ in 1..<height {
            let (position, child) = child(of: slot, bytes, count)
            if childrenCount(of: child) == IndexBranches.childrenMax {
                let (right, middle) = branches.update(child) { $0.split() }
                let rightSlot = branches.insert(right)
                branches.update(slot) { $0.insert(rightSlot, middle, at: position) }
            }
            slot = self.child(of: slot, bytes, count).slot
        }
        branches.update(slot) { $0.insert(leaf, separator, at: $0.position(of: bytes, count)) }
    }

    // MARK: Merging

    /// Returns the leaf of a key together with a neighbour, or `nil` if it has none under its branch.
    @inline(never)
    func siblings(around bytes: [UInt8], _ count: Int) -> Siblings? {
        guard height > 0 else { return nil }
        var slot = root
        for _ in 1..<height { slot = child(of: slot, bytes, count).slot }
        return siblings(in: slot, at: child(of: slot, bytes, count).position)
    }

    private func siblings(in parent: UInt32, at position: Int) -> Siblings? {
        let children = branches.read(parent) { $0.children }
        let first = Swift.min(position, children.count - 2)
        guard first >= 0 else { return nil }
        return Siblings(left: children[first], right: children[first + 1], parent: parent, position: first)
    }

    /// Moves the boundary between two siblings.
    @inline(never)
    mutating func separate(_ siblings: Siblings, at separator: IndexSeparator) {
        branches.update(siblings.parent) { branch in
            _ = branch.separators.remove(at: siblings.position)
            branch.separators.insert(separator, at: siblings.position, capacity: 0)
        }
    }

    /// Removes the right one of two merged leaves, and merges the branches that this leaves underfull.
    /// - Parameter bytes: a key in the range of the two leaves.
    @inline(never)
    mutating func join(_ siblings: Siblings, around bytes: [UInt8], _ count: Int) {
        branches.update(siblings.parent) { $0.remove(at: siblings.position) }
        mergeUnderfull(below: root, level: height, bytes, count)
        while height > 0, childrenCount(of: root) == 1 {
            let only = branches.read(root) { $0.children[0] }
            branches.remove(root)
            root = only
            height -= 1
        }
    }

    private mutating func mergeUnderfull(below slot: UInt32, level: Int, _ bytes: [UInt8], _ count: Int) {
        guard level > 1 else { return }
        let (position, child) = child(of: slot, bytes, count)
        mergeUnderfull(below: child, level: level - 1, bytes, count)
        guard childrenCount(of: child) < IndexBranches.childrenMin, let pair = siblings(in: slot, at: position) else {
            return
        }
        var whole = branches[pair.left]
        whole.append(branches[pair.right], branches.read(slot) { $0.separators[pair.position] })
        if whole.children.count <= IndexBranches.childrenMax {
            branches.remove(pair.right)
            branches.update(slot) { $0.remove(at: pair.position) }
        } else {
            let (half, middle) = whole.split()
            branches.replace(pair.right, with: half)
            separate(pair, at: middle)
        }
        branches.replace(pair.left, with: whole)
    }
}

/// The boundary between two children of a branch.
struct IndexSeparator: IndexedRecord {
    let keyBytes: [UInt8]
    var keyCount: Int { keyBytes.count }

    /// Creates the shortest key that is greater than `left` and at most `right`.
    @inline(never)
    init(between left: [UInt8], _ leftCount: Int, and right: [UInt8], _ rightCount: Int) {
        let common = ByteOrder.commonPrefix(left, leftCount, right, rightCount)
        precondition(common < rightCount, "the records of an index are out of order")
        keyBytes = Array(right[...common])
    }
}

/// An inner node. Child `i` holds the keys in `separators[i - 1]..<separators[i]`.
private struct Branch: Blankable {
    var separators = SortedRun<IndexSeparator>()
    var children: [UInt32] = []

    static var blank: Branch { Branch() }

    /// Returns the position of the child whose range contains the key.
    @inline(__always)
    borrowing func position(of bytes: [UInt8], _ count: Int) -> Int {
        let (position, found) = separators.search(bytes, count)
        return found ? position + 1 : position
    }

    /// Inserts a child and its separator after the child at `position`.
    mutating func insert(_ child: UInt32, _ separator: IndexSeparator, at position: Int) {
        separators.insert(separator, at: position, capacity: 0)
        children.insert(child, at: position + 1)
    }

    /// Removes the child at `position + 1` and its separator.
    mutating func remove(at position: Int) {
        _ = separators.remove(at: position)
        children.remove(at: position + 1)
    }

    mutating func append(_ other: Branch, _ separator: IndexSeparator) {
        separators.insert(separator, at: separators.count, capacity: 0)
        separators.append(other.separators)
        children.append(contentsOf: other.children)
    }

    /// Splits off the upper half of the children and returns it with the separator for the parent.
    mutating func split() -> (right: Branch, separator: IndexSeparator) {
        let middle = children.count / 2
        let right = Branch(separators: separators.split(at: middle), children: Array(children[middle...]))
        children.removeSubrange(middle...)
        return (right, separators.remove(at: middle - 1))
    }
}
