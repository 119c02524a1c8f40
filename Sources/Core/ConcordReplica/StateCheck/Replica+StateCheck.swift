import ConcordBytes
import ConcordModel
package import ConcordRaft
import ConcordState
import ConcordStorage

// Divergence detection. Members compare state hashes at equal indices and scrub their own memory. A diverged member
// stops serving clients until it has installed another member's snapshot, but keeps replicating the log and voting.

/// Settings for divergence detection.
package struct StateCheckSettings: Equatable, Sendable {
    /// How often each member sends its state hashes to the others.
    package var reportMilliseconds: UInt64
    /// How long voters may disagree before this member rejects writes. It gives slow voters time to break the tie.
    package var disagreementTimeoutMilliseconds: UInt64
    /// The interval between steps of a memory scrub.
    package var stepMilliseconds: UInt64
    /// The pause between memory scrub passes.
    package var pauseMilliseconds: UInt64

    package init(
        reportMilliseconds: UInt64 = 1000, disagreementTimeoutMilliseconds: UInt64 = 5000,
        stepMilliseconds: UInt64 = 20,
        pauseMilliseconds: UInt64 = 10_000
    ) {
        precondition(
            reportMilliseconds > 0 && stepMilliseconds > 0 && pauseMilliseconds > 0,
            "state check intervals must be positive")
        self.reportMilliseconds = reportMilliseconds
        self.disagreementTimeoutMilliseconds = disagreementTimeoutMilliseconds
        self.stepMilliseconds = stepMilliseconds
        self.pauseMilliseconds = pauseMilliseconds
    }
}

/// Why a member considers its state diverged.
package enum DivergenceCause: Equatable, Sendable {
    /// A majority of voters had a different hash at this index.
    case outvoted(at: LogIndex)
    /// A record in memory does not match its digest.
    case memory
    /// The state was marked as diverged before the last restart.
    case remembered
}

/// The bookkeeping for hash comparison, memory scrubbing and recovery from divergence.
struct StateConsistencyCheck: Sendable {
    struct Disagreement: Sendable {
        var index: LogIndex
        var since: UInt64
        /// Whether it has become impossible for any hash to reach a majority.
        var isFinal: Bool
        /// The voters whose hashes differ from this member's.
        var others: [MemberID]
    }

    /// The applied index when divergence was detected; `nil` if the state is healthy. The replacement snapshot must be
    /// at this index or later, so that reads never go back in time.
    var divergedUpTo: LogIndex?
    var cause: DivergenceCause?
    /// The number of divergence marks not yet durable. Until they are, snapshot results concern the old state.
    var pendingDivergenceMarks = 0
    var hashHistory = StateHashHistory()
    /// The latest report from each other member.
    var reports: [MemberID: StateReport] = [:]
    /// The last index at which a majority agreed with this member; 0 if none has.
    var comparedIndex = LogIndex.zero
    /// Like `comparedIndex`, but reset when a snapshot is started or received, which earlier comparisons do not cover.
    var comparedSinceSnapshot = LogIndex.zero
    var disagreement: Disagreement?
    /// Set once a disagreement is final or has lasted too long.
    var isReadOnly = false
    var reportDueAt: UInt64
    @Indirect var scrub: StateScrub?
    var scrubDueAt: UInt64
    /// The number of scrub passes that found no corruption.
    var passesCount: UInt64 = 0
    /// When the newest snapshot became available.
    var newestSnapshotAt: UInt64
    /// On the leader, the snapshot requests of diverged members, each with its minimum index and expiry time.
    var requestedSnapshots: [MemberID: (index: LogIndex, until: UInt64)] = [:]
    var transferRotation = TransferTargetRotation()

    init(_ start: ReplicaStart) {
        divergedUpTo = start.stateDivergence
        cause = start.stateDivergence == nil ? nil : .remembered
        reportDueAt = start.now
        // Loading has just rehashed a snapshot, and a scrub's copy would keep all that the log's replay replaces.
        scrubDueAt = start.now + (start.snapshot == nil ? 0 : start.stateChecks.pauseMilliseconds)
        newestSnapshotAt = start.now
    }
}

extension Replica {
    /// Whether this member's state is known to have diverged.
    @inline(__always) package var isStateDiverged: Bool { consistencyCheck.divergedUpTo != nil }

    /// The number of clean memory scrub passes since this member started.
    package var soundPassesCount: UInt64 { consistencyCheck.passesCount }

    /// The comparison result shown by `GET /v1/status`.
    @inline(__always) var agreement: StatusView.Agreement {
        if isStateDiverged { return .diverged }
        if consistencyCheck.isReadOnly { return .divided }
        if consistencyCheck.disagreement != nil { return .undecided }
        return consistencyCheck.comparedIndex > .zero ? .agreed : .unknown
    }

    /// Whether the state is trusted enough to base snapshots and leader decisions on.
    @inline(__always) var mayShareState: Bool { !isStateDiverged && consistencyCheck.disagreement == nil }

    /// When `checkState` is next due.
    @inline(__always) var nextStateCheck: UInt64 {
        guard isFormed else { return .max }
        return min(consistencyCheck.reportDueAt, isStateDiverged ? .max : consistencyCheck.scrubDueAt)
    }

    mutating func checkState() {
        guard raft != nil else { return }
        if now >= consistencyCheck.reportDueAt {
            consistencyCheck.reportDueAt = now + start.stateChecks.reportMilliseconds
            reportState()
            compareStates()
        }
        scrub()
    }

    // MARK: Comparing

    /// Records the state hash if the entry just applied falls on the hash stride.
    @inline(never) mutating func rememberHash() {
        guard StateHashHistory.remembers(appliedIndex) else { return }
        let hash = state.summarize().hash
        consistencyCheck.hashHistory.applied(appliedIndex, hash: hash)
    }

    private mutating func reportState() {
        guard let raft, effects.halt == nil else { return }
        let report =
            isStateDiverged
            ? StateReport(points: [], isStateDiverged: true)
            : consistencyCheck.hashHistory.report(at: appliedIndex, hash: state.stateHash)
        for member in raft.configuration.members where member.id != record.id {
            send(.stateReport(report), to: member.id)
        }
        if let index = neededSnapshotIndex, let leader = raftStatus.leader, leader != record.id {
            send(.snapshotRequest(from: index), to: leader)
        }
    }

    /// The minimum index of a replacement snapshot; `nil` unless diverged. The snapshot must also reach the start of
    /// the local log, which can be past the mark if this member crashed between installing a snapshot and clearing the
    /// mark.
    var neededSnapshotIndex: LogIndex? {
        guard let index = consistencyCheck.divergedUpTo, let raft else { return nil }
        return max(index, raft.releasedIndex)
    }

    mutating func receive(_ report: StateReport, from sender: MemberID) {
        guard raft?.configuration.member(sender) != nil else { return }
        // The sender has recovered and no longer needs a snapshot.
        if !report.isStateDiverged { consistencyCheck.requestedSnapshots[sender] = nil }
        consistencyCheck.reports[sender] = report
        compareStates()
    }

    /// Compares this member's hashes with the other members'. The newest index with a majority decides.
    private mutating func compareStates() {
        guard let configuration = raft?.configuration, !isStateDiverged, effects.halt == nil else { return }
        consistencyCheck.reports = consistencyCheck.reports.filter { configuration.member($0.key) != nil }
        let reports = consistencyCheck.reports
        var isDisputed = false
        let own = consistencyCheck.hashHistory.report(at: appliedIndex, hash: state.stateHash)
        for point in own.points.reversed() where point.index >= consistencyCheck.comparedIndex {
            let verdict = HashQuorumResult(of: record.id, own: point.hash, in: configuration) {
                reports[$0]?.hash(at: point.index)
            }
            switch verdict {
            case .open: continue
            case .agreed:
                consistencyCheck.comparedIndex = point.index
                consistencyCheck.comparedSinceSnapshot = point.index
                if let disagreement = consistencyCheck.disagreement, disagreement.index <= point.index {
                    clearDisagreement()
                }
                return escalateDisagreement()
            case .outvoted: return markStateDiverged(because: .outvoted(at: point.index))
            case .undecided, .divided:
                isDisputed = true
                let others = configuration.members.filter { member in
                    let hash = member.id == record.id ? nil : reports[member.id]?.hash(at: point.index)
                    return member.role != .learner && hash != nil && hash != point.hash
                }
                recordDisagreement(at: point.index, with: others.map(\.id), isFinal: verdict == .divided)
            }
        }
        // Clear the dispute if all dissenters have declared themselves diverged. A final dispute needs a majority.
        if !isDisputed, let disagreement = consistencyCheck.disagreement, !disagreement.isFinal,
            disagreement.others.allSatisfy({ reports[$0]?.isStateDiverged ?? true })
        {
            clearDisagreement()
        }
        escalateDisagreement()
    }

    private mutating func recordDisagreement(at index: LogIndex, with others: [MemberID], isFinal: Bool) {
        var disagreement =
            consistencyCheck.disagreement
            ?? StateConsistencyCheck.Disagreement(index: index, since: now, isFinal: false, others: others)
        disagreement.others = others
        disagreement.index = max(disagreement.index, index)
        disagreement.isFinal = disagreement.isFinal || isFinal
        consistencyCheck.disagreement = disagreement
    }

    private mutating func clearDisagreement() {
        consistencyCheck.disagreement = nil
        guard consistencyCheck.isReadOnly else { return }
        consistencyCheck.isReadOnly = false
        effects.notices.append(.statesAgreeAgain(consistencyCheck.comparedIndex))
    }

    /// Makes this member read-only if a disagreement is final or has lasted too long.
    private mutating func escalateDisagreement() {
        guard let disagreement = consistencyCheck.disagreement, !consistencyCheck.isReadOnly,
            disagreement.isFinal || now >= disagreement.since + start.stateChecks.disagreementTimeoutMilliseconds
        else { return }
        consistencyCheck.isReadOnly = true
        effects.notices.append(.statesDivided(disagreement.index))
        endAllWrites(.readOnly)
    }

    // MARK: Memory scrubbing

    /// Runs one bounded step of the memory scrub when it is due.
    private mutating func scrub() {
        guard !isStateDiverged, effects.halt == nil, now >= consistencyCheck.scrubDueAt else { return }
        if consistencyCheck.scrub == nil { consistencyCheck.scrub = StateScrub(state) }
        let isSound = consistencyCheck.scrub?.advance(
            in: state, records: ReplicaLimits.scrubbedRecordsPerStep, bytes: ReplicaLimits.scrubbedBytesPerStep)
        switch isSound {
        case nil: consistencyCheck.scrubDueAt = now + start.stateChecks.stepMilliseconds
        case true?:
            release(consistencyCheck.scrub.take())
            consistencyCheck.passesCount += 1
            consistencyCheck.scrubDueAt = now + start.stateChecks.pauseMilliseconds
        case false?: markStateDiverged(because: .memory)
        }
    }

    // MARK: Recovering from divergence

    /// Stops serving from the current state and from any snapshot taken of it.
    mutating func markStateDiverged(because cause: DivergenceCause) {
        guard !isStateDiverged, effects.halt == nil, let raft else { return }
        release(consistencyCheck.scrub.take())
        let others = raft.configuration.members.filter { $0.id != record.id && $0.role != .learner }
        guard !others.isEmpty else {
            // No other voter can supply a snapshot. Halt, so that a restart rebuilds the state from checksummed files.
            effects.halt = .corruptState
            return endAllRequests(.diverged)
        }
        consistencyCheck.divergedUpTo = appliedIndex
        consistencyCheck.cause = cause
        consistencyCheck.hashHistory = StateHashHistory()
        consistencyCheck.disagreement = nil
        consistencyCheck.isReadOnly = false
        consistencyCheck.reportDueAt = now
        consistencyCheck.transferRotation = TransferTargetRotation()
        dropBacklog()
        snapshots.dropped()
        consistencyCheck.pendingDivergenceMarks += 1
        effects.snapshotJobs.append(.markStateDiverged(upTo: appliedIndex))
        effects.notices.append(.stateDiverged(appliedIndex, cause))
        endAllRequests(.diverged)
    }

    /// Transfers leadership away from a diverged leader, since membership and snapshot decisions depend on its state.
    /// Its log is still correct, so it keeps leading until another member takes over.
    mutating func transferLeadershipIfDiverged() {
        guard isStateDiverged, let raft, raft.raftStatus.role == .leader, raft.transferTarget == nil else { return }
        let candidates = transferCandidates { consistencyCheck.reports[$0]?.isStateDiverged != true }
        let pause = start.stateChecks.reportMilliseconds
        guard let target = consistencyCheck.transferRotation.next(of: candidates, now: now, pause: pause) else {
            return
        }
        _ = self.raft?.transferLeadership(to: target)
    }

    /// Handles a diverged member's request for a snapshot.
    mutating func receiveSnapshotRequest(from index: LogIndex, of sender: MemberID) {
        guard let raft, raft.raftStatus.role == .leader, raft.configuration.member(sender) != nil else { return }
        consistencyCheck.requestedSnapshots[sender] = (index, now + 3 * start.stateChecks.reportMilliseconds)
        snapshotTransfers.end(for: sender, below: index)
    }

    /// Whether a diverged member needs a newer snapshot than any on disk.
    var isSnapshotWanted: Bool {
        let newest = snapshots.newest?.identity.index ?? .zero
        return consistencyCheck.requestedSnapshots.contains {
            newest < $0.value.index && $0.value.index <= appliedIndex
        }
    }

    /// Returns the members that should be sent a snapshot now, sorted by id.
    mutating func membersToSendSnapshots() -> [MemberID] {
        if !consistencyCheck.requestedSnapshots.isEmpty {
            let (present, leads) = (now, raftStatus.role == .leader)
            consistencyCheck.requestedSnapshots = consistencyCheck.requestedSnapshots.filter {
                leads && $0.value.until > present
            }
        }
        guard let raft, mayShareState else { return [] }
        let requestedSnapshots = consistencyCheck.requestedSnapshots
        let newest = snapshots.newest?.identity.index ?? .zero
        let behind = raft.membersThatNeedSnapshot.filter { requestedSnapshots[$0] == nil }
        let members = (behind + requestedSnapshots.filter { $0.value.index <= newest }.keys).sorted()
        if members.isEmpty { return [] }
        let isGood = isNewestSnapshotGood(raft)
        return members.filter { member in isGood || snapshotTransfers.all.contains { $0.member == member } }
    }

    /// Returns whether the newest snapshot may be sent. Sending an unconfirmed snapshot could spread a diverged state
    /// to a majority, so the leader waits a limited time for a majority to confirm its hash at that index or later. It
    /// does not wait if there is no quorum without the receivers, which have no hash to compare.
    private func isNewestSnapshotGood(_ raft: Raft) -> Bool {
        guard let newest = snapshots.newest?.identity.index, consistencyCheck.comparedSinceSnapshot < newest,
            now < consistencyCheck.newestSnapshotAt + start.stateChecks.disagreementTimeoutMilliseconds
        else { return true }
        let silence = 2 * start.raft.electionTimeoutMilliseconds
        let comparers = raft.progress(now: now).filter {
            !$0.needsSnapshot && $0.silentMilliseconds < silence
                && consistencyCheck.reports[$0.id]?.isStateDiverged != true
        }
        return !raft.configuration.hasQuorum { member in comparers.contains { $0.id == member } }
    }

    /// Replaces the diverged state with a snapshot from another member.
    mutating func reinstall(_ snapshot: StoredSnapshot, _ newState: StateMachine) {
        guard let index = consistencyCheck.divergedUpTo, snapshot.identity.index >= index,
            raft?.reinstall(snapshot.header.base) == true
        else { return }
        replaceState(with: newState)
        appliedIndex = snapshot.identity.index
        dropBacklog()
        snapshots = SnapshotTracker(RestoredSnapshot(snapshot: snapshot, state: newState, older: nil))
        consistencyCheck.divergedUpTo = nil
        consistencyCheck.cause = nil
        consistencyCheck.comparedIndex = .zero
        consistencyCheck.comparedSinceSnapshot = .zero
        consistencyCheck.scrubDueAt = now
        consistencyCheck.newestSnapshotAt = now
        effects.snapshotJobs.append(.keepOnly(snapshot.identity))
        leaderOperationApplied()
        effects.notices.append(.snapshotInstalled(appliedIndex))
        if state.members.wasMember(record.id.rawValue) { handleRemoval(at: appliedIndex) }
    }

    private mutating func dropBacklog() {
        entryJob = nil
        backlog = ApplyBacklog()
    }
}
