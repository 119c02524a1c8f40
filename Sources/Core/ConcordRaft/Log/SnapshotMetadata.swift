/// The index, term and cluster clock of an entry. A log keeps these for its last compacted entry.
package struct LogPosition: Equatable, Sendable {
    package var index: LogIndex
    package var term: Term
    /// The cluster clock of the entry, in milliseconds.
    package var clock: UInt64

    package init(index: LogIndex, term: Term, clock: UInt64) {
        self.index = index
        self.term = term
        self.clock = clock
    }

    /// The position before the first entry.
    package static var start: LogPosition { LogPosition(index: .zero, term: .zero, clock: 0) }
}

/// The last entry that a snapshot includes, and the configuration in effect at that entry (dissertation §5.1, figure
/// 5.3).
package struct SnapshotMetadata: Equatable, Sendable {
    package var position: LogPosition
    /// The latest configuration at or before `position`.
    package var configuration: Configuration

    package init(position: LogPosition, configuration: Configuration) {
        self.position = position
        self.configuration = configuration
    }
}
