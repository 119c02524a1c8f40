extension StateMachine {
    /// References to the storage of the large tables, some thousands of records in each. Whoever keeps them beyond the
    /// last copy of the state can free its memory a piece at a time.
    package var pieces: [any Sendable] {
        [
            tree.history.events.pieces, tree.nodes.pieces, tree.directories.pieces, tree.tombstones.pieces,
            tree.leases.records.pieces, tree.leases.owned.pieces, tree.deadlines.records.pieces,
            tree.services.parts.pieces, tree.services.catalog.byNode.pieces, tree.services.catalog.byTags.pieces,
            locks.locks.pieces, locks.waiters.pieces, topics.messages.pieces,
            idempotency.outcomes.pieces,
        ].flatMap { $0 }
    }
}

extension OrderedIndex {
    fileprivate var pieces: [any Sendable] { leaves.pages }
}
