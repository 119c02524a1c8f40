import ConcordRaft

// Operator notices for a member that may have lost log entries.

/// What the operator has been told about a possible loss.
struct LogLossReport: Sendable {
    private(set) var isSuspected = false
    private var isKnownUnrecoverable = false

    mutating func notice(for raft: Raft?) -> Notice? {
        guard let raft, raft.hasPossibleLogLoss else {
            defer { isSuspected = false }
            return isSuspected ? .logLossResolved : nil
        }
        isSuspected = true
        guard !isKnownUnrecoverable, raft.isLogLossUnrecoverable else { return nil }
        isKnownUnrecoverable = true
        return .logLossUnrecoverable
    }
}

extension Replica {
    /// Whether this member may have lost entries it had acknowledged.
    package var hasPossibleLogLoss: Bool { raft?.hasPossibleLogLoss ?? false }

    mutating func reportLogLossChange() {
        if let notice = logLoss.notice(for: consensus) { effects.notices.append(notice) }
    }
}
