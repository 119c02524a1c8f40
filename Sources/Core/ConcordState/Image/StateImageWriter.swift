import ConcordBytes
import ConcordModel

/// Serializes a state in pieces. It works on a copy, so the original can keep applying entries.
package struct StateImageWriter: Sendable {
    private let state: StateMachine
    /// The sum of the digests of the records written so far.
    private var sum: UInt128
    /// The section being written; `nil` when the image is complete.
    private var section: StateImage.Kind? = .globals
    private var node: OrderedIndex<NodeRecord>.Cursor
    private var directory: OrderedIndex<DirectoryRecord>.Cursor
    private var event: UInt64
    private var origin: OrderedIndex<OriginRecord>.Cursor
    private var client: OrderedIndex<ClientRecord>.Cursor
    private var outcome: OrderedIndex<OutcomeRecord>.Cursor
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
        sum = state.recomputedRemainder
        node = state.tree.nodes.start
        directory = state.tree.directories.start
        event = state.tree.history.events.first
        origin = state.idempotency.origins.start
        client = state.idempotency.clients.start
        outcome = state.idempotency.outcomes.start
        lease = state.tree.leases.records.start
        lock = state.locks.locks.start
        waiter = state.locks.waiters.start
        pathGuard = state.guards.records.start
        topic = state.topics.records.start
        message = state.topics.messages.start
        deadline = state.tree.deadlines.records.start
        access = AccessCursor(state.access)
    }

    /// Returns the next piece, or `nil` at the end. A piece holds whole records and may exceed `bytes` by one record.
    package mutating func next(bytes: Int) -> [UInt8]? {
        guard section != nil else { return nil }
        var writer = ByteWriter(capacity: Swift.min(bytes, 1 << 20))
        while writer.bytes.count < bytes, let current = section {
            if !writeRecord(of: current, into: &writer) {
                section = StateImage.Kind.allCases.first { $0.rawValue > current.rawValue }
            }
        }
        return writer.bytes.isEmpty ? nil : writer.bytes
    }

    /// Whether the written records match the state hash. If not, memory is corrupt and the image would fail to load.
    package var isSound: Bool {
        precondition(section == nil, "an image was checked before it was complete")
        return sum == state.stateHash
    }

    /// Writes the section's next record. Returns false if none is left.
    private mutating func writeRecord(of kind: StateImage.Kind, into writer: inout ByteWriter) -> Bool {
        switch kind {
        case .globals:
            state.imageGlobals.encode(into: &writer)
            section = .node
            return true
        case .node:
            guard let record = state.tree.nodes.record(at: node) else { return false }
            // Skip the root, which always exists and never changes.
            if record.keyCount > 0 { record.encode(into: &writer) }
            sum &+= StateHash.digest(of: record)
            state.tree.nodes.advance(&node)
        case .directory:
            guard let record = state.tree.directories.record(at: directory) else { return false }
            if record.nodeExists {
                record.encode(into: &writer)
                sum &+= StateHash.digest(of: record)
            }
            state.tree.directories.advance(&directory)
        case .event:
            guard state.tree.history.events.contains(event) else { return false }
            let record = state.tree.history.events[event]
            record.encode(into: &writer)
            sum &+= StateHash.recomputed(record)
            event += 1
        case .origin:
            guard let record = state.idempotency.origins.record(at: origin) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.idempotency.origins.advance(&origin)
        case .client:
            guard let record = state.idempotency.clients.record(at: client) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.idempotency.clients.advance(&client)
        case .outcome:
            guard let record = state.idempotency.outcomes.record(at: outcome) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.idempotency.outcomes.advance(&outcome)
        case .role, .token:
            guard let record = access.next() else { return false }
            writer.writeRaw(record.bytes)
            sum &+= record.digest
        case .lease, .lock, .waiter, .pathGuard, .topic, .message, .deadline:
            return writeCoordinationRecord(of: kind, into: &writer)
        }
        return true
    }
}

extension StateImageWriter {
    private mutating func writeCoordinationRecord(of kind: StateImage.Kind, into writer: inout ByteWriter) -> Bool {
        switch kind {
        case .lease:
            guard let record = state.tree.leases.records.record(at: lease) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.tree.leases.records.advance(&lease)
        case .lock:
            guard let record = state.locks.locks.record(at: lock) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.locks.locks.advance(&lock)
        case .waiter:
            guard let record = state.locks.waiters.record(at: waiter) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.locks.waiters.advance(&waiter)
        case .pathGuard:
            guard let record = state.guards.records.record(at: pathGuard) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.guards.records.advance(&pathGuard)
        case .topic:
            guard let record = state.topics.records.record(at: topic) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.topics.records.advance(&topic)
        case .message:
            guard let record = state.topics.messages.record(at: message) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.topics.messages.advance(&message)
        case .deadline:
            guard let record = state.tree.deadlines.records.record(at: deadline) else { return false }
            record.encode(into: &writer)
            sum &+= StateHash.digest(of: record)
            state.tree.deadlines.records.advance(&deadline)
        case .globals, .node, .directory, .event, .origin, .client, .outcome, .role, .token:
            preconditionFailure("the record kind is not a coordination record")
        }
        return true
    }
}

extension StateMachine {
    fileprivate var imageGlobals: StateImageRecord.Globals {
        let version = StateImage.version(at: featureLevel)
        let counts = [
            tree.nodes.count - 1, tree.directories.count - tree.orphanedDirectories, tree.history.events.count,
            idempotency.origins.count, idempotency.clients.count, idempotency.outcomes.count,
            tree.leases.records.count, locks.locks.count, locks.waiters.count, guards.records.count,
        ]
        return StateImageRecord.Globals(
            version: version, featureLevel: featureLevel, revision: revision.rawValue, epoch: epoch.rawValue,
            clock: clock, floor: tree.history.floor, hash: stateHash, settings: settings.all(at: featureLevel),
            membership: membership, counts: Array(counts.prefix(StateImage.Kind.all(in: version).count - 1)))
    }
}
