import ConcordBytes
import ConcordModel

/// Detects memory corruption by rehashing all records, a few at a time.
///
/// A pass first checks that the digests of a copy of the state add up to its hash. A copy keeps alive whatever is
/// replaced meanwhile, so nodes and events, which make up most of a state, only contribute their stored digests. The
/// pass then rehashes them in the live state and compares each with its stored digest. Records created during the pass
/// are checked by the next one.
package struct StateScrub: Sendable {
    private var copy: StateRecordCursor
    /// The revision at the start of the pass.
    private let revision: UInt64
    /// The numbers of the events that are still to be rehashed.
    private var events: Range<UInt64>
    /// The lowest key that the next node may have; `nil` after the last node.
    private var nextKey: [UInt8]? = []

    /// Skipping a new node costs a fraction of a record, so that no rate of creations can keep a pass from ending.
    private static let skipsPerRecord = 32

    package init(_ state: StateMachine) {
        copy = StateRecordCursor(state, rehashesTree: false)
        revision = state.revision.rawValue
        events = state.tree.history.events.first..<state.tree.history.next
    }

    /// The number of records in a full pass.
    package var recordsCount: UInt64 { copy.recordsCount }

    /// Checks records until either limit is reached. The last record may overshoot `bytes`.
    /// - Parameter state: the current version of the state with which the pass began.
    /// - Returns: `nil` if the pass is unfinished, and otherwise whether the state is intact.
    package mutating func advance(in state: StateMachine, records: Int, bytes: Int) -> Bool? {
        var step = StateRecordCursor.Step(recordsMax: records, bytesMax: bytes)
        copy.advance(&step)
        guard copy.isAtEnd else { return nil }
        guard copy.isSound, rehashNodes(in: state.tree.nodes, &step),
            rehashEvents(in: state.tree.history.events, &step)
        else { return false }
        return nextKey == nil && events.isEmpty ? true : nil
    }

    /// - Returns: false if a node is corrupt or out of order.
    private mutating func rehashNodes(in nodes: OrderedIndex<NodeRecord>, _ step: inout StateRecordCursor.Step) -> Bool
    {
        guard let lower = nextKey else { return true }
        var cursor = nodes.seek(lower)
        var previous: NodeRecord?
        var skipped = 0
        while step.hasRoom {
            guard let node = nodes.record(at: cursor) else {
                nextKey = nil
                return true
            }
            // The order also ends the pass if corrupt branches lead in a circle.
            let order = ByteOrder.compare(
                previous?.keyBytes ?? lower, previous?.keyCount ?? lower.count, node.keyBytes, node.keyCount)
            guard previous == nil ? order <= 0 : order < 0 else { return false }
            if node.createRevision > revision { skipped += 1 }
            if node.createRevision <= revision || skipped % StateScrub.skipsPerRecord == 0 {
                guard step.rehash(node) == node.digest else { return false }
            }
            previous = node
            nodes.advance(&cursor)
        }
        if let previous { nextKey = previous.body.key.bytes + [0] }
        return true
    }

    /// - Returns: false if an event is corrupt.
    private mutating func rehashEvents(in queue: PagedQueue<RetainedEvent>, _ step: inout StateRecordCursor.Step)
        -> Bool
    {
        events = events.clamped(to: queue.first..<queue.next)
        while step.hasRoom, let number = events.popFirst() {
            let event = queue[number]
            guard step.rehash(event) == event.digest else { return false }
        }
        return true
    }
}
