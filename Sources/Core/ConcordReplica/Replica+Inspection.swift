import ConcordModel
package import ConcordRaft
package import ConcordState
import ConcordStorage

// Accessors for observing a replica, cheap enough to call after every turn.

/// The current term and log positions of a member's Raft core.
package struct ConsensusPosition: Sendable {
    package var term: Term
    package var commitIndex: LogIndex
    package var lastIndex: LogIndex
    package var transferTarget: MemberID?
}

extension Replica {
    /// Several Raft fields read together, because each separate access copies the `Raft` value.
    package var consensusPosition: ConsensusPosition {
        guard let raft else {
            return ConsensusPosition(term: raftStatus.term, commitIndex: .zero, lastIndex: .zero)
        }
        return ConsensusPosition(
            term: raft.raftStatus.term, commitIndex: raft.commitIndex, lastIndex: raft.lastIndex,
            transferTarget: raft.transferTarget)
    }

    /// The highest index this member knows to be committed.
    package var commitIndex: LogIndex { raft?.commitIndex ?? .zero }

    /// The latest cluster clock that this member has heard of.
    @inline(__always) package var heardClusterClock: UInt64 { max(state.clock, raft?.clusterClock ?? 0) }

    package var lastIndex: LogIndex { raft?.lastIndex ?? .zero }

    @inline(__always) package var isLeader: Bool { if case .leader = raftStatus.role { true } else { false } }

    package var raftTerm: Term { raft?.raftStatus.term ?? raftStatus.term }

    /// Why this member last lost its leader, or its leadership.
    package var leaderLoss: LeaderLoss? { raft?.leaderLoss }

    /// How long this member would wait for a silent leader, at the least.
    package var electionTimeoutMilliseconds: UInt64 {
        raft?.electionTimeoutMilliseconds ?? start.raft.electionTimeoutMilliseconds
    }

    /// The target of the leadership transfer in progress, if any.
    package var transferTarget: MemberID? { raft?.transferTarget }

    /// The feature level this member advertises to its peers.
    package var advertisedFeatureLevel: UInt16 { start.advertisedFeatureLevel }

    /// What this member presents in a handshake. That includes the cluster's id only once it is durable.
    package var identity: PeerIdentity {
        PeerIdentity(
            id: record.id, name: record.name, boot: record.boot, peerAddress: start.peerAddress ?? "",
            clientURL: start.clientURL, featureLevel: start.advertisedFeatureLevel, build: start.build,
            clusterID: isFormed ? record.clusterID : nil)
    }

    /// Whether a job is applying the next entry.
    package var appliesEntryInJob: Bool { entryJob != nil }

    /// Simulates memory corruption so that tests and the simulator can exercise its detection.
    package mutating func damageState(_ body: (inout StateMachine) -> Bool) -> Bool {
        // A running job has an intact copy, which would undo the damage.
        entryJob = nil
        defer { noteStateChanged() }
        return body(&state)
    }
}
