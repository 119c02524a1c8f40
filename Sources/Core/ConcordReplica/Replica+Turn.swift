import ConcordRaft

// The end of a turn. Each phase works on what the earlier ones produced, so a request needs no more turns than its
// round trips and disk writes demand.

extension Replica {
    /// Ends the turn and returns the effects of all inputs since the last call.
    package mutating func takeEffects() -> ReplicaEffects {
        if !abandoned.isEmpty { dropAbandoned() }
        if raft != nil {
            followLeadership()
            submitRequests()
            advanceState()
            checkHealth()
            leadCluster()
            exchangeSnapshots()
            answerRequests()
            finishTurn()
        }
        var taken = ReplicaEffects()
        swap(&taken, &effects)
        return taken
    }

    /// Learns who leads after this turn's inputs, and starts the transfers that are due. This comes first, because
    /// requests go to that leader, and are held back during a transfer.
    private mutating func followLeadership() {
        processRaftOutput()
        transferLeadershipIfDiverged()
        askForTransfers()
        handleFullDisk()
    }

    /// Hands the turn's requests to Raft or to the leader. A keep-alive that arrived in time prevents an expiry, and
    /// expiries and health changes precede writes so that load cannot starve them. The barrier is last, since
    /// keep-alives share it.
    private mutating func submitRequests() {
        dispatchKeepAlives()
        proposeExpiries()
        proposeHealthChanges()
        dispatchWrites()
        beginBarrier()
        processRaftOutput()
    }

    /// Applies committed entries and answers their writes. Polls wake afterwards, once for all of the turn's changes.
    private mutating func advanceState() {
        applyBacklog()
        startTrackingLeases()
        wakePolls()
    }

    /// Makes the leader's own proposals, which derive from the state just applied. A configuration is in force as soon
    /// as it is appended, so the connections follow at once.
    private mutating func leadCluster() {
        driveMembership()
        proposeLeaderOperations()
        processRaftOutput()
        followConfiguration()
        reportMovedMembers()
    }

    /// Takes and sends snapshots. No entry is applied later in the turn, so a snapshot includes all of its changes.
    private mutating func exchangeSnapshots() {
        makeSnapshotIfDue()
        sendSnapshots()
        discardObsoleteSnapshot()
    }

    /// Answers reads last, so that they see this turn's entries and barriers, and the woken polls are among them.
    private mutating func answerRequests() {
        if let index = reads.firstConfirmed, index <= appliedIndex { hasCaughtUp = true }
        answerReads()
        continueLogBackup()
    }

    /// Evicts log entries only after every phase has said which ones it still needs.
    private mutating func finishTurn() {
        manageLogCache()
        noteClusterClock()
    }
}
