import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Taking, sending and installing snapshots.

extension Replica {
    // MARK: Taking snapshots

    @inline(__always) var mayNeedSnapshot: Bool {
        mutating get {
            snapshots.logBytes >= start.snapshots.logBytes || snapshots.needsRepair
                || !snapshotRequests.isEmpty || space.isFull
        }
    }

    mutating func makeSnapshotIfDue() {
        let mayBegin = !snapshots.isCreating && !snapshots.isPostponed(now: now)
        let isWanted = isSnapshotWanted || snapshots.needsRepair || snapshotFreesDisk
        let isDue = snapshots.isDue(start.snapshots, now: now)
        guard mayShareState, mayBegin && isWanted || isDue, let cluster = record.clusterID,
            let base = raft?.base(at: appliedIndex), appliedIndex > snapshots.newest?.identity.index ?? .zero
        else { return }
        snapshots.begin()
        comparison.snapshotChanged()
        effects.snapshotJobs.append(.write(SnapshotHeader(cluster: cluster, base: base), state))
    }

    /// Whether the disk is full, and a snapshot would fit and take the place of a much larger one. The log, whose growth
    /// makes snapshots due otherwise, stands still then.
    private var snapshotFreesDisk: Bool {
        guard space.isFull, snapshots.releasable != nil, let oldest = snapshots.kept.last, let own = vitals[record.id]
        else { return false }
        let size = state.weight + state.historyBytes
        return size < own.vitals.diskFreeBytes && size < oldest.identity.bytes / 2
    }

    mutating func handle(_ result: SnapshotResult) {
        switch result {
        case .written(let snapshot):
            // Ignore a snapshot of a diverged state. Its file is deleted once a replacement is installed.
            guard !divergence.taintsSnapshots else { return }
            snapshots.made()
            retainSnapshot(snapshot)
        case .read(let identity, let offset, let bytes, let member):
            let range = offset..<offset + UInt64(bytes.count)
            guard snapshotTransfers.takeChunk(range, of: identity, for: member) else { return }
            send(.snapshotChunk(SnapshotChunk(identity: identity, offset: offset, bytes: bytes)), to: member)
        case .gone(let identity, _):
            snapshotTransfers.gone(identity)
        case .verified(let identity):
            snapshotTransfers.verified(identity)
        case .unusable(let identity):
            snapshotTransfers.gone(identity)
            snapshots.lost(identity)
            effects.notices.append(.snapshotUnusable(identity))
        case .received(let identity, let count):
            guard let incoming, incoming.identity == identity else { return }
            self.incoming?.wrote(count)
            send(.snapshotStatus(SnapshotStatus(identity: identity, received: count)), to: incoming.sender)
        case .installed(let snapshot, let newState):
            // If the snapshot turns out to be of no use, this is the last reference to its state.
            release(newState)
            if incoming?.identity == snapshot.identity { incoming = nil }
            guard !isStateDiverged else { return reinstall(snapshot, newState) }
            // The received snapshot becomes the newest even if it is not installed, so earlier comparisons do not cover
            // it.
            comparison.snapshotChanged()
            retainSnapshot(snapshot)
            install(snapshot.header.base, newState)
        case .refused(let identity):
            if incoming?.identity == identity { incoming = nil }
            effects.notices.append(.snapshotRefused(identity))
        case .unsupported(_, let level):
            // A snapshot holds only committed state, so the cluster has reached this level.
            effects.halt = .buildTooOld(featureLevel: level ?? start.featureLevel + 1)
        case .noSpaceToWrite:
            guard !divergence.taintsSnapshots else { return }
            snapshots.creationFailed()
            postponeSnapshots()
        case .noSpaceToReceive(let identity):
            if incoming?.identity == identity { incoming = nil }
            postponeSnapshots()
        case .unsound:
            // Ignore the result if it concerns a state already marked as diverged.
            guard !divergence.taintsSnapshots else { return }
            snapshots.dropped()
            markStateDiverged(because: .memory)
        case .stateDivergence: divergence.markIsDurable()
        case .divergenceCleared: break
        }
    }

    private mutating func postponeSnapshots() {
        effects.notices.append(.snapshotPostponed(milliseconds: snapshots.postpone(now: now)))
    }

    /// Records a newly durable snapshot and discards the snapshots and log entries it supersedes.
    private mutating func retainSnapshot(_ snapshot: StoredSnapshot) {
        snapshots.add(snapshot, now: now)
        pruneSnapshots()
        releaseLog()
    }

    private mutating func pruneSnapshots() {
        effects.snapshotJobs.append(.prune(keeping: snapshotTransfers.identities))
    }

    /// Compacts the log. Entries needed by members catching up from a snapshot are retained, up to a size limit.
    private mutating func releaseLog() {
        guard let releasable = snapshots.releasable, let raft else { return }
        var index = min(releasable, appliedIndex)
        let newestBytes = snapshots.newest?.identity.bytes ?? 0
        let patience = max(
            ReplicaLimits.snapshotLogsHeldMax * start.snapshots.logBytes,
            ReplicaLimits.snapshotIntervalsHeldMax * newestBytes)
        if snapshots.heldLogBytes < patience, let needed = neededLogIndex(raft) { index = min(index, needed) }
        guard index > raft.releasedIndex else { return }
        self.raft?.release(upTo: index)
        snapshots.logReleased(upTo: index)
        effects.releasedLog = index
    }

    private func neededLogIndex(_ raft: Raft) -> LogIndex? {
        let catchingUp = snapshotTransfers.catchingUp.filter(waitsFor)
        let sent = snapshotTransfers.all.filter { waitsFor($0.member) }.map(\.identity.index)
        let matches = raft.progress(now: now).filter { catchingUp.contains($0.id) }.map(\.matchIndex)
        return (matches + sent).min()
    }

    // MARK: Sending

    mutating func sendSnapshots() {
        let wanting = membersToSendSnapshots()
        if wanting.isEmpty && snapshotTransfers.isIdle { return }
        if chooseTransfers(to: wanting) {
            pruneSnapshots()
            releaseLog()
        }
        for step in snapshotTransfers.steps(now: now, start.snapshots) {
            switch step {
            case .queryStatus(let member, let identity):
                send(.snapshotChunk(SnapshotChunk(identity: identity, offset: 0, bytes: [])), to: member)
            case .read(let member, let identity, let offset, let count):
                effects.snapshotJobs.append(.read(identity, offset: offset, count: count, for: member))
            }
        }
    }

    /// Starts and stops snapshot transfers. Unresponsive members get no data and do not hold back compaction.
    /// - Returns: whether a transfer ended or a receiver no longer needs the log retained for it.
    private mutating func chooseTransfers(to wanting: [MemberID]) -> Bool {
        guard let raft else { return false }
        let progress = raft.progress(now: now)
        let silence = ReplicaLimits.snapshotSilenceTimeouts * start.raft.electionTimeoutMilliseconds
        let silent = Set(progress.filter { $0.silentMilliseconds >= silence }.map(\.id))
        let members = wanting.filter { !silent.contains($0) }
        let needingSnapshot = progress.filter(\.needsSnapshot).map(\.id)
        let waiting = silent.intersection(wanting).union(needingSnapshot).subtracting(members)
        let requestedSnapshots = snapshotRequests
        var mayRelease = snapshotTransfers.end(below: raft.releasedIndex) { requestedSnapshots[$0] != nil }
        if snapshotTransfers.serve(members, waiting: waiting, with: snapshots.kept.map(\.identity)) {
            mayRelease = true
        }
        // A receiver must reach the newest snapshot's index, since the next snapshot compacts the log up to there.
        let goal = snapshots.newest?.identity.index ?? .zero
        let behind = Set(progress.filter { $0.matchIndex < goal }.map(\.id)).subtracting(silent)
        if snapshotTransfers.follow({ behind.contains($0) }) { mayRelease = true }
        return mayRelease
    }

    mutating func receive(_ status: SnapshotStatus, from sender: MemberID) {
        guard snapshotTransfers.recordResponse(status, from: sender, now: now) else { return }
        effects.snapshotJobs.append(.verify(status.identity))
    }

    // MARK: Receiving

    /// Handles a chunk from the leader. A duplicate or out-of-order chunk is answered with the expected offset.
    mutating func receive(_ chunk: SnapshotChunk, from sender: MemberID) {
        // A member that has lost its leader for a moment goes on with the transfer.
        guard let raft, let cluster = record.clusterID, raftStatus.leader ?? incoming?.sender == sender,
            sender != record.id
        else { return }
        if let index = neededSnapshotIndex {
            guard chunk.identity.index >= index else { return }
        } else {
            guard chunk.identity.index > raft.commitIndex else { return }
        }
        // Drop the chunk during the out-of-space backoff. The sender will retry.
        if incoming == nil, snapshots.isPostponed(now: now) { return }
        if let incoming, incoming.identity != chunk.identity {
            // Finish installing the complete snapshot first; the log may be enough to catch up from there.
            if incoming.isWhole { return }
        }
        if incoming?.identity != chunk.identity {
            incoming = IncomingSnapshot(identity: chunk.identity, sender: sender)
            effects.snapshotJobs.append(.discardReceived)
            if let own = vitals[record.id] { haltIfObserverIsTooSmall(own.vitals) }
        }
        incoming?.follow(sender)
        let isFull = incoming?.isQueueFull(for: chunk, windowBytes: start.snapshots.windowBytes) == true
        guard let taken = incoming?.taken, !isFull else { return }
        guard !chunk.bytes.isEmpty, chunk.offset == taken else {
            return send(.snapshotStatus(SnapshotStatus(identity: chunk.identity, received: taken)), to: sender)
        }
        incoming?.take(chunk)
        effects.snapshotJobs.append(.receive(chunk.identity, cluster: cluster, bytes: chunk.bytes))
    }

    /// Discards a partly received snapshot if this member has caught up from the log in the meantime.
    mutating func discardObsoleteSnapshot() {
        guard !isStateDiverged, let incoming, let raft, incoming.identity.index <= raft.commitIndex,
            incoming.taken < incoming.identity.bytes
        else { return }
        self.incoming = nil
        effects.snapshotJobs.append(.discardReceived)
    }

    /// Replaces the state with a received snapshot's, if the snapshot is ahead.
    private mutating func install(_ base: SnapshotMetadata, _ newState: StateMachine) {
        guard newState.revision >= state.revision, newState.clock >= state.clock, raft?.install(base) == true else {
            return
        }
        replaceState(with: newState)
        appliedIndex = base.position.index
        snapshots.stateReplaced()
        backlog = ApplyBacklog()
        leaderOperationApplied()
        effects.notices.append(.snapshotInstalled(base.position.index))
        answerWritesFromState()
        settleAllClaims()
        polls.stateWasReplaced()
        if state.members.wasMember(record.id.rawValue) { handleRemoval(at: appliedIndex) }
    }

    /// Answers the pending writes that the installed snapshot already includes, using their stored outcomes.
    private mutating func answerWritesFromState() {
        for sequence in writes.sequences {
            guard let write = writes[sequence], let outcome = state.storedOutcome(write.command.decoded) else {
                continue
            }
            answerWrite(sequence, wallMilliseconds: write.command.wallMilliseconds, outcome)
        }
    }
}
