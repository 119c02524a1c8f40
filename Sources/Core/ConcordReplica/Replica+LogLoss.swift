import ConcordRaft

// Operator notices for a member that may have lost log entries.

extension Replica {
    /// Whether this member may have lost entries it had acknowledged.
    package var hasPossibleLogLoss: Bool { raft?.hasPossibleLogLoss ?? false }

    mutating func reportLogLossChange() {
        guard let raft, raft.hasPossibleLogLoss else {
            if hadPossibleLogLoss { effects.notices.append(.logLossResolved) }
            hadPossibleLogLoss = false
            return
        }
        hadPossibleLogLoss = true
        guard !hasReportedLogLoss, raft.isLogLossUnrecoverable else { return }
        hasReportedLogLoss = true
        effects.notices.append(.logLossUnrecoverable)
    }
}
