/// The log in memory: every entry from `firstIndex` on, and the configurations among them.
///
/// Entries before `firstIndex` were *released*, that is, compacted into a snapshot. They were committed, so they match
/// every leader's log (dissertation §5.1). Only the position of the last one is kept.
///
/// An *evicted* entry is still in the log, but its payload is only on disk (docs/internals/decisions/0041).
package struct RaftLog: Sendable {
    /// A configuration and the index at which it takes effect.
    package struct IndexedConfiguration: Sendable {
        package var index: LogIndex
        package var configuration: Configuration
    }

    /// The last compacted entry.
    package private(set) var released: LogPosition
    private var entries: [Entry]
    /// The configurations in index order. The first is committed or is the initial one. It can never be rolled back, so
    /// older configurations are not kept.
    package private(set) var configurationHistory: [IndexedConfiguration]
    /// The size of the payloads in memory.
    package private(set) var cachedBytes = 0
    /// Eviction has passed the entries up to here.
    private var evictedThrough = LogIndex.zero
    /// The entries that were read back from disk. Each range is evicted again once nobody is reading it.
    private var reloaded: [ClosedRange<LogIndex>] = []

    package init(restored: RestoredLog) {
        released = restored.released
        entries = []
        let base = restored.base
        configurationHistory = [IndexedConfiguration(index: base.position.index, configuration: base.configuration)]
        entries.reserveCapacity(restored.entries.count)
        for entry in restored.entries { append(entry) }
        precondition(
            released.index <= base.position.index && term(at: base.position.index) == base.position.term,
            "the restored log does not contain the snapshot's last entry")
    }

    /// Creates an empty log that continues after a snapshot.
    package init(base: SnapshotMetadata) {
        released = base.position
        entries = []
        configurationHistory = [IndexedConfiguration(index: base.position.index, configuration: base.configuration)]
    }

    package var firstIndex: LogIndex { released.index.next }
    package var lastIndex: LogIndex { LogIndex(released.index.rawValue + UInt64(entries.count)) }
    package var lastTerm: Term { entries.last?.term ?? released.term }
    package var lastClock: UInt64 { entries.last?.clock ?? released.clock }

    /// The latest configuration, committed or not: a member uses it as soon as it is in its log
    /// (dissertation §4.1).
    package var configuration: Configuration { configurationHistory[configurationHistory.count - 1].configuration }

    package var configurationIndex: LogIndex { configurationHistory[configurationHistory.count - 1].index }

    /// Returns the term at `index` (0 at index 0), or `nil` if the index is before `released` or after `lastIndex`.
    package func term(at index: LogIndex) -> Term? {
        if index == released.index { return released.term }
        guard index > released.index, index <= lastIndex else { return nil }
        return entries[position(of: index)].term
    }

    /// Like `term(at:)`, but also returns the entry's cluster clock.
    package func position(at index: LogIndex) -> LogPosition? {
        if index == released.index { return released }
        guard index > released.index, index <= lastIndex else { return nil }
        let entry = entries[position(of: index)]
        return LogPosition(index: index, term: entry.term, clock: entry.clock)
    }

    /// Returns the metadata for a snapshot at `index`, or `nil` if it is no longer known.
    package func base(at index: LogIndex) -> SnapshotMetadata? {
        guard let position = position(at: index), let mark = configurationHistory.last(where: { $0.index <= index })
        else {
            return nil
        }
        return SnapshotMetadata(position: position, configuration: mark.configuration)
    }

    /// Returns the entries in `range`, all of which must be in the log.
    package func entries(in range: ClosedRange<LogIndex>) -> ArraySlice<Entry> {
        precondition(
            range.lowerBound >= firstIndex && range.upperBound <= lastIndex,
            "the requested entries are not in the log")
        return entries[position(of: range.lowerBound)...position(of: range.upperBound)]
    }

    /// Returns as many entries from `start` as fit in one message. An entry over the byte limit is sent alone. The
    /// result is empty if `start` was compacted, in which case the follower needs a snapshot, or if it is evicted.
    package func batch(from start: LogIndex, entriesMax: Int = RaftLimits.appendEntriesMax) -> ArraySlice<Entry> {
        guard start >= firstIndex, start <= lastIndex else { return [] }
        let first = position(of: start)
        let bound = min(entries.count, first + entriesMax)
        var end = first
        var bytes = 0
        while end < bound, !entries[end].isEvicted {
            bytes += entries[end].payload.count
            if bytes > RaftLimits.appendBytesMax, end > first { break }
            end += 1
        }
        return entries[first..<end]
    }

    /// Returns the last index at or below `bound` whose term is at most `term`, but no less than `released.index`.
    /// Terms never decrease along a log, so leader and follower use this to skip whole terms when resolving a conflict
    /// (dissertation §3.5, last paragraphs).
    package func lastIndex(atOrBelow bound: LogIndex, termAtMost term: Term) -> LogIndex {
        var low = 0
        let reachable = min(bound, lastIndex)
        var high = reachable < firstIndex ? 0 : position(of: reachable) + 1
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].term <= term {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return LogIndex(firstIndex.rawValue - 1 + UInt64(low))
    }

    package mutating func append(_ entry: Entry) {
        precondition(entry.index == lastIndex.next, "an entry would leave a hole in the log or overwrite it")
        precondition(entry.term >= lastTerm, "terms must not decrease along the log")
        precondition(entry.clock >= lastClock, "the cluster clock must not decrease along the log")
        entries.append(entry)
        cachedBytes += entry.payload.count
        guard entry.kind == .configuration, entry.index > configurationHistory[0].index else { return }
        guard let configuration = Configuration(payload: entry.payload) else {
            preconditionFailure("a configuration entry in the log cannot be read")
        }
        configurationHistory.append(IndexedConfiguration(index: entry.index, configuration: configuration))
    }

    /// Removes the entries from `index` on, and rolls back any configurations among them.
    package mutating func truncate(from index: LogIndex) {
        precondition(index >= firstIndex, "released entries were committed and cannot be removed")
        guard index <= lastIndex else { return }
        for entry in entries[position(of: index)...] { cachedBytes -= entry.payload.count }
        entries.removeSubrange(position(of: index)...)
        evictedThrough = min(evictedThrough, index.previous)
        // The entries that replace these are not durable yet.
        reloaded = reloaded.filter { $0.lowerBound < index }.map { $0.lowerBound...min($0.upperBound, index.previous) }
        while configurationHistory.count > 1, configurationHistory[configurationHistory.count - 1].index >= index {
            configurationHistory.removeLast()
        }
    }

    /// Discards the committed entries up to `index`, keeping only the position of the last one.
    package mutating func release(upTo index: LogIndex) {
        guard index > released.index else { return }
        guard let newReleased = position(at: index) else {
            preconditionFailure("cannot compact beyond the end of the log")
        }
        for entry in entries[...position(of: index)] { cachedBytes -= entry.payload.count }
        entries.removeFirst(Int(index.rawValue - released.index.rawValue))
        released = newReleased
        let superseded = configurationHistory.prefix { $0.index <= index }.count - 1
        if superseded > 0 { configurationHistory.removeFirst(superseded) }
    }

    private func position(of index: LogIndex) -> Int {
        Int(index.rawValue - firstIndex.rawValue)
    }
}

// MARK: - Eviction

extension RaftLog {
    package func isEvicted(_ index: LogIndex) -> Bool {
        index >= firstIndex && index <= lastIndex && entries[position(of: index)].isEvicted
    }

    /// Evicts the oldest entries, but none after `last`, until at most `bytes` are cached.
    package mutating func evict(upTo last: LogIndex, keeping bytes: Int) {
        evictedThrough = max(evictedThrough, released.index)
        while cachedBytes > bytes, evictedThrough < last {
            evictedThrough = evictedThrough.next
            // A reader may be waiting for this entry.
            if !reloaded.contains(where: { $0.contains(evictedThrough) }) { evict(at: position(of: evictedThrough)) }
        }
    }

    private mutating func evict(at position: Int) {
        cachedBytes -= entries[position].payload.count
        entries[position].evict()
        cachedBytes += entries[position].payload.count
    }

    /// Restores the payloads of evicted entries. Equal index and term imply an equal entry (dissertation §3.5), so
    /// anything that was overwritten during the read is ignored.
    package mutating func reload(_ read: [Entry]) {
        var range: ClosedRange<LogIndex>?
        for entry in read where isEvicted(entry.index) && term(at: entry.index) == entry.term {
            entries[position(of: entry.index)] = entry
            cachedBytes += entry.payload.count
            range = (range?.lowerBound ?? entry.index)...entry.index
        }
        if let range { reloaded.append(range) }
    }

    var hasReloadedEntries: Bool { !reloaded.isEmpty }

    /// Evicts the reloaded ranges that contain none of the indices at which readers will continue.
    package mutating func evictReloaded(except readers: [LogIndex]) {
        for range in reloaded where !readers.contains(where: range.contains) && range.upperBound >= firstIndex {
            for position in position(of: max(range.lowerBound, firstIndex))...position(of: range.upperBound) {
                evict(at: position)
            }
        }
        reloaded.removeAll { !readers.contains(where: $0.contains) }
    }
}

extension LogIndex {
    /// The preceding index, saturating at 0.
    var previous: LogIndex { LogIndex(rawValue == 0 ? 0 : rawValue - 1) }
}
