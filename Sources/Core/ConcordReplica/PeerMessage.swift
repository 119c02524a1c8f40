package import ConcordModel
package import ConcordRaft

/// A message between members, sent over the peer port after the handshake.
package enum PeerMessage: Equatable, Sendable {
    case raft(Message)
    /// A client write forwarded from a follower to the leader, over at most one hop. The follower learns the outcome
    /// when it applies the entry.
    indirect case forward(EncodedCommand)
    /// The sender rejected the forwarded write with this boot and sequence without appending it.
    case forwardRefused(boot: UInt64, sequence: UInt64, overloaded: Bool)
    /// Formation: the hash of (names, ids, peer addresses) of the cluster the sender would form.
    case announce(ClusterID)
    /// Asks the leader for every member's replication progress, to serve `GET /v1/cluster` on a follower.
    case positionsRequest(id: UInt64)
    case positionsResponse(id: UInt64, [MemberPosition])
    /// Asks the leader to transfer leadership to a member given by id or name, or to any member if `nil`.
    indirect case transferRequest(id: UInt64, target: String?)
    /// Sent immediately in response to `transferRequest`, and again if the transfer is later abandoned.
    indirect case transferResponse(id: UInt64, TransferAnswer)
    /// Formation: the sender has formed a cluster with this initial configuration.
    indirect case formed(ClusterID, Configuration)
    /// Part of a snapshot, for a member that cannot catch up from the leader's log.
    indirect case snapshotChunk(SnapshotChunk)
    indirect case snapshotStatus(SnapshotStatus)
    /// The receiver was permanently removed at or before this index, which the sender has applied.
    case removed(LogIndex)
    /// Asks whether the sender was removed. A leaderless member sends it to the peers it does not ask for votes.
    case membershipRequest
    /// Reports to the leader whether the sender's disk is full.
    case diskSpace(isFull: Bool)
    /// The leader rejected the forwarded write without appending it, because no quorum has free disk space.
    case forwardRefusedForSpace(boot: UInt64, sequence: UInt64)
    /// The sender's recent state hashes, or a notice that its state has diverged.
    indirect case stateReport(StateReport)
    /// Asks the leader for a snapshot at this index or later, because the sender's state has diverged.
    case snapshotRequest(from: LogIndex)
    /// A keep-alive forwarded to the leader, which answers after a read barrier.
    indirect case keepAliveRequest(id: UInt64, KeepAlive)
    case keepAliveResponse(id: UInt64, [LeaseRenewal], Revision, Epoch)
    /// Gives the leader a restarted member's info, which it may not have seen.
    indirect case memberMet(MemberInfoOperation)
    /// Asks a voter to repeat probes that got no answer at the leader.
    case probeRequests([ProbeRequest])
    case probeReports([ProbeReport])
    /// Follows each handshake.
    indirect case recollection(Recollection)
    /// Goes to every member, about once a second.
    indirect case vitals(Vitals)
    /// Goes to every member, about once a second.
    indirect case health(HealthReport)
    /// Goes from each voter to the others, about once a second and when it changes.
    indirect case candidacy(Candidacy, sentAt: UInt64)
    /// Returns the time of a candidacy at once, by which its sender measures the round trip.
    case candidacyEcho(sentAt: UInt64)
}

/// A member's replication progress as seen by the leader.
package struct MemberPosition: Equatable, Sendable {
    package var id: MemberID
    package var matchIndex: LogIndex
    package var lag: UInt64
    package var silentMilliseconds: UInt64

    package init(id: MemberID, matchIndex: LogIndex, lag: UInt64, silentMilliseconds: UInt64) {
        self.id = id
        self.matchIndex = matchIndex
        self.lag = lag
        self.silentMilliseconds = silentMilliseconds
    }
}
