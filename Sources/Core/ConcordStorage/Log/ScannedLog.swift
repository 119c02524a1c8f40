import ConcordRaft

/// The consecutive entries that a scan has reconstructed so far.
struct ScannedLog: Equatable, Sendable {
    /// The position in the last base record, or `.start` if there is none. Entries up to it are gone for good.
    private(set) var base = LogPosition.start
    /// The index of the first entry, or of the next entry if there are none.
    private(set) var firstIndex = LogIndex(1)
    private(set) var entries: [Entry] = []
    private let snapshotIndex: LogIndex
    private var payloadBytesLeft: Int?

    /// - Parameter payloadBytes: if set, only this many bytes of the entries after the snapshot keep their payloads.
    ///   All others are evicted.
    init(snapshotIndex: LogIndex, payloadBytes: Int?) {
        self.snapshotIndex = snapshotIndex
        payloadBytesLeft = payloadBytes
    }

    var lastIndex: LogIndex { LogIndex(firstIndex.rawValue + UInt64(entries.count) - 1) }

    /// The position just before the first entry, or `nil` if only its index is known.
    var predecessor: LogPosition? { base.index.next == firstIndex ? base : nil }

    func entry(at index: LogIndex) -> Entry? {
        guard index >= firstIndex, index <= lastIndex else { return nil }
        return entries[Int(index.rawValue - firstIndex.rawValue)]
    }

    /// Adds a group's entries, replacing the log from their first index on.
    mutating func take(_ new: ArraySlice<Entry>) {
        guard let first = new.first?.index else { return }
        precondition(first > base.index && first <= lastIndex.next, "a group leaves a gap in the log")
        if first < firstIndex { begin(at: first) }
        truncate(from: first)
        for var entry in new {
            if let left = payloadBytesLeft {
                if entry.index <= snapshotIndex || left <= 0 { entry.evict() }
                payloadBytesLeft = left - entry.payload.count
            }
            entries.append(entry)
        }
    }

    /// Discards the entries from `index` on.
    mutating func truncate(from index: LogIndex) {
        guard index <= lastIndex else { return }
        let kept = index > firstIndex ? index.rawValue - firstIndex.rawValue : 0
        entries.removeLast(entries.count - Int(kept))
    }

    /// Discards all entries and restarts the log at `index`.
    mutating func begin(at index: LogIndex) {
        entries.removeAll()
        firstIndex = index
    }

    /// Applies a base record: discards all entries and continues after `newBase`.
    mutating func reset(to newBase: LogPosition) {
        base = newBase
        begin(at: newBase.index.next)
    }
}
