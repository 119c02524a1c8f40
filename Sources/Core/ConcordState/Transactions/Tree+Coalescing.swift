import ConcordModel

extension Tree {
    /// Reduces the changes since `original` to one event per path, which leads directly to the path's final state.
    mutating func coalesceChanges(since original: Tree, _ settings: ReplicatedSettings, _ change: ChangeContext)
        throws(RefusalError)
    {
        let numbers = original.history.next..<history.next
        let hasRepeats = numbers.contains { number in numbers.contains(history.events.read(number) { $0.previousOfKey })
        }
        guard hasRepeats else { return }
        let keys = Set(numbers.map { history.events[$0].body.key }).sorted()
        let target = self
        self = original
        // Children sort after their parents, so they are removed first and created last.
        for key in keys.reversed() where target.nodes.find(key.bytes) == nil && nodes.find(key.bytes) != nil {
            remove(key, change)
        }
        for key in keys {
            guard let node = target.nodes.record(key.bytes) else { continue }
            let (value, lease, attributes) = (node.body.value, node.body.lease, node.body.attributes)
            if let location = nodes.find(key.bytes) {
                let owner = attributes?.lifetime.map(NodeOwner.lifetime) ?? .permanent
                let attributes = NodeAttributes.forReplacing(nodes[location], owner: owner, change)
                replace(location, key, value: value, lease: lease, attributes: attributes, change)
            } else {
                let attributes = attributes?.lifetime.map { NodeAttributes(lifetime: $0, change) }
                create(key, value: value, lease: lease, attributes: attributes, isCounted: node.isCounted, change)
            }
        }
        for key in keys + keys.compactMap(\.parent) where sequence(of: key) != target.sequence(of: key) {
            setSequence(target.sequence(of: key), of: key)
        }
        // A node that was deleted and created again has kept its attributes, for which no step has asked for room.
        guard change.hasShares else { return }
        try target.checkQuotas(keys.map { growth(of: $0, since: target) }, change)
        try change.checkStateSize(added: bytes, removed: target.bytes, settings)
    }

    private func growth(of key: Key, since old: Tree) -> NodeGrowth {
        var growth = NodeGrowth(
            key, from: old.nodes.record(key.bytes)?.body.bytes.count, to: nodes.record(key.bytes)?.body.bytes.count)
        growth.isPaced = false
        return growth
    }

    /// Returns the last number used for a sequential child of `parent`; 0 if there was none.
    func sequence(of parent: Key) -> UInt64 { directories.record(parent.bytes)?.sequence ?? 0 }
}
