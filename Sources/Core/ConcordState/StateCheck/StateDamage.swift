package import ConcordModel

// Fault injection for tests and the simulator: memory corruption and non-deterministic `apply`. The server never calls
// these methods.

extension StateMachine {
    /// Flips one bit of a stored node without updating the state hash, as faulty memory would.
    /// - Parameter offset: a byte offset into the concatenated key and value.
    /// - Returns: false if there is no such byte.
    package mutating func damageStoredNode(_ key: Key, byte offset: Int) -> Bool {
        guard let location = tree.nodes.find(key.bytes), offset >= 0,
            offset < tree.nodes[location].body.bytes.count
        else { return false }
        tree.nodes.update(location) { $0.body.flipBit(ofByte: offset) }
        return true
    }

    /// Adds one to the counter of nodes, which an image declares but the state hash does not cover.
    package mutating func damageNodesCount() {
        tree.nodes.count += 1
    }

    /// The number of events in the history.
    package var retainedEventsCount: UInt64 { tree.history.events.count }

    /// Flips a bit in an event's wall-clock time, a field that no client-visible behaviour depends on.
    /// - Parameter position: the offset from the oldest retained event.
    /// - Parameter isConsistent: whether to update the state hash too. If so, a scrub finds nothing, and only
    ///   comparison with other members reveals the damage.
    /// - Returns: false if there is no such event.
    package mutating func damageHistory(at position: UInt64, isConsistent: Bool) -> Bool {
        let number = tree.history.events.first + position
        guard tree.history.events.contains(number) else { return false }
        tree.history.damage(number, isConsistent: isConsistent)
        return true
    }

    /// Flips a bit in the key or value that a retained put wrote, without updating the state hash.
    package mutating func damageWrittenVersion(at position: UInt64, byte offset: Int) {
        tree.history.damageWritten(tree.history.events.first + position, byte: offset)
    }

    /// Flips a bit in the first outcome stored for an origin, without an effect on deduplication.
    /// - Returns: false if there is no such outcome.
    package mutating func damageFirstOutcome() -> Bool { idempotency.origins.damageFirstOutcome() }
}
