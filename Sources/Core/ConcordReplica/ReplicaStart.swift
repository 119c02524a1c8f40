package import ConcordModel
package import ConcordRaft
package import ConcordStorage

/// An entry in the startup member list: `--cluster name=HOST:PORT`.
package struct ListedMember: Equatable, Sendable {
    package var name: String
    package var peerAddress: String

    package init(name: String, peerAddress: String) {
        self.name = name
        self.peerAddress = peerAddress
    }
}

/// The recovered data and settings a replica starts with.
package struct ReplicaStart: Sendable {
    package var record: MemberRecord
    package var hardState: HardState
    /// The log position immediately before `entries`.
    package var released: LogPosition
    package var entries: [Entry]
    /// `nil` if the state is rebuilt from the log alone.
    package var snapshot: RestoredSnapshot?
    package var snapshots: SnapshotSettings
    /// Set if the state was marked as diverged before the restart. The local snapshot's state is then ignored, and
    /// another member must send a snapshot at this index or later.
    package var stateDivergence: LogIndex?
    package var stateChecks: StateCheckSettings
    /// The startup member list, used to form the cluster and to find members that have moved.
    package var listed: [ListedMember]
    /// Whether a new member waits to be added to an existing cluster instead of forming one.
    package var joins: Bool
    package var joinsAsObserver = false
    /// What the restore and old members have told this member. The others learn it from the log, when this one leads.
    package var ancestors = AncestralAddresses()
    /// The existing cluster this member must belong to. `nil` allows any cluster, including a newly formed one.
    package var clusterID: ClusterID?
    /// The address advertised to peers; `nil` uses the address in the configuration.
    package var peerAddress: String?
    package var clientURL: String
    /// The build version, for display only.
    package var build: String
    /// The highest feature level that this build supports.
    package var featureLevel: UInt16
    /// The highest feature level this member allows the cluster to reach; at most `featureLevel`.
    package var advertisedFeatureLevel: UInt16
    package var raft: RaftSettings
    /// See `RestoredLog.startupWriteMilliseconds`.
    package var startupWriteMilliseconds: UInt64?
    /// A turn stops applying entries after this many commands.
    package var appliedCommandsPerTurn: Int
    /// An entry or read with more work than that on this many records becomes a `ReplicaJob`. With `nil`, there are
    /// no jobs, and a turn takes as long as its work does.
    package var jobThreshold: Int?
    /// The seed for election timeouts and for the number of this run. It must differ from start to start.
    package var seed: UInt64
    package var now: UInt64

    package init(
        record: MemberRecord, hardState: HardState, released: LogPosition = .start, entries: [Entry],
        snapshot: RestoredSnapshot? = nil, snapshots: SnapshotSettings = SnapshotSettings(),
        stateDivergence: LogIndex? = nil, stateChecks: StateCheckSettings = StateCheckSettings(),
        listed: [ListedMember],
        joins: Bool = false, clusterID: ClusterID? = nil, peerAddress: String? = nil, clientURL: String, build: String,
        featureLevel: UInt16 = ModelLimits.featureLevel, featureLevelMax: UInt16? = nil, raft: RaftSettings,
        appliedCommandsPerTurn: Int = ReplicaLimits.appliedCommandsPerTurn, seed: UInt64, now: UInt64
    ) {
        self.record = record
        self.hardState = hardState
        self.released = released
        self.entries = entries
        self.snapshot = snapshot
        self.snapshots = snapshots
        self.stateDivergence = stateDivergence
        self.stateChecks = stateChecks
        self.listed = listed
        self.joins = joins
        self.clusterID = clusterID
        self.peerAddress = peerAddress
        self.clientURL = clientURL
        self.build = build
        self.featureLevel = featureLevel
        advertisedFeatureLevel = min(featureLevel, featureLevelMax ?? featureLevel)
        self.raft = raft
        self.appliedCommandsPerTurn = appliedCommandsPerTurn
        self.seed = seed
        self.now = now
    }
}
