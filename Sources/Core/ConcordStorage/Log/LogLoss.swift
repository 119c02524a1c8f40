import ConcordRaft

/// Describes entries that recovery must truncate even though this member may have acknowledged them (Alagappan et al.,
/// "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018).
struct LogLoss {
    /// The last entry that remains.
    let last: LastEntry
    /// The last entry of the log before the loss, if known.
    private let claim: LastEntry?
    /// Damage to data that was definitely durable, which a torn write cannot explain.
    private let damage: LogScan.Damage?
    /// The last group, if it was fully written and later corrupted.
    private let corruptedGroup: UnverifiableGroup?

    /// Returns `nil` if nothing was lost or a snapshot covers all lost entries.
    init?(_ scan: LogScan, _ found: ReconciledLog) {
        damage = scan.lost
        let lastGroup = scan.lastGroup
        guard damage != nil || lastGroup.map({ $0.completeness != .unfinished }) == true else { return nil }
        corruptedGroup = lastGroup?.completeness == .whole ? lastGroup?.group : nil
        claim = scan.lastClaim.map { LastEntry(term: $0.lastTerm, index: $0.lastIndex) }
        if let claim, found.isSuperseded, claim.index <= found.released.index { return nil }
        let end = found.entries.last.map { LastEntry(term: $0.term, index: $0.index) }
        last = end ?? LastEntry(term: found.released.term, index: found.released.index)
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
        var possibleLogLoss = PossibleLogLoss(term: current.term.next, claim: claim, isConfirmed: damage != nil)
        if let earlier = current.possibleLogLoss, last.term < earlier.term {
            // The member has not yet recovered from an earlier loss, so merge the two.
            possibleLogLoss.claim = claim.flatMap { own in earlier.claim.map { max(own, $0) } }
            possibleLogLoss.isConfirmed = possibleLogLoss.isConfirmed || earlier.isConfirmed
        }
        return HardState(term: possibleLogLoss.term, votedFor: nil, possibleLogLoss: possibleLogLoss)
    }
}
