import ConcordRaft

/// Describes entries that recovery must truncate even though this member may have acknowledged them (Alagappan et al.,
/// "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018).
struct LogLoss {
    /// The last entry that remains.
    let last: LastEntry
    /// The last entry of the log before the loss, if known.
    private var claim: LastEntry?
    /// Damage to data that was definitely durable, which a torn write cannot explain.
    private let damage: LogScan.Damage?
    /// The last group, if it was fully written and later corrupted.
    private let corruptedGroup: UnverifiableGroup?
    /// The recorded end of the log, if the log no longer reaches it.
    let missingEnd: LogEnd?
    /// The term of the recorded end, if `claim` assumes that an unreadable last group is the recorded one. That holds
    /// only in that term: a start that has already cut off the recorded group has raised the term.
    private var claimTerm: Term?

    /// Returns `nil` if nothing was lost or a snapshot covers all lost entries.
    /// - Parameter snapshotIndex: the last index that the snapshot covers, or zero without a snapshot.
    init?(_ scan: LogScan, _ found: ReconciledLog, recorded: LogEnd?, snapshotIndex: LogIndex) {
        let end = found.entries.last.map { LastEntry(term: $0.term, index: $0.index) }
        let last = end ?? LastEntry(term: found.released.term, index: found.released.index)
        self.last = last
        damage = scan.lost
        missingEnd = recorded.flatMap { $0.isMissing(from: scan, last: last, snapshotIndex: snapshotIndex) ? $0 : nil }
        let lastGroup = scan.lastGroup
        let isDoubtful = lastGroup.map { $0.completeness != .unfinished } == true
        guard damage != nil || missingEnd != nil || isDoubtful else { return nil }
        corruptedGroup = lastGroup?.completeness == .whole ? lastGroup?.group : nil
        claim = scan.lastClaim.map { LastEntry(term: $0.lastTerm, index: $0.lastIndex) }
        if let missingEnd {
            // The header of the recorded group, or of a later one, is the better witness.
            if claim != nil, scan.lastClaimNumber >= missingEnd.groupNumber { return }
            if isDoubtful { claimTerm = missingEnd.term }
            // Whatever lies behind the recorded group may have been synced too.
            claim = missingEnd.isFollowed(in: scan) ? nil : missingEnd.group.last
        } else if let claim, found.isSuperseded, claim.index <= found.released.index {
            return nil
        }
    }

    /// Throws if no other voter can supply the lost entries. Such a member must not start.
    func checkRecoverableFromPeers(
        _ found: ReconciledLog, base: Configuration?, own id: MemberID?
    ) throws(StorageError) {
        let entry = found.entries.last { $0.kind == .configuration }
        let configuration = entry.flatMap { Configuration(payload: $0.payload) } ?? base
        let voters = configuration?.members.filter { $0.role.votes }.map(\.id) ?? []
        let isAlone = voters == [id]
        if let damage, isAlone || voters.isEmpty { throw damage.startError }
        // A member without a configuration was never the sole voter: all of its entries came from peers.
        if let missingEnd, isAlone {
            throw .damaged(
                file: missingEnd.file, offset: missingEnd.offset,
                what: "\(missingEnd.lossDescription), and no other member has it")
        }
        if let corruptedGroup, isAlone {
            throw .damaged(
                file: corruptedGroup.file, offset: corruptedGroup.offset,
                what: "\(corruptedGroup.what), in the last group of the log, which was fully written: it may have been "
                    + "acknowledged, and no other member has it")
        }
    }

    /// Returns the hard state to persist before truncating the log. Its term is higher than any in which the member
    /// acknowledged a lost entry.
    func hardState(after current: HardState) throws(StorageError) -> HardState {
        guard current.term.rawValue < UInt64(Int64.max) else {
            throw .damaged(file: VoteFile.name, offset: 0, what: "its term has reached the maximum")
        }
        let claim = (claimTerm ?? current.term) == current.term ? self.claim : nil
        var possibleLogLoss = PossibleLogLoss(
            term: current.term.next, claim: claim, isConfirmed: damage != nil || missingEnd != nil)
        if let earlier = current.possibleLogLoss, last.term < earlier.term {
            // The member has not yet recovered from an earlier loss, so merge the two.
            possibleLogLoss.claim = claim.flatMap { own in earlier.claim.map { max(own, $0) } }
            possibleLogLoss.isConfirmed = possibleLogLoss.isConfirmed || earlier.isConfirmed
        }
        return HardState(term: possibleLogLoss.term, votedFor: nil, possibleLogLoss: possibleLogLoss)
    }
}

extension LogEnd {
    /// Whether the log has lost this group, and still lacks its entries.
    ///
    /// A record can outlive the start that has dealt with the loss, for example if that was a build that keeps no record.
    /// Suppose that groups 7 to 9 are lost in term 4, and their entries return in groups 7 and 8. The record still names
    /// group 9, but the log ends with an entry of term 5, whose leader had all committed entries.
    /// - Parameter last: the last entry that remains.
    fileprivate func isMissing(from scan: LogScan, last: LastEntry, snapshotIndex: LogIndex) -> Bool {
        scan.lastGood.number < group.number && group.last.index > snapshotIndex && last.term <= term
    }

    fileprivate func isFollowed(in scan: LogScan) -> Bool {
        (scan.usedEnd.segment, scan.usedEnd.offset) > (group.place.segment, offset + bytes)
    }

    var lossDescription: String {
        "the group up to entry \(group.last.index.rawValue) was recorded as synced, but cannot be read"
    }
}
