import ConcordRaft

/// Compares this member's state hashes with those that the others report.
struct HashComparison: Sendable {
    enum Finding {
        case outvoted(at: LogIndex)
        /// This member was read-only, and is no longer.
        case agreedAgain(at: LogIndex)
    }

    private struct Disagreement {
        var index: LogIndex
        var since: UInt64
        /// Whether it has become impossible for any hash to reach a majority.
        var isFinal = false
        /// The voters whose hashes differ from this member's.
        var others: [MemberID] = []
    }

    private var hashes = StateHashHistory()
    /// The latest report from each other member.
    private var reports: [MemberID: StateReport] = [:]
    private var disagreement: Disagreement?
    /// The last index at which a majority agreed with this member; 0 if none has.
    private(set) var comparedIndex = LogIndex.zero
    /// Like `comparedIndex`, but reset when a snapshot is started or received, which earlier comparisons do not cover.
    private(set) var comparedSinceSnapshot = LogIndex.zero
    /// Set once a disagreement is final or has lasted too long.
    private(set) var isReadOnly = false
    private(set) var reportDueAt: UInt64

    init(now: UInt64) { reportDueAt = now }

    @inline(__always) var isDisputed: Bool { disagreement?.since != nil }

    func isDiverged(_ member: MemberID) -> Bool { reports[member]?.isStateDiverged == true }
    func report(at index: LogIndex, hash: UInt128) -> StateReport { hashes.report(at: index, hash: hash) }

    mutating func scheduleReport(at time: UInt64) { reportDueAt = time }
    mutating func applied(_ index: LogIndex, hash: UInt128) { hashes.applied(index, hash: hash) }
    mutating func receive(_ report: StateReport, from sender: MemberID) { reports[sender] = report }
    mutating func snapshotChanged() { comparedSinceSnapshot = .zero }

    /// The newest index with a majority decides.
    mutating func compare(_ own: StateReport, of id: MemberID, in configuration: Configuration, now: UInt64) -> Finding?
    {
        precondition(
            comparedSinceSnapshot <= comparedIndex && (!isReadOnly || isDisputed), "the comparison contradicts itself")
        reports = reports.filter { configuration.member($0.key) != nil }
        var hasDissent = false
        for point in own.points.reversed() where point.index >= comparedIndex {
            let verdict = HashQuorumResult(of: id, own: point.hash, in: configuration) {
                reports[$0]?.hash(at: point.index)
            }
            switch verdict {
            case .open: continue
            case .agreed:
                comparedIndex = point.index
                comparedSinceSnapshot = point.index
                guard let disagreement, disagreement.index <= point.index else { return nil }
                return clearDisagreement()
            case .outvoted: return .outvoted(at: point.index)
            case .undecided, .divided:
                hasDissent = true
                let others = configuration.members.filter { member in
                    let hash = member.id == id ? nil : reports[member.id]?.hash(at: point.index)
                    return member.role.votes && hash != nil && hash != point.hash
                }
                var current = disagreement ?? Disagreement(index: point.index, since: now)
                current.others = others.map(\.id)
                current.index = max(current.index, point.index)
                current.isFinal = current.isFinal || verdict == .divided
                disagreement = current
            }
        }
        // Clear the dispute if all dissenters have declared themselves diverged. A final dispute needs a majority.
        guard !hasDissent, let disagreement, !disagreement.isFinal,
            disagreement.others.allSatisfy({ reports[$0]?.isStateDiverged ?? true })
        else { return nil }
        return clearDisagreement()
    }

    private mutating func clearDisagreement() -> Finding? {
        defer { isReadOnly = false }
        disagreement = nil
        return isReadOnly ? .agreedAgain(at: comparedIndex) : nil
    }

    /// Makes this member read-only if a disagreement is final or has lasted too long.
    /// - Returns: the index of the disagreement, if that happens now.
    mutating func escalate(now: UInt64, patience: UInt64) -> LogIndex? {
        guard let disagreement, !isReadOnly, disagreement.isFinal || now >= disagreement.since + patience else {
            return nil
        }
        isReadOnly = true
        return disagreement.index
    }

    mutating func stateDiverged(now: UInt64) {
        hashes = StateHashHistory()
        _ = clearDisagreement()
        reportDueAt = now
    }

    mutating func stateReplaced() {
        comparedIndex = .zero
        comparedSinceSnapshot = .zero
    }
}
