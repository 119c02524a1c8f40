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
    private var entries: LogEntries
    /// The last entry, or else `released`.
    private var last: LogPosition
    /// The configurations in index order. The first is committed or is the initial one. It can never be rolled back, so
    /// older configurations are not kept.
    package private(set) var configurationHistory: [IndexedConfiguration]
    /// Eviction has passed the entries up to here.
    private var evictedThrough = LogIndex.zero
    /// The entries that were read back from disk. Each range is evicted again once nobody is reading it.
    private var reloaded: [ClosedRange<LogIndex>] = []

    package init(restored: RestoredLog) {
        (released, last) = (restored.released, restored.released)
        entries = LogEntries(from: released.index.next)
        let base = restored.base
        configurationHistory = [IndexedConfiguration(index: base.position.index, configuration: base.configuration)]
        let evicted = restored.entries.prefix {
            $0.index <= base.position.index && ($0.isEvicted || $0.kind != .commands)
        }
        evictedThrough = evicted.last?.index ?? .zero
        for entry in restored.entries {
            append(entry)
            if entry.index <= evictedThrough { entries.pack(upTo: entry.index) }
        }
        precondition(
            released.index <= base.position.index && term(at: base.position.index) == base.position.term,
            "the restored log does not contain the snapshot's last entry")
    }

    /// Creates an empty log that continues after a snapshot.
    package init(base: SnapshotMetadata) {
        (released, last) = (base.position, base.position)
        entries = LogEntries(from: released.index.next)
        configurationHistory = [IndexedConfiguration(index: base.position.index, configuration: base.configuration)]
    }

    package var firstIndex: LogIndex { released.index.next }
    package var lastIndex: LogIndex { last.index }
    package var lastTerm: Term { last.term }
    package var lastClock: UInt64 { last.clock }
    /// The size of the payloads in memory.
    package var cachedBytes: Int { entries.cachedBytes }

    /// The latest configuration, committed or not: a member uses it as soon as it is in its log
    /// (dissertation §4.1).
    package var configuration: Configuration { configurationHistory[configurationHistory.count - 1].configuration }

    package var configurationIndex: LogIndex { configurationHistory[configurationHistory.count - 1].index }

    /// Returns the term at `index` (0 at index 0), or `nil` if the index is before `released` or after `lastIndex`.
    package func term(at index: LogIndex) -> Term? {
        if index == released.index { return released.term }
        guard index > released.index, index <= lastIndex else { return nil }
        return entries.position(at: index).term
    }

    /// Like `term(at:)`, but also returns the entry's cluster clock.
    package func position(at index: LogIndex) -> LogPosition? {
        if index == released.index { return released }
        guard index > released.index, index <= lastIndex else { return nil }
        return entries.position(at: index)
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
        return entries.prefix(of: range) { _ in true }
    }

    /// Like `entries(in:)`, but stops before the first evicted entry.
    func cachedEntries(in range: ClosedRange<LogIndex>) -> ArraySlice<Entry> {
        entries.prefix(of: range) { !$0.isEvicted }
    }

    /// Returns as many entries from `start` as fit in one message. An entry over the byte limit is sent alone. The
    /// result is empty if `start` was compacted, in which case the follower needs a snapshot, or if it is evicted.
    package func batch(from start: LogIndex, entriesMax: Int = RaftLimits.appendEntriesMax) -> ArraySlice<Entry> {
        guard start >= firstIndex, start <= lastIndex else { return [] }
        var bytes = 0
        let batch = entries.prefix(of: start...lastIndex) { entry in
            let before = entry.index.rawValue - start.rawValue
            bytes += entry.payload.count
            return before < entriesMax && !entry.isEvicted && (bytes <= RaftLimits.appendBytesMax || before == 0)
        }
        return batch
    }

    /// Returns the last index at or below `bound` whose term is at most `term`, but no less than `released.index`.
    /// Terms never decrease along a log, so leader and follower use this to skip whole terms when resolving a conflict
    /// (dissertation §3.5, last paragraphs).
    package func lastIndex(atOrBelow bound: LogIndex, termAtMost term: Term) -> LogIndex {
        var (low, high) = (firstIndex.rawValue, min(bound, lastIndex).next.rawValue)
        while low < high {
            let middle = low + (high - low) / 2
            if entries.position(at: LogIndex(middle)).term <= term {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return LogIndex(low - 1)
    }

    package mutating func append(_ entry: Entry) {
        precondition(entry.index == lastIndex.next, "an entry would leave a hole in the log or overwrite it")
        precondition(entry.term >= lastTerm, "terms must not decrease along the log")
        precondition(entry.clock >= lastClock, "the cluster clock must not decrease along the log")
        entries.append(entry)
        last = LogPosition(index: entry.index, term: entry.term, clock: entry.clock)
        guard entry.kind == .configuration, entry.index > configurationHistory[0].index else { return }
        guard let configuration = Configuration(payload: entry.payload) else {
            preconditionFailure("a configuration entry in the log cannot be read")
        }
        configurationHistory.append(IndexedConfiguration(index: entry.index, configuration: configuration))
    }

    /// Removes the entries from `index` on, and rolls back any configurations among them.
    package mutating func truncate(from index: LogIndex) {
        precondition(index >= firstIndex, "released entries were committed and cannot be removed")
        guard index <= lastIndex, let kept = position(at: index.previous) else { return }
        entries.remove(from: index)
        last = kept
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
        entries.remove(before: index.next)
        released = newReleased
        let superseded = configurationHistory.prefix { $0.index <= index }.count - 1
        if superseded > 0 { configurationHistory.removeFirst(superseded) }
    }
}

// MARK: - Eviction

extension RaftLog {
    package func isEvicted(_ index: LogIndex) -> Bool {
        index >= firstIndex && index <= lastIndex && entries[index].isEvicted
    }

    /// Evicts the oldest entries, but none after `last`, until at most `bytes` are cached.
    package mutating func evict(upTo last: LogIndex, keeping bytes: Int) {
        evictedThrough = max(evictedThrough, released.index)
        while cachedBytes > bytes, evictedThrough < last {
            evictedThrough = evictedThrough.next
            // A reader may be waiting for this entry.
            if !reloaded.contains(where: { $0.contains(evictedThrough) }) { entries[evictedThrough].evict() }
            entries.pack(upTo: evictedThrough)
        }
    }

    /// Restores the payloads of evicted entries. Equal index and term imply an equal entry (dissertation §3.5), so
    /// anything that was overwritten during the read is ignored.
    package mutating func reload(_ read: [Entry]) {
        var range: ClosedRange<LogIndex>?
        for entry in read where isEvicted(entry.index) && term(at: entry.index) == entry.term {
            entries[entry.index] = entry
            range = (range?.lowerBound ?? entry.index)...entry.index
        }
        if let range { reloaded.append(range) }
    }

    var hasReloadedEntries: Bool { !reloaded.isEmpty }

    /// Evicts the reloaded ranges that contain none of the indices at which readers may continue.
    package mutating func evictReloaded(except readers: [ClosedRange<LogIndex>]) {
        for range in reloaded where !readers.contains(where: range.overlaps) && range.upperBound >= firstIndex {
            for index in max(range.lowerBound, firstIndex).rawValue...range.upperBound.rawValue {
                entries[LogIndex(index)].evict()
            }
        }
        reloaded.removeAll { !readers.contains(where: $0.overlaps) }
    }
}

extension LogIndex {
    /// The preceding index, saturating at 0.
    var previous: LogIndex { LogIndex(rawValue == 0 ? 0 : rawValue - 1) }
}
