import ConcordRaft

/// What a leader has proposed and must apply before it decides again, so that it never decides on a stale state.
struct LeaderProposals: Sendable {
    /// The last proposal of one kind.
    struct Last: Sendable {
        private var term = Term.zero
        private var index = LogIndex.zero

        /// The first entry of a later term settles it too, and the leader waits for that anyway.
        func isSettled(in term: Term, applied: LogIndex) -> Bool { self.term != term || applied >= index }

        fileprivate mutating func move(to index: LogIndex, in term: Term) {
            precondition((term, index) >= (self.term, self.index), "a leader's proposals go forward in the log")
            self.term = term
            self.index = index
        }
    }

    private(set) var operation = Last()
    private(set) var membershipCommand = Last()
    /// Whether something has changed since the leader last looked for due operations.
    private(set) var mayBeDue = true
    private var batchHasMembershipCommand = false

    mutating func reconsider() { mayBeDue = true }
    mutating func foundNothingDue() { mayBeDue = false }

    /// Rejected operations stay due, and are computed again in the next turn.
    mutating func proposedOperations(_ result: ProposeResult) {
        guard case .accepted(let index, let term) = result else { return }
        operation.move(to: index, in: term)
        mayBeDue = false
    }

    mutating func batchedMembershipCommand() { batchHasMembershipCommand = true }

    mutating func proposedBatch(_ result: ProposeResult) {
        if batchHasMembershipCommand, case .accepted(let index, let term) = result {
            membershipCommand.move(to: index, in: term)
        }
        batchHasMembershipCommand = false
    }
}
