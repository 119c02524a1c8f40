/// Detects memory corruption by rehashing all records, a few at a time, and comparing the sum with the state hash.
///
/// A pass works on a copy-on-write copy of the state. Records written during the pass are checked by the next one.
package struct StateScrub: Sendable {
    private enum Section: CaseIterable {
        case nodes, directories, events, outcomes, origins, clients, leases, locks, waiters, guards, topics, messages
        case deadlines, access
    }

    private let state: StateMachine
    private let expected: UInt128
    private var sum: UInt128
    private var sections = Section.allCases[...]
    /// Records visited in this section. The count detects a corrupt index that loops or skips records.
    private var visited: UInt64 = 0
    private var node: OrderedIndex<NodeRecord>.Cursor
    private var directory: OrderedIndex<DirectoryRecord>.Cursor
    private var event: UInt64
    private var outcome: OrderedIndex<OutcomeRecord>.Cursor
    private var origin: OrderedIndex<OriginRecord>.Cursor
    private var client: OrderedIndex<ClientRecord>.Cursor
    private var lease: OrderedIndex<LeaseRecord>.Cursor
    private var lock: OrderedIndex<LockRecord>.Cursor
    private var waiter: OrderedIndex<LockWaiterRecord>.Cursor
    private var pathGuard: OrderedIndex<GuardRecord>.Cursor
    private var topic: OrderedIndex<TopicRecord>.Cursor
    private var message: OrderedIndex<MessageRecord>.Cursor
    private var deadline: OrderedIndex<DeadlineRecord>.Cursor
    private var access: AccessCursor

    package init(_ state: StateMachine) {
        self.state = state
        expected = state.stateHash
        sum = state.recomputedRemainder
        node = state.tree.nodes.start
        directory = state.tree.directories.start
        event = state.tree.history.events.first
        outcome = state.idempotency.outcomes.start
        origin = state.idempotency.origins.start
        client = state.idempotency.clients.start
        lease = state.tree.leases.records.start
        lock = state.locks.locks.start
        waiter = state.locks.waiters.start
        pathGuard = state.guards.records.start
        topic = state.topics.records.start
        message = state.topics.messages.start
        deadline = state.tree.deadlines.records.start
        access = AccessCursor(state.access)
    }

    /// The number of records in a full pass.
    package var recordsCount: UInt64 { Section.allCases.reduce(0) { $0 + count(of: $1) } }

    /// Checks records until either limit is reached. The last record may overshoot `bytes`.
    /// - Returns: `nil` if the pass is unfinished, and otherwise whether the state is intact.
    package mutating func advance(records: Int, bytes: Int) -> Bool? {
        var (recordsLeft, bytesLeft) = (records, bytes)
        while recordsLeft > 0, bytesLeft > 0 {
            guard let section = sections.first else { return sum == expected }
            guard let (digest, length) = next(of: section) else {
                guard visited == count(of: section) else { return false }
                sections.removeFirst()
                visited = 0
                continue
            }
            visited += 1
            guard visited <= count(of: section) else { return false }
            sum &+= digest
            recordsLeft -= 1
            bytesLeft -= length
        }
        return nil
    }

    private func count(of section: Section) -> UInt64 {
        switch section {
        case .nodes: state.tree.nodes.count
        case .directories: state.tree.directories.count
        case .events: state.tree.history.events.count
        case .outcomes: state.idempotency.outcomes.count
        case .origins: state.idempotency.origins.count
        case .clients: state.idempotency.clients.count
        case .leases: state.tree.leases.records.count
        case .locks: state.locks.locks.count
        case .waiters: state.locks.waiters.count
        case .guards: state.guards.records.count
        case .topics: state.topics.records.count
        case .messages: state.topics.messages.count
        case .deadlines: state.tree.deadlines.records.count
        case .access: state.access.roles.count + state.access.tokens.count
        }
    }

    /// Returns the digest and size of the section's next record, or `nil` at the end of the section.
    private mutating func next(of section: Section) -> (digest: UInt128, bytes: Int)? {
        switch section {
        case .nodes:
            guard let record = state.tree.nodes.record(at: node) else { return nil }
            state.tree.nodes.advance(&node)
            return (StateHash.digest(of: record), record.body.bytes.count)
        case .directories:
            guard let record = state.tree.directories.record(at: directory) else { return nil }
            state.tree.directories.advance(&directory)
            return (record.nodeExists ? StateHash.digest(of: record) : 0, record.key.count)
        case .events:
            guard state.tree.history.events.contains(event) else { return nil }
            let record = state.tree.history.events[event]
            event += 1
            return (StateHash.recomputed(record), (record.after?.bytes.count ?? 0) + (record.before?.bytes.count ?? 0))
        case .outcomes:
            guard let record = state.idempotency.outcomes.record(at: outcome) else { return nil }
            state.idempotency.outcomes.advance(&outcome)
            return (StateHash.digest(of: record), record.key.count + Int(record.outcome.stepResultsBytes))
        case .origins:
            guard let record = state.idempotency.origins.record(at: origin) else { return nil }
            state.idempotency.origins.advance(&origin)
            return (StateHash.digest(of: record), record.key.count)
        case .clients:
            guard let record = state.idempotency.clients.record(at: client) else { return nil }
            state.idempotency.clients.advance(&client)
            return (StateHash.digest(of: record), record.key.count)
        case .leases:
            guard let record = state.tree.leases.records.record(at: lease) else { return nil }
            state.tree.leases.records.advance(&lease)
            return (StateHash.digest(of: record), record.key.count)
        case .locks:
            guard let record = state.locks.locks.record(at: lock) else { return nil }
            state.locks.locks.advance(&lock)
            return (StateHash.digest(of: record), Int(record.countedBytes))
        case .waiters:
            guard let record = state.locks.waiters.record(at: waiter) else { return nil }
            state.locks.waiters.advance(&waiter)
            return (StateHash.digest(of: record), Int(record.countedBytes))
        case .guards:
            guard let record = state.guards.records.record(at: pathGuard) else { return nil }
            state.guards.records.advance(&pathGuard)
            return (StateHash.digest(of: record), record.key.count)
        case .deadlines:
            guard let record = state.tree.deadlines.records.record(at: deadline) else { return nil }
            state.tree.deadlines.records.advance(&deadline)
            return (StateHash.digest(of: record), record.key.count)
        case .access: return access.next().map { ($0.digest, $0.bytes.count) }
        case .topics:
            guard let record = state.topics.records.record(at: topic) else { return nil }
            state.topics.records.advance(&topic)
            return (StateHash.digest(of: record), Int(record.countedBytes))
        case .messages:
            guard let record = state.topics.messages.record(at: message) else { return nil }
            state.topics.messages.advance(&message)
            return (StateHash.digest(of: record), Int(record.countedBytes))
        }
    }
}
