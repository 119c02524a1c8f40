// Keeps only the newest entries in memory, and has older ones read back from disk (docs/internals/decisions/0041).

struct PendingLogRead: Sendable {
    var first: LogIndex
    var issuedAt: UInt64
    /// Whether `takeLogReads` has returned it.
    var isTaken = false
    /// A failed read stays pending, so that it is not repeated, until its entry is compacted.
    var hasFailed = false
}

extension Raft {
    /// The size of the payloads in memory.
    package var cachedLogBytes: Int { log.cachedBytes }

    /// Returns whether the entry at `index` is in memory, and otherwise asks for it to be read.
    package mutating func ensureCached(_ index: LogIndex) -> Bool {
        guard log.isEvicted(index) else { return true }
        if !pendingReads.contains(where: { $0.first == index }) {
            pendingReads.append(PendingLogRead(first: index, issuedAt: now))
        }
        return false
    }

    /// Asks for the next committed entry to be read, if delivery waits for it.
    package mutating func readUndeliveredEntries() {
        if deliveredIndex < commitIndex { _ = ensureCached(deliveredIndex.next) }
    }

    /// Returns the indices from which the disk must read entries. Each must be answered with `entriesRead`.
    package mutating func takeLogReads() -> [LogIndex] {
        var reads: [LogIndex] = []
        for position in pendingReads.indices where !pendingReads[position].isTaken {
            pendingReads[position].isTaken = true
            reads.append(pendingReads[position].first)
        }
        return reads
    }

    /// - Parameter entries: consecutive entries; none if the log was cut or compacted in the meantime.
    package mutating func entriesRead(from first: LogIndex, _ entries: [Entry]) {
        pendingReads.removeAll { $0.first == first }
        log.reload(entries)
    }

    /// Records that the disk cannot deliver these entries. Followers that need them wait until they are compacted.
    package mutating func entriesUnreadable(from first: LogIndex) {
        guard let position = pendingReads.firstIndex(where: { $0.first == first }) else { return }
        pendingReads[position].hasFailed = true
    }

    /// Frees the entries that are durable and that nobody is about to use. Call it at the end of a turn.
    /// - Parameter reader: the next entry that the caller will take from the log itself, if any.
    package mutating func evictEntries(except reader: LogIndex? = nil) {
        if !pendingReads.isEmpty {
            let first = log.firstIndex
            pendingReads.removeAll { $0.hasFailed && $0.first < first }
        }
        if log.hasReloadedEntries {
            let own = [deliveredIndex.next, reader ?? .zero].map { $0...$0 }
            log.evictReloaded(except: leaderState.peers.map(\.resumesWithin) + own)
        }
        log.evict(upTo: min(deliveredIndex, persistence.durableIndex), keeping: settings.cachedLogBytes)
    }
}
