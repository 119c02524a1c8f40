package import ConcordModel

extension StateMachine {
    /// Converts a backup's state into the initial state of a new cluster.
    ///
    /// Nodes, settings, tokens, roles, the feature level, client idempotency records and the cluster clock are kept.
    /// State that is meaningful only in the old cluster is reset:
    ///
    /// - The history is dropped, because the old cluster may have issued more revisions after the backup. Watchers
    ///   resuming from an old revision get a compaction error.
    /// - The members, their room, any pending membership change and the per-member outcomes are dropped.
    /// - Leases become non-renewable, because their owners' view may no longer be valid. Each expires after one more
    ///   full TTL, along with everything it owns.
    /// - Topics keep their messages, and their offsets continue above the new revision.
    ///
    /// - Parameter revision: far above any revision the old cluster issued, so that none is reused.
    /// - Parameter epoch: far above any epoch the old cluster reached.
    /// - Parameter members: the new cluster's members, sorted by id.
    package mutating func resetForNewCluster(
        revision: Revision, epoch: Epoch, members: [ClusterMember], takeoverClock: UInt64? = nil
    ) {
        precondition(revision >= self.revision && epoch >= self.epoch, "a restore cannot lower revision or epoch")
        self.revision = revision
        locks.lastFreed = revision.rawValue
        tree.leases.endRenewals()
        // The image of an older level has no place for topics.
        if featureLevel >= 3 { topics.resetForNewCluster(revision: revision.rawValue) }
        tree.dropHistory(floor: revision.rawValue + 1)
        if tree.etcd != EtcdSpace() || tree.etcdKeysCount > 0 {
            tree.etcd.compacted = Int64(revision.rawValue)
            tree.etcd.leasesGranted = max(
                tree.etcd.leasesGranted, min(revision.rawValue, EtcdLimits.importedRevisionMax))
        }
        beginEntry(epoch: epoch, clock: clock)
        idempotency.origins = OriginTable()
        // The run that took this backup came after the one that failed.
        sightingTable.backups.job.failure = ""
        let reserve = reserveLevels
        set(Room.unlimited)
        settleReserve(since: reserve, by: nil)
        membership.resetForNewCluster(members, takeoverClock: takeoverClock)
    }

    /// Repeats the revocations that a later state shows.
    /// - Returns: the ids of the tokens that have lost anything, and `role:NAME` for each such role.
    package mutating func keepRevocations(of later: StateMachine) -> [[UInt8]] {
        let before = access
        accessTable.keepRevocations(of: later.access, clocks: (clock, later.clock), at: featureLevel)
        return before.tokenIDs.filter { before.token(named: $0) != access.token(named: $0) }
            + before.roleNames.filter { before.role(named: $0) != access.role(named: $0) }.map { "role:".utf8 + $0 }
    }

    /// Refuses the tokens that have expired since the backup, and leaves the others only the time that they still have.
    package mutating func resumeTokens(atWallTime milliseconds: UInt64) {
        accessTable.resume(atWallTime: milliseconds, clock: clock)
    }
}
