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

extension Replica {
    /// Whether this member's state is known to have diverged.
    @inline(__always) package var isStateDiverged: Bool { divergence.upTo != nil }

    /// The number of clean memory scrub passes since this member started.
    package var soundPassesCount: UInt64 { scrubs.passesCount }

    /// The comparison result shown by `GET /v1/status`.
    @inline(__always) var agreement: StatusView.Agreement {
        if isStateDiverged { return .diverged }
        if comparison.isReadOnly { return .divided }
        if comparison.isDisputed { return .undecided }
        return comparison.comparedIndex > .zero ? .agreed : .unknown
    }

    /// Whether the state is trusted enough to base snapshots and leader decisions on.
    @inline(__always) var mayShareState: Bool { !isStateDiverged && !comparison.isDisputed }

    /// When `checkState` is next due.
    @inline(__always) var nextStateCheck: UInt64 {
        guard isFormed else { return .max }
        return min(comparison.reportDueAt, isStateDiverged ? .max : scrubs.dueAt)
    }

    /// The scrub wakes no member. It keeps its pace in the turns that heartbeats cause anyway.
    @inline(__always) var stateCheckDeadline: UInt64 { isFormed ? comparison.reportDueAt : .max }

    mutating func checkState() {
        guard raft != nil else { return }
        if now >= comparison.reportDueAt {
            comparison.scheduleReport(at: now + start.stateChecks.reportMilliseconds)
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
        comparison.applied(appliedIndex, hash: hash)
    }

    private mutating func reportState() {
        guard let raft, effects.halt == nil else { return }
        let report =
            isStateDiverged
            ? StateReport(points: [], isStateDiverged: true)
            : comparison.report(at: appliedIndex, hash: state.stateHash)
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
        guard let index = divergence.upTo, let raft else { return nil }
        return max(index, raft.releasedIndex)
    }

    mutating func receive(_ report: StateReport, from sender: MemberID) {
        guard raft?.configuration.member(sender) != nil else { return }
        // The sender has recovered and no longer needs a snapshot.
        if !report.isStateDiverged { snapshotRequests.remove(of: sender) }
        comparison.receive(report, from: sender)
        compareStates()
    }

    private mutating func compareStates() {
        guard let configuration = raft?.configuration, !isStateDiverged, effects.halt == nil else { return }
        let own = comparison.report(at: appliedIndex, hash: state.stateHash)
        switch comparison.compare(own, of: record.id, in: configuration, now: now) {
        case .outvoted(let index): return markStateDiverged(because: .outvoted(at: index))
        case .agreedAgain(let index): effects.notices.append(.statesAgreeAgain(index))
        case nil: break
        }
        guard let index = comparison.escalate(now: now, patience: start.stateChecks.disagreementTimeoutMilliseconds)
        else { return }
        effects.notices.append(.statesDivided(index))
        endAllWrites(.readOnly)
    }

    // MARK: Memory scrubbing

    /// Runs one bounded step of the memory scrub when it is due.
    private mutating func scrub() {
        guard !isStateDiverged, effects.halt == nil, now >= scrubs.dueAt else { return }
        switch scrubs.step(in: state, start.stateChecks, now: now) {
        case nil: break
        case true?: release(scrubs.takePass())
        case false?: markStateDiverged(because: .memory)
        }
    }

    // MARK: Recovering from divergence

    /// Stops serving from the current state and from any snapshot taken of it.
    mutating func markStateDiverged(because cause: DivergenceCause) {
        guard !isStateDiverged, effects.halt == nil, let raft else { return }
        release(scrubs.takePass())
        let others = raft.configuration.members.filter { $0.id != record.id && $0.role.votes }
        guard !others.isEmpty else {
            // No other voter can supply a snapshot. Halt, so that a restart rebuilds the state from checksummed files.
            effects.halt = .corruptState
            return endAllRequests(.diverged)
        }
        divergence.begin(at: appliedIndex)
        comparison.stateDiverged(now: now)
        dropBacklog()
        snapshots.dropped()
        effects.snapshotJobs.append(.markStateDiverged(upTo: appliedIndex))
        effects.notices.append(.stateDiverged(appliedIndex, cause))
        endAllRequests(.diverged)
    }

    /// Transfers leadership away from a diverged leader, since membership and snapshot decisions depend on its state.
    /// Its log is still correct, so it keeps leading until another member takes over.
    mutating func transferLeadershipIfDiverged() {
        guard isStateDiverged, let raft, raft.raftStatus.role == .leader, raft.transferTarget == nil else { return }
        let candidates = transferCandidates { !comparison.isDiverged($0) }
        let pause = start.stateChecks.reportMilliseconds
        guard let target = divergence.nextSuccessor(of: candidates, now: now, pause: pause) else {
            return
        }
        _ = self.raft?.transferLeadership(to: target)
    }

    /// Handles a diverged member's request for a snapshot.
    mutating func receiveSnapshotRequest(from index: LogIndex, of sender: MemberID) {
        guard let raft, raft.raftStatus.role == .leader, raft.configuration.member(sender) != nil else { return }
        // A member whose mark is damaged asks for index 0, which must not pass for a snapshot that exists.
        let index = max(index, LogIndex.zero.next)
        snapshotRequests.add(from: index, of: sender, until: now + 3 * start.stateChecks.reportMilliseconds)
        snapshotTransfers.end(for: sender, below: index)
    }

    /// Whether a diverged member needs a newer snapshot than any on disk.
    var isSnapshotWanted: Bool {
        let newest = snapshots.newest?.identity.index ?? .zero
        return !snapshotRequests.members { newest < $0 && $0 <= appliedIndex }.isEmpty
    }

    /// Returns the members that should be sent a snapshot now, sorted by id.
    mutating func membersToSendSnapshots() -> [MemberID] {
        if !snapshotRequests.isEmpty { snapshotRequests.remove(dueBy: raftStatus.role == .leader ? now : .max) }
        guard let raft, mayShareState else { return [] }
        let newest = snapshots.newest?.identity.index ?? .zero
        let behind = raft.membersThatNeedSnapshot.filter { snapshotRequests[$0] == nil }
        let members = (behind + snapshotRequests.members { $0 <= newest }).sorted()
        if members.isEmpty { return [] }
        let isGood = isNewestSnapshotGood(raft)
        return members.filter { member in isGood || snapshotTransfers.all.contains { $0.member == member } }
    }

    /// Returns whether the newest snapshot may be sent. Sending an unconfirmed snapshot could spread a diverged state
    /// to a majority, so the leader waits a limited time for a majority to confirm its hash at that index or later. It
    /// does not wait if there is no quorum without the receivers, which have no hash to compare.
    private func isNewestSnapshotGood(_ raft: Raft) -> Bool {
        guard let newest = snapshots.newest?.identity.index, comparison.comparedSinceSnapshot < newest,
            now < snapshots.newestAt + start.stateChecks.disagreementTimeoutMilliseconds
        else { return true }
        let silence = 2 * start.raft.electionTimeoutMilliseconds
        let comparers = raft.progress(now: now).filter {
            !$0.needsSnapshot && $0.silentMilliseconds < silence
                && !comparison.isDiverged($0.id)
        }
        return !raft.configuration.hasQuorum { member in comparers.contains { $0.id == member } }
    }

    /// Replaces the diverged state with a snapshot from another member.
    mutating func reinstall(_ snapshot: StoredSnapshot, _ newState: StateMachine) {
        guard let index = divergence.upTo, snapshot.identity.index >= index,
            raft?.reinstall(snapshot.header.base) == true
        else { return }
        replaceState(with: newState)
        appliedIndex = snapshot.identity.index
        dropBacklog()
        snapshots = SnapshotTracker(RestoredSnapshot(snapshot: snapshot, state: newState, older: nil), now: now)
        divergence.end()
        comparison.stateReplaced()
        scrubs.resume(now: now)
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
