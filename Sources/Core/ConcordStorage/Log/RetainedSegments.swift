import ConcordRaft

/// Tracks the log's remaining segments and when each can be deleted.
struct RetainedSegments: Equatable, Sendable {
    private(set) var first: UInt64
    /// The highest index in each segment, starting at `first`. It is zero for a segment without valid groups.
    private var greatest: [LogIndex] = []
    /// The segment of the last base record. All earlier segments are superseded.
    private var baseSegment: UInt64 = 0
    /// The segment of the last group. It is always kept, because the next group is chained to that one.
    private var lastGroupSegment: UInt64 = 0

    init(first: UInt64) {
        self.first = first
    }

    /// Whether the segments contain no valid group.
    var isEmpty: Bool { lastGroupSegment == 0 }

    /// Records that `segment` contains a group ending at index `last`.
    mutating func recordGroup(upTo last: LogIndex, in segment: UInt64, isBase: Bool) {
        precondition(segment >= lastGroupSegment, "a group was written to a segment before the last one")
        let place = Int(segment - first)
        while greatest.count <= place { greatest.append(.zero) }
        greatest[place] = max(greatest[place], last)
        lastGroupSegment = segment
        if isBase { baseSegment = segment }
    }

    /// Whether the first segment can be deleted once the entries up to `index` are no longer needed.
    func isFirstReleasable(upTo index: LogIndex) -> Bool {
        guard first < lastGroupSegment, let greatest = greatest.first else { return false }
        return greatest <= index || first < baseSegment
    }

    mutating func removeFirst() {
        greatest.removeFirst()
        first += 1
    }
}
