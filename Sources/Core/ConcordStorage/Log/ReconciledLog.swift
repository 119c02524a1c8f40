import ConcordRaft

/// The part of a scanned log that is consistent with the snapshot.
struct ReconciledLog: Equatable, Sendable {
    /// The position just before `entries`.
    var released: LogPosition
    var entries: [Entry]
    /// Whether the snapshot replaces the entire log, because the log is too short or has diverged. This happens after a
    /// crash between publishing a snapshot and writing the base record, or when the snapshot includes entries that were
    /// applied before they were durable locally.
    var isSuperseded = false

    init(_ scan: LogScan, snapshot: LogPosition?) throws(StorageError) {
        let log = scan.log
        released = log.predecessor ?? .start
        entries = log.entries
        guard let snapshot else { return }
        guard !scan.isAllReleased, log.lastIndex >= snapshot.index, try ReconciledLog.contains(snapshot, log) else {
            released = snapshot
            entries = []
            isSuperseded = true
            return
        }
        guard log.predecessor == nil else { return }
        if snapshot.index.next == log.firstIndex {
            released = snapshot
        } else if let first = entries.first {
            // The term and clock of the preceding entry are unknown, so treat the first entry as compacted.
            released = LogPosition(index: first.index, term: first.term, clock: first.clock)
            entries.removeFirst()
        }
    }

    /// Whether the log agrees with the snapshot's last entry. The log must extend at least to that index.
    private static func contains(_ snapshot: LogPosition, _ log: ScannedLog) throws(StorageError) -> Bool {
        let found: (term: Term, clock: UInt64)
        if let entry = log.entry(at: snapshot.index) {
            found = (entry.term, entry.clock)
        } else if let predecessor = log.predecessor {
            found = (predecessor.term, predecessor.clock)
        } else if let next = log.entry(at: snapshot.index.next) {
            // The entry itself was compacted or damaged. Terms never decrease along a log (dissertation §3.5), so a
            // lower term in the next entry reveals a divergence.
            return next.term >= snapshot.term && next.clock >= snapshot.clock
        } else {
            return false
        }
        guard found.term == snapshot.term else { return false }
        guard found.clock == snapshot.clock else {
            throw .damaged(
                file: SnapshotName.of(index: snapshot.index, term: snapshot.term), offset: 0,
                what: "its cluster clock differs from that of its log entry")
        }
        return true
    }
}
