import ConcordModel
import ConcordRaft
import ConcordState

// The end of a turn. Each phase works on what the earlier ones produced, so a request needs no more turns than its
// round trips and disk writes demand. Most turns have work for one or two steps, so a test of a field skips each of the
// others.

extension Replica {
    /// Ends the turn and returns the effects of all inputs since the last call.
    package mutating func takeEffects() -> ReplicaEffects {
        var taken = ReplicaEffects()
        takeEffects(replacing: &taken)
        return taken
    }

    /// Like `takeEffects()`, but exchanges the effects for empty ones, whose storage is then reused.
    package mutating func takeEffects(replacing taken: inout ReplicaEffects) {
        if !abandoned.isEmpty { dropAbandoned() }
        if isFormed {
            followLeadership()
            submitRequests()
            advanceState()
            if summary.hasChecks || checksHealth { checkHealth() }
            leadCluster()
            exchangeSnapshots()
            answerRequests()
            finishTurn()
        }
        effects.nextDeadline = min(raftPosition.nextDeadline, ownDeadline(clock: raftPosition.clusterClock))
        if checksHealth { effects.nextDeadline = min(effects.nextDeadline, nextHealthDeadline) }
        swap(&taken, &effects)
    }

    /// Learns who leads after this turn's inputs, and starts the transfers that are due. This comes first, because
    /// requests go to that leader, and are held back during a transfer.
    private mutating func followLeadership() {
        processRaftOutput()
        if isStateDiverged { transferLeadershipIfDiverged() }
        if transfers.count > 0 { askForTransfers() }
        if space.isFull { handleFullDisk() }
    }

    /// Hands the turn's requests to Raft or to the leader. A keep-alive that arrived in time prevents an expiry, and
    /// expiries and health changes precede writes so that load cannot starve them. The barrier is last, since
    /// keep-alives share it.
    private mutating func submitRequests() {
        if keepAlives.count > 0 { dispatchKeepAlives() }
        if tracksLeases {
            if !leaseExpiry.toProlong.isEmpty { proposeProlonging() }
            if mayHaveExpiries { proposeExpiries() }
        }
        if hasHealthMonitor { proposeHealthChanges() }
        if !pacer.backlogs.isEmpty || pacer.isFull { followBacklogs() }
        writes.follow(raftStatus.term)
        if writes.hasUnsent { dispatchWrites() }
        if reads.needsBarrier { beginBarrier() }
        if readProbe.isDue(now: now) { beginReadProbe() }
        processRaftOutput()
    }

    /// Applies committed entries and answers their writes. Polls wake afterwards, once for all of the turn's changes.
    private mutating func advanceState() {
        if lockWaits.isSettling { settlePostponedClaims() }
        if !backlog.isEmpty { applyBacklog() }
        if writes.knowsCostlyWrites { writes.follow(applied: appliedIndex, now: now) }
        let hasChanged = exchange(&followedStateVersion, with: stateVersion) != stateVersion
        if hasChanged { followHiddenLeases() }
        startTrackingLeases()
        if hasChanged || polls.hasListeners { wakePolls() }
    }

    /// Makes the leader's own proposals, which derive from the state just applied. A configuration is in force as soon
    /// as it is appended, so the connections follow at once.
    private mutating func leadCluster() {
        if state.membership.change.isSet, isLeader { driveMembership() }
        if isLeader, proposals.mayBeDue { proposeLeaderOperations() }
        processRaftOutput()
        if !peers.follows(configurationAt: raftPosition.configurationIndex) { followConfiguration() }
        if now >= outage.nextReport { reportMovedMembers() }
    }

    /// Takes and sends snapshots. No entry is applied later in the turn, so a snapshot includes all of its changes.
    private mutating func exchangeSnapshots() {
        if mayNeedSnapshot { makeSnapshotIfDue() }
        if raftPosition.hasLaggingPeers || !snapshotTransfers.isIdle || !snapshotRequests.isEmpty {
            sendSnapshots()
        }
        if incoming.isSet { discardObsoleteSnapshot() }
    }

    /// Answers reads last, so that they see this turn's entries and barriers, and the woken polls are among them.
    private mutating func answerRequests() {
        reads.follow(applied: appliedIndex)
        followReadProbe()
        if reads.hasConfirmed { answerReads() }
        if logBackup.isSet { continueLogBackup() }
    }

    /// Evicts log entries only after every phase has said which ones it still needs.
    private mutating func finishTurn() {
        // Installing or releasing a snapshot, or a backup of the log, may have changed what there is to do.
        if raftMayHaveOutput { raftPosition = consensus?.takePosition() ?? raftPosition }
        if raftPosition.hasCacheWork || snapshots.unreadableThrough != nil { manageLogCache() }
        noteClusterClock(raftPosition.clusterClock)
    }
}
