import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Taking, sending and installing snapshots.

/// Tracks the local snapshots and when the next one is due.
struct SnapshotTracker: Sendable {
    /// The durable snapshots, newest first.
    private(set) var kept: [StoredSnapshot] = []
    private(set) var isCreating = false
    /// Whether a retained snapshot was found corrupt. A replacement is taken immediately, because the compacted part of
    /// the log now has too few copies on disk, or none.
    private(set) var needsReplacement = false
    /// Bytes of entries applied since the newest snapshot.
    private(set) var logBytes: UInt64 = 0
    /// The commands, or the nodes that they changed, since the newest snapshot was begun.
    private var changesCount: UInt64 = 0
    /// What the snapshot in progress covers, which is added back if it fails.
    private var taken: (bytes: UInt64, changes: UInt64) = (0, 0)
    /// The current backoff in milliseconds after running out of disk space.
    private var pause: UInt64 = 0
    private var notBefore: UInt64 = 0

    /// When the newest snapshot became available.
    private(set) var newestAt: UInt64

    init(_ restored: RestoredSnapshot?, now: UInt64) {
        newestAt = now
        guard let restored else { return }
        kept = [restored.snapshot] + (restored.older.map { [$0] } ?? [])
    }

    var newest: StoredSnapshot? { kept.first }

    mutating func add(_ snapshot: StoredSnapshot, now: UInt64) {
        newestAt = now
        needsReplacement = false
        kept.removeAll { $0.identity.index == snapshot.identity.index }
        kept.append(snapshot)
        kept.sort { $0.identity.index > $1.identity.index }
        if kept.count > StorageLimits.snapshotsKept { kept.removeLast(kept.count - StorageLimits.snapshotsKept) }
    }

    mutating func applied(bytes: UInt64) { logBytes += bytes }
    mutating func applied(changes: Int) { changesCount += UInt64(changes) }

    /// No log lies between the state and a snapshot that was just installed.
    mutating func stateReplaced() { (logBytes, changesCount) = (0, 0) }

    mutating func lost(_ identity: SnapshotIdentity) {
        guard kept.contains(where: { $0.identity == identity }) else { return }
        kept.removeAll { $0.identity == identity }
        needsReplacement = true
    }

    /// The index up to which the log can be compacted. It is that of the older snapshot, which is the fallback if the
    /// newest one is corrupt.
    var releasable: LogIndex? {
        kept.count < StorageLimits.snapshotsKept ? nil : kept.last?.identity.index
    }

    func isDue(_ settings: SnapshotSettings, now: UInt64) -> Bool {
        !isCreating && now >= notBefore && isLogLong(settings)
    }

    /// Whether the log is larger than a snapshot, or would take a restart much longer to apply.
    private func isLogLong(_ settings: SnapshotSettings) -> Bool {
        guard logBytes >= settings.logBytes else { return false }
        let snapshotBytes = newest?.identity.bytes ?? 0
        let replayBytes = logBytes + changesCount * ReplicaLimits.replayBytesPerChange
        return logBytes >= snapshotBytes || replayBytes >= max(settings.replayBytes, snapshotBytes / 2)
    }

    mutating func begin() {
        isCreating = true
        (taken, logBytes, changesCount) = ((logBytes, changesCount), 0, 0)
    }

    mutating func made() {
        isCreating = false
        pause = 0
    }

    /// Abandons the snapshot in progress.
    mutating func dropped() { isCreating = false }

    /// Records that the snapshot in progress ran out of disk space.
    mutating func creationFailed() {
        guard isCreating else { return }
        isCreating = false
        logBytes += taken.bytes
        changesCount += taken.changes
    }

    /// Backs off after writing or receiving a snapshot ran out of disk space. Other work in progress continues.
    /// - Returns: the retry delay in milliseconds.
    mutating func postpone(now: UInt64) -> UInt64 {
        pause = min(max(2 * pause, ReplicaLimits.snapshotRetryMilliseconds), ReplicaLimits.snapshotRetryMillisecondsMax)
        notBefore = now + pause
        return pause
    }

    /// Returns whether the out-of-space backoff is still in effect.
    func isPostponed(now: UInt64) -> Bool { now < notBefore }

    func nextDeadline(after now: UInt64) -> UInt64 { isPostponed(now: now) ? notBefore : .max }
}

/// A snapshot this member is receiving.
struct IncomingSnapshot: Sendable {
    var identity: SnapshotIdentity
    var sender: MemberID
    /// Bytes passed to the snapshot worker.
    var taken: UInt64 = 0
    /// Bytes the snapshot worker has written; at most `taken`.
    var written: UInt64 = 0

    var isWhole: Bool { taken == identity.bytes }
}

extension Replica {
    // MARK: Taking snapshots

    @inline(__always) var mayNeedSnapshot: Bool {
        snapshots.logBytes >= start.snapshots.logBytes || snapshots.needsReplacement || unreadableThrough != nil
            || !snapshotRequests.isEmpty || space.isFull
    }

    mutating func makeSnapshotIfDue() {
        let mayBegin = !snapshots.isCreating && !snapshots.isPostponed(now: now)
        let isWanted = isSnapshotWanted || snapshots.needsReplacement || unreadableThrough != nil || snapshotFreesDisk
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
            // Clamp the count, since the result may belong to an earlier attempt that was discarded.
            self.incoming?.written = min(count, incoming.taken)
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
        if heldLogBytes < patience, let needed = neededLogIndex(raft) { index = min(index, needed) }
        guard index > raft.releasedIndex else { return }
        self.raft?.release(upTo: index)
        if index == releasable { heldLogBytes = 0 }
        effects.releasedLog = index
    }

    private func neededLogIndex(_ raft: Raft) -> LogIndex? {
        let catchingUp = snapshotTransfers.catchingUp
        guard !catchingUp.isEmpty else { return snapshotTransfers.firstIndex }
        let matches = raft.progress(now: now).filter { catchingUp.contains($0.id) }.map(\.matchIndex)
        return (matches + (snapshotTransfers.firstIndex.map { [$0] } ?? [])).min()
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
        }
        incoming?.sender = sender
        guard let taken = incoming?.taken, !isQueueFull(for: chunk) else { return }
        guard !chunk.bytes.isEmpty, chunk.offset == taken else {
            return send(.snapshotStatus(SnapshotStatus(identity: chunk.identity, received: taken)), to: sender)
        }
        incoming?.taken += UInt64(chunk.bytes.count)
        effects.snapshotJobs.append(.receive(chunk.identity, cluster: cluster, bytes: chunk.bytes))
    }

    /// Returns whether the chunk would exceed one window of unwritten data. If so, it is dropped and the sender
    /// retries.
    private func isQueueFull(for chunk: SnapshotChunk) -> Bool {
        guard let incoming, incoming.taken > incoming.written, chunk.bytes.isEmpty || chunk.offset == incoming.taken
        else { return false }
        let queued = incoming.taken - incoming.written
        return queued + UInt64(max(chunk.bytes.count, 1)) > UInt64(start.snapshots.windowBytes)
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
        stateWasReplaced = true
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
