import ConcordModel
package import ConcordRaft
import ConcordState

// Read-only views of a replica's tables, with which the simulator looks for leaks. They take linear time.

extension Replica {
    /// The bytes counted towards `pendingWriteBytesMax`.
    package var pendingWriteBytes: Int { writes.bytes }

    /// The metadata that a snapshot of the current state would have.
    package var snapshotMetadata: SnapshotMetadata? { raft?.base(at: appliedIndex) }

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
        var sizes = writes.leftovers
        sizes.append(("finished reads", reads.count))
        sizes.append(("sent messages", durability.overdueCount))
        sizes.append(("changed locks", state.takeChangedLocks().count))
        sizes.append(("settled lock claims", state.takeSettledClaims().count))
        if backlog.isEmpty { sizes.append(("bytes of applied entries", backlog.bytes)) }
        if raft?.raftStatus.role == .leader, leaseExpiry.isTracking(in: raftTerm), appliedIndex == lastIndex,
            state.leasesCount == 0, state.hiddenLeasesCount == 0
        {
            sizes += leaseExpiry.leftovers
        }
        return sizes
    }
}
