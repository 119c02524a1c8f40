import ConcordRaft
import ConcordStorage

// Keeps only the newest entries in memory, and has older ones read back from disk (docs/internals/decisions/0041).

extension Replica {
    /// Evicts old entries, and asks the disk for those that are needed again.
    mutating func manageLogCache() {
        // Followers get the snapshot instead. The files stay until two snapshots cover them.
        if let index = snapshots.takeCoverOfUnreadable(applied: appliedIndex) { raft?.release(upTo: index) }
        // Reading is faster than applying, so it waits until the backlog is short.
        if backlog.bytes < RaftLimits.inflightBytesMax, !isStateDiverged { raft?.readUndeliveredEntries() }
        let reader = logBackup?.replay.index.next
        raft?.evictEntries(except: reader)
        if let reads = raft?.takeLogReads(), !reads.isEmpty { effects.logReads = reads }
    }

    mutating func logRead(from first: LogIndex, _ entries: [Entry]) {
        raft?.entriesRead(from: first, entries)
        logBackup?.awaitsDisk = false
    }

    /// The state in memory already includes an applied entry, so a snapshot of it can take the entry's place.
    mutating func logUnreadable(from first: LogIndex) {
        guard first <= appliedIndex else { return effects.halt = .unreadableLog(first) }
        raft?.entriesUnreadable(from: first)
        snapshots.logIsUnreadable(through: appliedIndex)
    }
}
