import ConcordBytes
import ConcordModel

/// Serializes a state in pieces. It works on a copy, so the original can keep applying entries.
package struct StateImageWriter: Sendable {
    /// The first record; `nil` once it is written.
    private var globals: StateImageRecord.Globals?
    private var cursor: StateRecordCursor

    package init(_ state: StateMachine) {
        globals = state.imageGlobals
        cursor = StateRecordCursor(state)
    }

    /// Returns the next piece, or `nil` at the end. A piece holds whole records and may exceed `bytes` by one record.
    package mutating func next(bytes: Int) -> [UInt8]? {
        guard !cursor.isAtEnd else { return nil }
        // The spare room usually holds the last record, and the framing of a snapshot's piece.
        var writer = ByteWriter(capacity: Swift.min(bytes, 1 << 20) * 9 / 8)
        globals.take()?.encode(into: &writer)
        var step = StateRecordCursor.Step(bytesMax: bytes, writer: consume writer)
        cursor.advance(&step)
        return step.writer?.bytes.isEmpty == true ? nil : step.writer?.bytes
    }

    /// Whether the written records match the state hash and the declared counts. If not, memory is corrupt and the
    /// image would fail to load.
    package var isSound: Bool { cursor.isSound }
}

extension StateMachine {
    fileprivate var imageGlobals: StateImageRecord.Globals {
        let version = StateImage.version(at: featureLevel)
        let counts = [
            tree.nodes.count - 1, tree.directories.count - tree.orphanedDirectories, tree.history.events.count,
            idempotency.origins.records.count, idempotency.clients.count,
            idempotency.outcomes.count + idempotency.origins.outcomesCount,
            tree.leases.records.count, locks.locks.count, locks.waiters.count, guards.records.count,
        ]
        return StateImageRecord.Globals(
            version: version, featureLevel: featureLevel, revision: revision.rawValue, epoch: epoch.rawValue,
            clock: clock, floor: tree.history.floor, hash: stateHash,
            settings: settings.all(at: featureLevel).filter { settings.isStored($0.setting, at: featureLevel) },
            membership: membership, counts: Array(counts.prefix(StateImage.Kind.all(in: version).count - 1)))
    }
}
