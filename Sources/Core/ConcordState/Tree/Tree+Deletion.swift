import ConcordModel

extension Tree {
    /// Deletes a node and, with `recursive`, all its descendants.
    ///
    /// With `batch`, at most that many nodes are deleted, bottom-up, and the result's `number` is the count. Its `node`
    /// is `nil` until the target itself has been deleted. A replayed outcome older than the history also has no node,
    /// so the caller repeats the delete and gets `notFound` if nothing is left.
    ///
    /// Only counted children block a non-recursive delete. Uncounted nodes, created through a flat key-value API, do
    /// not, but a recursive delete removes them too.
    mutating func delete(_ delete: DeleteOperation, _ settings: ReplicatedSettings, _ change: ChangeContext)
        throws(RefusalError)
        -> NodeWriteResult
    {
        if delete.key.isRoot { throw RefusalError(.invalidRequest) }
        let location = nodes.find(delete.key.bytes)
        if location == nil, delete.condition == .none || delete.condition == .absent { throw RefusalError(.notFound) }
        try checkCondition(delete.condition, location)
        guard let location else { throw RefusalError(.notFound) }

        let changedMax = settings[.nodesChangedMax]
        guard delete.recursive else {
            if childCounters(of: nodes[location]).childrenCount > 0 { throw RefusalError(.notEmpty) }
            return NodeWriteResult(status: .deleted, node: remove(delete.key, change), number: 1)
        }
        guard delete.batch == 0 else {
            return deleteBatch(delete.key, Swift.min(UInt64(delete.batch), changedMax), change)
        }
        let (lower, upper) = Tree.range(below: delete.key)
        let below = nodes.count(from: lower, before: upper, limit: changedMax)
        if below >= changedMax {
            throw RefusalError(.limitExceeded, number: changedMax, setting: .nodesChangedMax)
        }
        return deleteBatch(delete.key, below + 1, change)
    }

    /// Removes up to `count` nodes in descending key order, so that children are removed before their parents.
    private mutating func deleteBatch(_ key: Key, _ count: UInt64, _ change: ChangeContext) -> NodeWriteResult {
        let (lower, upper) = Tree.range(below: key)
        let before = currentVersion(key.bytes, key.bytes.count)
        var gone: UInt64 = 0
        while gone < count, let last = nodes.last(before: upper), Tree.isBelow(last, lower) {
            remove(last.body.key, change)
            gone += 1
        }
        guard gone < count else { return NodeWriteResult(status: .deleted, node: nil, number: Int64(gone)) }
        remove(key, change)
        return NodeWriteResult(status: .deleted, node: before, number: Int64(gone + 1))
    }

    /// Returns whether the record's key starts with `lower`, the prefix returned by `range(below:)`.
    private static func isBelow(_ record: NodeRecord, _ lower: [UInt8]) -> Bool {
        record.keyCount >= lower.count && record.body.bytes.prefix(lower.count).elementsEqual(lower)
    }

    /// Returns the half-open key range that contains exactly the descendants of `key`.
    static func range(below key: Key) -> (lower: [UInt8], upper: [UInt8]) {
        (key.bytes + [Key.separator], key.bytes + [Key.separator + 1])
    }
}
