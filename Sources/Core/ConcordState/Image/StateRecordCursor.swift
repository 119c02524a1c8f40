import ConcordBytes

/// Visits every record of a state in image order, and recomputes the state hash on the way.
///
/// The cursor holds copy-on-write copies of the tables, so the state can keep changing. It releases each leaf that it
/// has passed. Otherwise its last step would free everything that the state has replaced in the meantime.
struct StateRecordCursor: Sendable {
    /// The unfinished tables, with the current one last.
    private var walks: [any TableWalk]
    private let expectedHash: UInt128
    private var visitedCount: UInt64 = 0
    /// The number of records according to the tables' counters, which an image declares.
    let recordsCount: UInt64
    /// The sum of the digests of the globals and of the records visited so far.
    private(set) var hash: UInt128

    /// - Parameter rehashesTree: if false, the cursor first adds up the stored digests of the nodes and events, a page
    ///   at a time, and does not visit them.
    init(_ state: StateMachine, rehashesTree: Bool = true) {
        let (nodes, directories) = (IndexWalk(state.tree.nodes), IndexWalk(state.tree.directories))
        let history = HistoryWalk(events: state.tree.history.events)
        // Every replicated table, in the order of `StateImage.Kind`.
        walks =
            rehashesTree
            ? [nodes, directories, history] : [StoredDigestWalk(nodes: nodes, history: history), directories]
        walks += [
            IndexWalk(state.idempotency.origins.records),
            IndexWalk(state.idempotency.clients),
            IndexWalk(state.idempotency.outcomes),
            OriginOutcomeWalk(state.idempotency.origins),
            IndexWalk(state.tree.leases.records),
            IndexWalk(state.locks.locks),
            IndexWalk(state.locks.waiters),
            IndexWalk(state.guards.records),
            IndexWalk(state.topics.records),
            IndexWalk(state.topics.messages),
            IndexWalk(state.tree.deadlines.records),
            IndexWalk(state.access.roles),
            IndexWalk(state.access.tokens),
            ListWalk(state.tree.etcd == EtcdSpace() ? [] : [state.tree.etcd]),
            ListWalk(RoomRecord(state.room).map { [$0] } ?? []),
            ListWalk(state.tree.quotas.records),
            IndexWalk(state.tree.charges.records),
            IndexWalk(state.access.revokedCertificates.records),
            IndexWalk(state.sightings.records),
            ListWalk(state.sightings.backups == BackupHistory() ? [] : [state.sightings.backups]),
            ListWalk(state.moves.all.map(MoveRecord.init)),
            IndexWalk(state.access.loginRules),
        ]
        walks.reverse()
        recordsCount = walks.reduce(0) { $0 &+ $1.count }
        expectedHash = state.stateHash
        hash = state.recomputedRemainder
    }

    var isAtEnd: Bool { walks.isEmpty }

    /// Whether the visited records match the state hash and the counters. If not, memory is corrupt.
    var isSound: Bool {
        precondition(isAtEnd, "a state was checked before all its records were visited")
        return hash == expectedHash && visitedCount == recordsCount
    }

    /// Visits records until a limit of the step is reached or none is left.
    mutating func advance(_ step: inout Step) {
        while step.hasRoom, !isAtEnd {
            if walks[walks.count - 1].advance(&step) { walks.removeLast() }
        }
        hash &+= step.digest
        visitedCount += UInt64(step.visitedCount)
    }
}

extension StateRecordCursor {
    /// The limits and results of one call of `advance`. The last record may overshoot `bytesMax`.
    struct Step {
        var recordsMax = Int.max
        var bytesMax = Int.max
        /// Receives the records' encodings. With a writer, `bytesMax` limits its contents instead of the hashed bytes.
        var writer: ByteWriter?
        /// The work done: records rehashed, and pages of stored digests added.
        fileprivate(set) var recordsCount = 0
        fileprivate(set) var hashedBytes = 0
        /// The number of records that `digest` covers.
        fileprivate(set) var visitedCount = 0
        fileprivate(set) var digest: UInt128 = 0

        var hasRoom: Bool { recordsCount < recordsMax && writer?.bytes.count ?? hashedBytes < bytesMax }

        /// Recomputes a record's digest, and counts the work towards the limits.
        mutating func rehash(_ record: some StateRecord) -> UInt128 {
            let rehashed = record.rehashed
            recordsCount += 1
            hashedBytes += rehashed.bytes
            return rehashed.digest
        }

        fileprivate mutating func visit(_ record: some StateRecord) {
            guard writer != nil else { return add(rehash(record)) }
            recordsCount += 1
            add(record.imageDigest)
            writer?.write(record: record)
        }

        fileprivate mutating func add(_ recordDigest: UInt128) {
            visitedCount += 1
            digest &+= recordDigest
        }
    }
}

private protocol TableWalk: Sendable {
    /// The table's own count of its records; valid until the first call of `advance`.
    var count: UInt64 { get }
    /// Returns true if it has found the end of the table.
    mutating func advance(_ step: inout StateRecordCursor.Step) -> Bool
}

private struct IndexWalk<Record: IndexedRecord & StateRecord>: TableWalk {
    private var index: OrderedIndex<Record>
    private var leaf: [Record] = []
    private var position = 0
    /// The lower bound of the next leaf; `nil` in the last leaf.
    private var upper: [UInt8]? = []
    /// This bound ends the walk even if corrupt branches lead in a circle.
    private var leavesLeft: Int

    init(_ index: OrderedIndex<Record>) {
        self.index = index
        leavesLeft = index.count == 0 ? 0 : index.leaves.count
    }

    var count: UInt64 { index.count }

    mutating func advance(_ step: inout StateRecordCursor.Step) -> Bool {
        while step.hasRoom {
            if position < leaf.count {
                step.visit(leaf[position])
                position += 1
                continue
            }
            guard let next = nextLeaf() else { return true }
            leaf = next
            position = 0
        }
        return false
    }

    mutating func nextLeaf() -> [Record]? {
        guard leavesLeft > 0, let lower = upper else { return nil }
        let slot: UInt32
        (slot, upper) = index.branches.leaf(from: lower)
        let records = index.leaves[slot].records
        leavesLeft -= 1
        if upper != nil { index.leaves.replace(slot, with: SortedRun()) }
        return records
    }
}

private struct ListWalk<Record: StateRecord & Sendable>: TableWalk {
    private var records: ArraySlice<Record>

    init(_ records: [Record]) { self.records = records[...] }

    var count: UInt64 { UInt64(records.count) }

    mutating func advance(_ step: inout StateRecordCursor.Step) -> Bool {
        while step.hasRoom, let record = records.popFirst() { step.visit(record) }
        return records.isEmpty
    }
}

private struct HistoryWalk: TableWalk {
    var events: PagedQueue<RetainedEvent>

    var count: UInt64 { events.count }

    mutating func advance(_ step: inout StateRecordCursor.Step) -> Bool {
        while step.hasRoom {
            guard !events.isEmpty else { return true }
            step.visit(events[events.first])
            events.skipFirst()
        }
        return false
    }
}

/// Adds up the stored digests of the nodes and events, without touching their keys or values.
private struct StoredDigestWalk: TableWalk {
    var nodes: IndexWalk<NodeRecord>
    var history: HistoryWalk

    var count: UInt64 { nodes.count &+ history.count }

    mutating func advance(_ step: inout StateRecordCursor.Step) -> Bool {
        while step.hasRoom {
            if let leaf = nodes.nextLeaf() {
                for position in leaf.indices { step.add(leaf[position].digest) }
            } else {
                guard !history.events.isEmpty else { return true }
                for _ in 0..<min(history.count, UInt64(PageTable<RetainedEvent>.pageCount)) {
                    step.add(history.events.read(history.events.first) { $0.digest })
                    history.events.skipFirst()
                }
            }
            step.recordsCount += 1
        }
        return false
    }
}

/// The keys of these outcomes sort after those of clients and idempotency keys.
private struct OriginOutcomeWalk: TableWalk {
    let count: UInt64
    private let records: OrderedIndex<OriginRecord>
    private var cursor: OrderedIndex<OriginRecord>.Cursor
    private var place = (block: 0, outcome: 0)
    /// This bound ends the walk even if corrupt branches lead in a circle.
    private var recordsLeft: UInt64

    init(_ table: OriginTable) {
        count = table.outcomesCount
        records = table.records
        cursor = records.start
        recordsLeft = records.count
    }

    mutating func advance(_ step: inout StateRecordCursor.Step) -> Bool {
        while step.hasRoom {
            guard recordsLeft > 0, let origin = records.record(at: cursor) else { return true }
            if place.block == origin.outcomes.blocks.count {
                records.advance(&cursor)
                recordsLeft -= 1
                place = (0, 0)
            } else if let stored = origin.outcomes.blocks[place.block].outcomes.dropFirst(place.outcome).first {
                let key = IdempotencyTables.name(IdempotencyTables.KeyPrefix.origin, origin.key, stored.sequence)
                step.visit(
                    OutcomeRecord(key: key, outcome: stored.outcome, operationHash: 0, storedAt: stored.storedAt))
                place.outcome += 1
            } else {
                place = (place.block + 1, 0)
            }
        }
        return false
    }
}

extension ByteWriter {
    fileprivate mutating func write(record: some StateRecord) {
        if record.isInImage { record.encode(into: &self) }
    }
}
