package import ConcordModel
package import ConcordRaft
import ConcordState

/// The cluster as its leader sees it: `GET /v1/cluster`.
package struct ClusterView: Equatable, Sendable {
    package struct Member: Equatable, Sendable {
        package var id: MemberID
        package var name: String
        package var peerAddress: String
        /// `nil` until the member has advertised its URL in a handshake.
        package var clientURL: String?
        package var build: String?
        /// The highest feature level the member advertises.
        package var featureLevel: UInt16?
        package var role: Configuration.Role
        package var priority: UInt8
        /// The member's match index; `nil` if the leader did not report it.
        package var matchIndex: LogIndex?
        /// The number of entries by which the member trails the leader.
        package var lag: UInt64?
        /// The time since the leader last heard from the member.
        package var silentMilliseconds: UInt64?

        package init(
            id: MemberID, name: String, peerAddress: String, clientURL: String?, build: String?,
            featureLevel: UInt16? = nil, role: Configuration.Role, priority: UInt8 = MemberAssignments.defaultPriority,
            matchIndex: LogIndex?, lag: UInt64?,
            silentMilliseconds: UInt64?
        ) {
            self.id = id
            self.name = name
            self.peerAddress = peerAddress
            self.clientURL = clientURL
            self.build = build
            self.featureLevel = featureLevel
            self.role = role
            self.priority = priority
            self.matchIndex = matchIndex
            self.lag = lag
            self.silentMilliseconds = silentMilliseconds
        }
    }

    package var clusterID: ClusterID
    package var leader: MemberID?
    package var members: [Member]
    /// The membership change in progress, if any.
    package var change: MemberChange?
    /// The names of the observers that are too small to get the vote that it gives them.
    package var lackingRoom: [String] = []
    /// The cluster's current feature level.
    package var featureLevel: UInt16

    package init(
        clusterID: ClusterID, leader: MemberID?, members: [Member], change: MemberChange? = nil,
        featureLevel: UInt16 = ModelLimits.initialFeatureLevel
    ) {
        self.clusterID = clusterID
        self.leader = leader
        self.members = members
        self.change = change
        self.featureLevel = featureLevel
    }
}

/// The current leader, as returned by a leadership transfer request.
package struct LeaderView: Equatable, Sendable {
    package var id: MemberID
    package var name: String
    /// `nil` until the leader has advertised its URL in a handshake.
    package var clientURL: String?
    package var term: Term

    package init(id: MemberID, name: String, clientURL: String?, term: Term) {
        self.id = id
        self.name = name
        self.clientURL = clientURL
        self.term = term
    }
}

/// A member's local status, served without contacting peers: `GET /v1/status`, `/livez`, `/readyz`.
package struct StatusView: Equatable, Sendable {
    package var id: MemberID
    package var name: String
    package var boot: UInt64
    /// The cluster's id, in a form for modules that do not import Raft's types.
    package private(set) var clusterNumber: UInt128?
    package var clusterID: ClusterID? {
        get { clusterNumber.map { ClusterID($0) } }
        set { clusterNumber = newValue?.rawValue }
    }
    package var raftStatus: RaftStatus
    package var leaderClientURL: String?
    var leaderlessCause: LeaderlessCause?
    /// Whether no linearizable read has recently worked at this member.
    package var readsFail = false
    package var commitIndex: LogIndex
    package var appliedIndex: LogIndex
    package var lastIndex: LogIndex
    package var revision: Revision
    package var epoch: Epoch
    package var clusterClock: UInt64
    private var hash: Hash
    /// The `Replica.stateVersion` that the fields about the state show.
    private(set) var stateVersion: UInt64 = 0
    package var nodesCount: UInt64
    package var waitingRequests: Int
    /// The cluster's feature level as of `appliedIndex`.
    package var featureLevel: UInt16
    package var agreement: Agreement
    /// The last index at which a majority of voters confirmed this member's state hash; 0 if none has.
    package var comparedIndex: LogIndex
    /// The size of the state, and the settings beyond which writes get `no_space`.
    package var stateBytes: UInt64
    package var stateBytesMax: UInt64
    package var stateNodesMax: UInt64

    /// The setting `value_bytes_max`; 0 until the state is known.
    package private(set) var valueBytesMax: UInt64 = 0

    /// Few readers of a status need the hash, which takes longer than all other fields together.
    private enum Hash: Equatable, Sendable {
        case known(UInt128)
        case of(StateSummary)
    }

    /// The size of the history and its limit; `nil` until the state is known.
    package var history: (bytes: UInt64, bytesMax: UInt64)? {
        guard case .of(let summary) = hash else { return nil }
        return (summary.historyBytes, summary.historyBytesMax)
    }

    package var stateHash: UInt128 {
        switch hash {
        case .known(let hash): hash
        case .of(let summary): summary.hash
        }
    }

    /// Why this member has no leader, in words; `nil` if it has one, or no cluster.
    package var leaderlessReason: String? {
        switch leaderlessCause {
        case nil: nil
        case .ownDisk: "this member's disk has yet to store a vote or a write"
        case .votes: "an election waits for votes, which slow disks and links delay"
        case .refused: "other voters refuse an election, because they hear a leader or have a longer log"
        case .noQuorum: "too few voters answer"
        case .mayNotCampaign: "this member may not campaign, and has not heard from a leader"
        case .directoryLost: "this member's data directory is gone"
        }
    }

    /// The status of a member that knows nothing yet.
    init(id: MemberID, name: String, boot: UInt64) {
        self.init(
            id: id, name: name, boot: boot, clusterID: nil,
            raftStatus: RaftStatus(role: .follower, term: .zero, leader: nil), leaderClientURL: nil, commitIndex: .zero,
            appliedIndex: .zero, lastIndex: .zero, revision: .zero, epoch: .zero, clusterClock: 0, stateHash: 0,
            nodesCount: 0, waitingRequests: 0)
    }

    mutating func show(_ state: StateSummary, version: UInt64) {
        stateVersion = version
        revision = state.revision
        epoch = state.epoch
        featureLevel = state.featureLevel
        nodesCount = state.nodesCount
        stateBytes = state.bytes
        stateBytesMax = state.bytesMax
        stateNodesMax = state.nodesMax
        valueBytesMax = state.valueBytesMax
        hash = .of(state)
    }

    /// The result of comparing this member's state with the other members'.
    package enum Agreement: String, Equatable, Sendable {
        /// No comparison has completed since startup, or since a diverged state was replaced.
        case unknown
        case agreed
        /// The voters disagree, and too few have reported to determine a majority.
        case undecided
        /// The voters disagree and no state has a majority, so writes are rejected.
        case divided
        /// This member's state has diverged and is being replaced.
        case diverged
    }

    package init(
        id: MemberID, name: String, boot: UInt64, clusterID: ClusterID?, raftStatus: RaftStatus,
        leaderClientURL: String?,
        commitIndex: LogIndex, appliedIndex: LogIndex, lastIndex: LogIndex, revision: Revision, epoch: Epoch,
        clusterClock: UInt64, stateHash: UInt128, nodesCount: UInt64, waitingRequests: Int,
        featureLevel: UInt16 = ModelLimits.initialFeatureLevel, agreement: Agreement = .unknown,
        comparedIndex: LogIndex = .zero, stateBytes: UInt64 = 0, stateBytesMax: UInt64 = 0, stateNodesMax: UInt64 = 0
    ) {
        self.id = id
        self.name = name
        self.boot = boot
        clusterNumber = clusterID?.rawValue
        self.raftStatus = raftStatus
        self.leaderClientURL = leaderClientURL
        self.commitIndex = commitIndex
        self.appliedIndex = appliedIndex
        self.lastIndex = lastIndex
        self.revision = revision
        self.epoch = epoch
        self.clusterClock = clusterClock
        hash = .known(stateHash)
        self.nodesCount = nodesCount
        self.waitingRequests = waitingRequests
        self.featureLevel = featureLevel
        self.agreement = agreement
        self.comparedIndex = comparedIndex
        self.stateBytes = stateBytes
        self.stateBytesMax = stateBytesMax
        self.stateNodesMax = stateNodesMax
    }
}
