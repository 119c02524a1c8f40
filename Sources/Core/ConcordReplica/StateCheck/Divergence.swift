import ConcordRaft

/// Whether this member's state has diverged, and what it has told its disk about that.
struct Divergence: Sendable {
    /// The applied index when divergence was detected; `nil` if the state is healthy. The replacement snapshot must be
    /// at this index or later, so that reads never go back in time.
    private(set) var upTo: LogIndex?
    /// The number of marks that are not yet durable.
    private var pendingMarks = 0
    private var successors = TransferTargetRotation()

    init(upTo: LogIndex?) { self.upTo = upTo }

    /// Whether the snapshot worker's results may concern a diverged state.
    var taintsSnapshots: Bool { upTo != nil || pendingMarks > 0 }

    mutating func begin(at index: LogIndex) {
        precondition(upTo == nil, "a diverged state has diverged again")
        upTo = index
        pendingMarks += 1
        successors = TransferTargetRotation()
    }

    mutating func markIsDurable() {
        precondition(pendingMarks > 0, "a mark is durable that was never written")
        pendingMarks -= 1
    }

    mutating func end() { upTo = nil }

    mutating func nextSuccessor(of candidates: [MemberID], now: UInt64, pause: UInt64) -> MemberID? {
        successors.next(of: candidates, now: now, pause: pause)
    }
}
