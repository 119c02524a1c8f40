import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// What a member tells about itself. Every turn asks for it, so the costly parts are kept up to date as they change.

extension Replica {
    /// This member's current local status.
    package var status: StatusView {
        var status = StatusView(id: record.id, name: record.name, boot: record.boot)
        var raft = raft
        fill(&status, raft?.takePosition() ?? .none)
        return status
    }

    /// Brings a status and a gate of this member up to date after a turn. As a mutating method, this reads the replica
    /// in place, where a getter would have it copied.
    package mutating func refresh(_ status: inout StatusView, _ gate: inout AccessGate) {
        if status.boot != record.boot || status.id != record.id {
            status = StatusView(id: record.id, name: record.name, boot: record.boot)
        }
        fill(&status, raftPosition)
        if gate.isCatchingUp || !reads.hasCaughtUp { followLogEnd(&gate) }
        gate.isCatchingUp = !reads.hasCaughtUp
        guard state.isAccessEnabled || gate.isEnabled else { return }
        if gate.isEnabled, gate.version == state.accessVersion { gate.clock = accessClock } else { renew(&gate) }
    }

    @inline(never) private mutating func renew(_ gate: inout AccessGate) { gate = accessGate }

    @inline(__always) private func fill(_ status: inout StatusView, _ position: RaftPosition) {
        // Clients remember the id, and after a crash a member may form another cluster than one it had not stored yet.
        status.clusterID = isFormed ? record.clusterID : nil
        status.raftStatus = raftStatus
        if status.leaderClientURL != leaderClientURL { status.leaderClientURL = leaderClientURL }
        status.leaderlessCause = position.leaderlessCause
        status.commitIndex = position.commitIndex
        status.lastIndex = position.lastIndex
        status.clusterClock = position.clusterClock
        status.appliedIndex = appliedIndex
        status.waitingRequests = waitingCount
        status.readsFail = readsFail
        status.agreement = agreement
        status.comparedIndex = comparison.comparedIndex
        if status.stateVersion != stateVersion { status.show(summary, version: stateVersion) }
    }

    @inline(__always) var waitingCount: Int {
        writes.count + reads.count + positionReads.count + transfers.count + keepAlives.count
            + lockWaits.count + polls.count
    }

    mutating func noteStateChanged() {
        summary = state.summarize()
        stateVersion += 1
    }

    mutating func noteLeaderURL() {
        leaderClientURL = if let leader = raftStatus.leader { clientURL(leader) } else { nil }
    }

    func clientURL(_ id: MemberID) -> String? { id == record.id ? start.clientURL : info(of: id)?.clientURL }
}
