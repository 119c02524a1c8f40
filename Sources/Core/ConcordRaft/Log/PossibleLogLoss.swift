import ConcordBytes

// Recovery of a member that may have lost log entries (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based
// Storage", FAST 2018).
//
// The member may have acknowledged the lost entries and so helped to commit them. Until it recovers, it therefore
// compares candidates with the log it had before the loss. It has recovered once it stores an entry from a term that
// began after the loss. The leader of that term has every committed entry, and they all precede the new one.

/// A record that log entries may have been lost. It is persisted before the damaged log is truncated.
package struct PossibleLogLoss: Equatable, Sendable {
    /// A term higher than any in which this member acknowledged a lost entry. The member has recovered once its log
    /// contains an entry from this term or a later one.
    package var term: Term
    /// The last entry of the log before the loss, if known.
    package var claim: LastEntry?
    /// Whether durable entries were definitely lost. If false, the cause may be just a write torn by a crash.
    package var isConfirmed: Bool

    package init(term: Term, claim: LastEntry?, isConfirmed: Bool) {
        self.term = term
        self.claim = claim
        self.isConfirmed = isConfirmed
    }
}

/// The term and index of a log's last entry, ordered the way elections compare logs (dissertation §3.6.1).
package struct LastEntry: Comparable, Hashable, Sendable {
    package var term: Term
    package var index: LogIndex

    package init(term: Term, index: LogIndex) {
        self.term = term
        self.index = index
    }

    package static func < (left: LastEntry, right: LastEntry) -> Bool {
        (left.term, left.index) < (right.term, right.index)
    }
}

/// The last-entry responses that a member with possible log loss has collected since it started.
struct LogLossInquiry: Sendable {
    private(set) var answers: [(member: MemberID, term: Term, answer: Message.LastEntryResponse)] = []
    private(set) var askAgainAt: UInt64 = 0

    mutating func asked(now: UInt64, again pause: UInt64) {
        askAgainAt = now + pause
    }

    mutating func recordResponse(_ answer: Message.LastEntryResponse, from member: MemberID, in term: Term) {
        answers.removeAll { $0.member == member }
        answers.append((member, term, answer))
    }

    /// Returns the highest last entry among members with intact logs, and the members with possible log loss. Returns
    /// `nil` until all of `members` have responded with the given configuration hash.
    func summary(of members: [MemberID], configuration: UInt128) -> (best: LastEntry, withLogLoss: [MemberID])? {
        var best = LastEntry(term: .zero, index: .zero)
        var withLogLoss: [MemberID] = []
        for member in members {
            guard let answer = answers.first(where: { $0.member == member })?.answer,
                answer.configuration == configuration
            else { return nil }
            if answer.hasPossibleLogLoss { withLogLoss.append(member) } else { best = max(best, answer.last) }
        }
        return (best, withLogLoss)
    }
}

extension Raft {
    /// Whether this member may have lost entries that it acknowledged.
    package var hasPossibleLogLoss: Bool {
        guard let possibleLogLoss = hardState.possibleLogLoss else { return false }
        return log.term(at: max(persistence.durableIndex, log.released.index)) ?? .zero < possibleLogLoss.term
    }

    var lastEntry: LastEntry { LastEntry(term: log.lastTerm, index: log.lastIndex) }

    /// The lowest last entry that a candidate needs to get this member's vote, or `nil` if no candidate qualifies.
    ///
    /// After a possible log loss, a candidate qualifies if it is as up to date as this member was before the loss. If
    /// that position is unknown or no member reaches it, all other voters must first report their last entries, in a
    /// new term that stops earlier leaders from committing. The best intact log then contains every committed entry
    /// that still exists. This fallback is not used if the loss is confirmed and the affected members alone could have
    /// committed an entry.
    var minimumLogForVote: LastEntry? {
        guard hasPossibleLogLoss, let possibleLogLoss = hardState.possibleLogLoss else { return lastEntry }
        let claimed = possibleLogLoss.claim.map { max(lastEntry, $0) }
        let others = voters.filter { $0 != id }
        guard let summary = logLossInquiry.summary(of: others, configuration: log.configuration.digest) else {
            return claimed
        }
        let mayBeLost = log.configuration.hasQuorumOfEither { $0 == id || summary.withLogLoss.contains($0) }
        return possibleLogLoss.isConfirmed && mayBeLost ? claimed : max(lastEntry, summary.best)
    }

    /// Whether committed entries may be lost for good: the loss is confirmed, the affected members form a quorum, and
    /// all other voters have responded without proving that they have the entries. An operator must step in.
    package var isLogLossUnrecoverable: Bool {
        guard hasPossibleLogLoss, let possibleLogLoss = hardState.possibleLogLoss, possibleLogLoss.isConfirmed,
            let summary = logLossInquiry.summary(
                of: voters.filter { $0 != id }, configuration: log.configuration.digest)
        else { return false }
        // A member that reported a loss in an earlier term may have recovered before another one suffered its own.
        let affected = logLossInquiry.answers.filter { $0.term == term && $0.answer.hasPossibleLogLoss }.map(\.member)
        let mayBeLost = log.configuration.hasQuorumOfEither { $0 == id || affected.contains($0) }
        return mayBeLost && (possibleLogLoss.claim.map { summary.best < $0 } ?? true)
    }

    /// The voters of the committed configuration and of all later ones.
    private var voters: [MemberID] {
        let current = log.configurationHistory.lastIndex { $0.index <= commitIndex } ?? 0
        var voters: Set<MemberID> = []
        for mark in log.configurationHistory[current...] {
            for member in mark.configuration.members where member.role.votes { voters.insert(member.id) }
        }
        return voters.sorted()
    }

    /// Asks every other member for its last entry. A member adopts this member's term before it responds, so an earlier
    /// leader can no longer commit using acknowledgements of the lost entries.
    mutating func requestLastEntries() {
        guard hasPossibleLogLoss, now >= logLossInquiry.askAgainAt else { return }
        logLossInquiry.asked(now: now, again: settings.heartbeatMilliseconds)
        guard !isRetired else { return }
        for member in log.configuration.members where member.id != id { send(.lastEntryRequest, to: member.id) }
    }

    mutating func handleLastEntryRequest(of member: MemberID) {
        let answer = Message.LastEntryResponse(
            last: lastEntry, hasPossibleLogLoss: hasPossibleLogLoss, configuration: log.configuration.digest)
        send(.lastEntryResponse(answer), to: member, durable: log.lastIndex)
    }

    mutating func handleLastEntryResponse(from member: MemberID, _ answer: Message.LastEntryResponse) {
        if hasPossibleLogLoss { logLossInquiry.recordResponse(answer, from: member, in: term) }
    }
}

extension Configuration {
    /// A hash of the encoded configuration.
    fileprivate var digest: UInt128 {
        var writer = ByteWriter()
        encode(into: &writer)
        return SipHash128.hash(writer.bytes)
    }
}
