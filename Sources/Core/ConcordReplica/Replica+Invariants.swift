import ConcordBytes
package import ConcordModel
package import ConcordRaft
import ConcordState
import ConcordStorage

// What must hold at the end of each turn. Only the simulator and the tests ask, so all of this may take linear time.

extension Replica {
    /// - Parameter renewals: for how many milliseconds clients have been counting on each lease, from the sending of
    ///   its grant or latest renewal. A leader of an earlier term than the one that answered knows nothing of that.
    package func brokenInvariants(renewals: [LeaseID: UInt64] = [:]) -> [String] {
        guard let raft else { return isFormed ? ["a formed member has a Raft core"] : [] }
        let taken = isStateDiverged ? nil : LogIndex(appliedIndex.rawValue + UInt64(backlog.count))
        let tables = [writes.invariants, polls.invariants, lockWaits.invariants, backlog.invariants]
        var broken = raft.brokenInvariants(taken: taken) + tables.flatMap(\.broken) + shadows(of: raft).broken
        broken += leftovers.filter { $0.size != 0 }.map { "no \($0.name) are held" }
        guard !isStateDiverged else { return broken }
        broken += positions(in: raft).broken + waits.broken
        return tracksLeases ? broken + deadlines(in: raft, renewals).broken : broken
    }

    private func positions(in raft: Raft) -> Invariants {
        let term = raft.term(at: appliedIndex)?.rawValue
        return [
            "only applied entries are released": raft.releasedIndex <= appliedIndex,
            "no snapshot is ahead of the state": snapshots.newest?.identity.index ?? .zero <= appliedIndex,
            "the backlog follows the state": backlog.first.map { $0.index == appliedIndex.next } ?? true,
            "the epoch is the term of the last applied entry": term == state.epoch.rawValue,
            "a job applies an entry of the backlog": entryJob == nil || !backlog.isEmpty,
        ]
    }

    /// The fields that save a turn from reading their sources.
    private func shadows(of raft: Raft) -> Invariants {
        let (shown, actual) = (raftPosition, raft.raftStatus)
        return [
            "isFormed follows the Raft core": isFormed && formation == nil,
            "summary follows the state": summary == state.summary,
            "raftStatus follows the Raft core": raftStatus == actual,
            "raftPosition follows the log": shown.commitIndex == raft.commitIndex && shown.lastIndex == raft.lastIndex,
            "raftPosition follows the clock": shown.clusterClock == raft.clusterClock,
            "the peers follow the configuration": peers.members == raft.configuration.members,
            "leaderClientURL follows the leader": leaderClientURL == actual.leader.flatMap(clientURL),
            "hasHealthMonitor follows the monitor": hasHealthMonitor == (healthMonitor != nil),
            "only this term's leader monitors": healthMonitor == nil || isLeader && healthMonitor?.term == actual.term,
            "a leader monitors all checks": hasHealthMonitor || !tracksLeases || !summary.hasChecks || isStateDiverged,
        ]
    }

    private var waits: Invariants {
        let isQueued = { if case .waits = state.status(of: $0) { true } else { false } } as (LockClaim) -> Bool
        let isCurrent = !polls.hasListeners || polls.notifiedRevision <= state.revision
        return [
            "a request waits only for a queued claim": lockWaits.hasPostponed
                || lockWaits.sortedClaims.allSatisfy(isQueued),
            "polls have heard of no later revision than the state's": isCurrent,
            "waiting polls have heard of every revision": polls.count == 0 || polls.notifiedRevision == state.revision,
            "a stopping member holds no waits": !polls.endsWaits || heldWaitsCount == 0,
        ]
    }

    private func deadlines(in raft: Raft, _ renewals: [LeaseID: UInt64]) -> Invariants {
        let leases = state.leaseTTLs(from: LeaseID(0), limit: .max)
        let left = leases.map { leaseExpiry.remaining($0.lease) }
        // A committed entry that is not applied yet may move a deadline.
        let isCurrent = appliedIndex == raft.commitIndex
        var (isOwnKept, isLoggedKept) = (true, true)
        for (lease, left) in zip(leases, left) {
            guard isCurrent, let age = renewals[lease.lease], age < lease.ttlMilliseconds else { continue }
            let owed = lease.ttlMilliseconds - age
            if let left, left < owed { isOwnKept = false }
            if lease.deadline > 0, lease.deadline < raft.clusterClock + owed { isLoggedKept = false }
        }
        return [
            "each lease has a deadline": leaseExpiry.firstUntracked != nil || !left.contains(nil),
            "each deadline is queued": leaseExpiry.untilNext ?? .max <= left.compactMap(\.self).min() ?? .max,
            "no lease has more than its TTL left": zip(leases, left).allSatisfy {
                $1 ?? 0 <= LeaseOperation.lifetime(ofTTL: $0.ttlMilliseconds)
            },
            "the leader keeps each lease for as long as its owner was told": isOwnKept,
            "a later leader would keep each lease for as long as its owner was told": isLoggedKept,
        ]
    }

    // MARK: What the checks look at

    /// The number of things that `brokenInvariants` looks at.
    package var tablesSize: Int { waitingCount + backlog.count + Int(state.leasesCount + state.hiddenLeasesCount) }

    /// The bytes counted towards `pendingWriteBytesMax`.
    package var pendingWriteBytes: Int { writes.bytes }

    /// The metadata that a snapshot of the current state would have.
    package var snapshotMetadata: SnapshotMetadata? { raft?.base(at: appliedIndex) }

    /// The long polls and the requests that wait for a lock.
    package var heldWaitsCount: Int { polls.count + lockWaits.count }

    /// The requests that some table refers to, in no particular order.
    package var heldRequests: [RequestID] {
        var reads = reads
        var held: [RequestID] = reads.remove { _ in true }.map(\.request)
        held += writes.sequences.compactMap { writes[$0]?.request }
        held += positionReads.requests
        held += transfers.pending.map(\.request)
        held += keepAlives.pending.values.map(\.request)
        held += lockWaits.heldRequests
        held += polls.waiting(for: nil)
        return held
    }

    /// What the tables hold or count beyond the work in progress. Any size other than zero is a leak.
    package var leftovers: [(name: String, size: Int)] {
        var (reads, state) = (reads, state)
        _ = reads.remove { _ in true }
        var sizes = [
            (name: "finished reads", size: reads.count),
            ("sent messages", durability.overdueCount),
            ("changed locks", state.takeChangedLocks().count),
            ("settled lock claims", state.takeSettledClaims().count),
        ]
        if tracksLeases, appliedIndex == lastIndex, state.leasesCount == 0, state.hiddenLeasesCount == 0 {
            sizes += leaseExpiry.leftovers
        }
        return sizes
    }
}
