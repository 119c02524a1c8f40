package import ConcordRaft

/// What a scripted member has stored of its log, where a test can read and change it.
package struct MemoryLog {
    package var hardState = HardState(term: .zero, votedFor: nil)
    package var released = LogPosition.start
    package var entries: [Entry] = []

    package var lastIndex: LogIndex { entries.last?.index ?? released.index }

    mutating func write(_ write: LogWrite) {
        hardState = write.hardState ?? hardState
        if let base = write.base { reset(to: base) }
        guard let first = write.entries.first else { return }
        while lastIndex >= first.index { entries.removeLast() }
        entries += write.entries
    }

    mutating func release(upTo index: LogIndex) {
        guard let last = entries.last(where: { $0.index <= index }) else { return }
        released = LogPosition(index: last.index, term: last.term, clock: last.clock)
        entries.removeAll { $0.index <= index }
    }

    /// Discards all entries, and keeps the vote.
    package mutating func reset(to base: LogPosition) {
        released = base
        entries = []
    }
}
