package import ConcordRaft

/// The hard state and entries read from disk at startup.
package struct RecoveredLog: Equatable, Sendable {
    package var hardState: HardState
    /// The position just before `entries`.
    package var released: LogPosition
    /// All durable entries after `released`, without gaps.
    package var entries: [Entry]
    /// Problems and repairs to report to the operator.
    package var notes: [RecoveryNote]

    package init(
        hardState: HardState, released: LogPosition = .start, entries: [Entry], notes: [RecoveryNote]
    ) {
        self.hardState = hardState
        self.released = released
        self.entries = entries
        self.notes = notes
    }
}

/// A last group that fails verification: either a torn, unacknowledged write or a durable group with bit rot.
package struct UnverifiableGroup: Equatable, Sendable {
    /// The entries that the group contained, according to its header. By the Log Matching Property (dissertation §3.5),
    /// the last index and term identify them all.
    package struct Claim: Equatable, Sendable {
        package var firstIndex: LogIndex
        package var lastIndex: LogIndex
        package var lastTerm: Term

        package init(firstIndex: LogIndex, lastIndex: LogIndex, lastTerm: Term) {
            self.firstIndex = firstIndex
            self.lastIndex = lastIndex
            self.lastTerm = lastTerm
        }
    }

    package var file: String
    package var offset: Int
    package var what: String
    /// `nil` if the header is invalid too, so that the group's length and term are unknown.
    package var claim: Claim?

    package init(file: String, offset: Int, what: String, claim: Claim?) {
        self.file = file
        self.offset = offset
        self.what = what
        self.claim = claim
    }
}

package enum RecoveryNote: Equatable, Sendable {
    /// A torn last group was truncated. Nothing was lost.
    case unfinishedGroupCut(UnverifiableGroup)
    /// An invalid last group that may have been durable was truncated. The member must recover from its peers (see
    /// `PossibleLogLoss`).
    case corruptGroupTruncated(UnverifiableGroup)
    /// Damage in the middle of the log forced a truncation at index `from`. The member must recover from its peers.
    case damageCut(file: String, offset: Int, what: String, from: LogIndex)
    /// The log does not reach its recorded end. The member must recover from its peers.
    case recordedEndLost(file: String, offset: Int, what: String)
    /// Part of the log is damaged, but a later group or a snapshot supersedes it.
    case supersededDamage(file: String, offset: Int, what: String)
    /// One slot of the vote file was stale or corrupt, and was rewritten.
    case voteSlotRepaired(slot: Int)
    /// A snapshot file failed verification. It is left in place and ignored.
    case snapshotUnusable(file: String, offset: Int, what: String)
    /// The log did not contain the newest snapshot's last entry, and was reset to continue after it.
    case logReset(base: LogIndex)
    /// This member's state had diverged, and the member exited before it received a peer's snapshot.
    case stateDiverged(upTo: LogIndex)
}

extension RecoveryNote: CustomStringConvertible {
    package var description: String {
        switch self {
        case .unfinishedGroupCut(let group):
            return "an incomplete last group was truncated in \(group.file) at offset "
                + "\(group.offset): nothing is lost"
        case .damageCut(let file, let offset, let what, let index):
            return "\(file) is damaged at offset \(offset) (\(what)), and groups were written after it: the entries "
                + "from \(index.rawValue) on were truncated. Until this member recovers them from its peers, it "
                + "neither leads nor votes for a candidate that lacks them. Check the disk"
        case .corruptGroupTruncated(let group):
            let claim =
                group.claim.map {
                    " Its header lists entries \($0.firstIndex.rawValue) to \($0.lastIndex.rawValue), the last of term "
                        + "\($0.lastTerm.rawValue)."
                } ?? ""
            return "a corrupt last group was truncated in \(group.file) at offset \(group.offset): \(group.what)."
                + claim + " Its entries may have been acknowledged. Until this member recovers from its peers, it "
                + "neither leads nor votes for a candidate that lacks them. Check the disk"
        case .recordedEndLost(let file, let offset, let what):
            return "the end of the log is lost in \(file) at offset \(offset): \(what). Until this member recovers its "
                + "entries from its peers, it neither leads nor votes for a candidate that lacks them. Check the disk"
        case .supersededDamage(let file, let offset, let what):
            return "\(file) is damaged at offset \(offset) (\(what)), in records that were replaced later, or that a "
                + "snapshot covers: nothing is lost"
        case .voteSlotRepaired(let slot):
            return "slot \(slot) of the vote file was stale or corrupt and was rewritten from the other slot"
        case .snapshotUnusable(let file, let offset, let what):
            return "\(file) cannot be used, it is damaged at offset \(offset): \(what). It is left in place; remove "
                + "it once a newer snapshot exists"
        case .logReset(let base):
            return "the log did not reach the snapshot up to entry \(base.rawValue), or conflicted with it; the log "
                + "now continues after that entry"
        case .stateDiverged(let index):
            return "this member's state was found to be wrong in an earlier run: it serves no clients until another "
                + "member has sent it a snapshot of entry \(index.rawValue) or a later one. If no other member can, "
                + "stop it and remove the file distrusted: it then rebuilds its state from its own snapshot and log"
        }
    }
}
