/// The cluster clock as one member knows it, in milliseconds.
///
/// Between two entries of a log, the clock must not gain more than the time that has passed. The clocks of different
/// leaders cannot be compared, since a paused leader counts time in which its successor had not begun. So a new leader
/// continues only the clock of the leader that wrote its last entry.
struct ClusterClock: Sendable {
    /// The highest value of the latest leader that this member has heard, or has been.
    private(set) var value: UInt64
    private var term: Term
    /// The same for an earlier leader, from when the log ended in its term.
    private var earlier: (term: Term, value: UInt64) = (.zero, 0)

    init(_ log: borrowing RaftLog) {
        value = log.lastClock
        term = log.lastTerm
    }

    /// Takes a value from the leader of `term`.
    @inline(__always) mutating func advance(to heard: UInt64, in term: Term, _ log: borrowing RaftLog) {
        if term > self.term {
            if self.term == log.lastTerm { earlier = (self.term, value) }
            self.term = term
            value = heard
        } else if term == self.term {
            value = max(value, heard)
        }
    }

    /// The value with which this member would begin to lead.
    func start(after log: borrowing RaftLog) -> UInt64 {
        max(log.lastClock, term == log.lastTerm ? value : earlier.term == log.lastTerm ? earlier.value : 0)
    }
}
