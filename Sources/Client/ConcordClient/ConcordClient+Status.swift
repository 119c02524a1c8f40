import ConcordAPI

/// The local status of one member.
public struct MemberStatus: Hashable, Sendable {
    /// The member's id, 32 hex digits.
    public let member: String
    /// The member's name.
    public let name: String
    /// The cluster's id; `nil` before it is formed.
    public let cluster: String?
    /// `follower`, `pre_candidate`, `candidate` or `leader`.
    public let role: String
    /// The member's current Raft term.
    public let term: UInt64
    /// The leader's id, as far as this member knows.
    public let leader: String?
    /// The leader's client URL, as far as this member knows.
    public let leaderURL: String?
    /// The last log index known to be committed.
    public let commitIndex: UInt64
    /// The last log index applied to this member's state.
    public let appliedIndex: UInt64
    /// The revision and epoch of this member's state.
    public let position: ConcordPosition
    /// The state hash, which is equal on all members at the same `appliedIndex`.
    public let stateHash: String
    /// The number of nodes in the tree.
    public let nodesCount: UInt64
    /// The size of the state; `nil` if the member's build does not report it.
    public let stateBytes: UInt64?
    /// The limit on `stateBytes`, beyond which writes fail with `no_space`.
    public let stateBytesMax: UInt64?
    /// The limit on `nodesCount`, beyond which writes fail with `no_space`.
    public let stateNodesMax: UInt64?
    /// Whether the member can serve requests.
    public let isReady: Bool
    /// The reason the member is not ready; `nil` if it is ready.
    public let reason: String?
    /// The server version.
    public let version: String
    /// The server version, followed by `+` and the commit if the build has one.
    public let build: String
    /// The cluster's feature level in this member's applied state; `nil` if its build predates feature levels.
    public let featureLevel: Int?
    /// Whether the member accepts any write without a token; `nil` if its build does not report it.
    public let acceptsAnonymousWrites: Bool?

    init(_ document: StatusDocument) {
        acceptsAnonymousWrites = document.anonymousWrites
        member = document.member
        name = document.name
        cluster = document.clusterID
        role = document.role
        term = document.term
        leader = document.leader
        leaderURL = document.leaderURL
        commitIndex = document.commitIndex
        appliedIndex = document.appliedIndex
        position = ConcordPosition(revision: document.revision, epoch: document.epoch)
        stateHash = document.stateHash
        nodesCount = document.nodesCount
        stateBytes = document.stateBytes
        stateBytesMax = document.stateBytesMax
        stateNodesMax = document.stateNodesMax
        isReady = document.ready
        reason = document.reason
        version = document.version
        build = document.build
        featureLevel = document.featureLevel.map { Int($0) }
    }
}

/// The cluster as its leader sees it.
public struct ClusterStatus: Hashable, Sendable {
    /// A member of the cluster.
    public struct Member: Hashable, Sendable {
        /// The member's id, 32 hex digits.
        public let id: String
        /// The member's name.
        public let name: String
        /// `voter`, `learner`, `incoming` or `outgoing`.
        public let role: String
        /// Whether this member is a learner for good: it serves clients, and nothing waits for it.
        public let isObserver: Bool
        /// From 0 to 100. A leader hands over to a voter with a higher one.
        public let priority: Int?
        /// Whether this member is the leader.
        public let isLeader: Bool
        /// The address that other members connect to.
        public let peerAddress: String
        /// The URL that clients connect to; `nil` until the member has reported it.
        public let clientURL: String?
        /// The server version; `nil` until the member has reported it.
        public let build: String?
        /// The highest feature level that the member supports and allows; `nil` until the member has reported it.
        public let featureLevel: Int?
        /// The number of log entries by which the member trails the leader.
        public let lag: UInt64?
        /// Milliseconds since the leader last heard from the member.
        public let silentMilliseconds: UInt64?

        init(_ document: ClusterDocument.Member) {
            id = document.id
            name = document.name
            role = document.role
            isObserver = document.observer ?? false
            priority = document.priority
            isLeader = document.isLeader
            peerAddress = document.peerAddress
            clientURL = document.clientURL
            build = document.build
            featureLevel = document.featureLevel.map { Int($0) }
            lag = document.lag
            silentMilliseconds = document.silentMilliseconds
        }
    }

    /// The cluster's id.
    public let id: String
    /// The leader's id.
    public let leader: String?
    /// All members, in configuration order.
    public let members: [Member]
    /// The membership change in progress, if any.
    public let change: Change?
    /// The active feature level, which determines the commands and formats that all members understand.
    public let featureLevel: Int?

    init(_ document: ClusterDocument) {
        id = document.clusterID
        leader = document.leader
        members = document.members.map(Member.init)
        change = document.change.map(Change.init)
        featureLevel = document.featureLevel.map { Int($0) }
    }
}

extension ConcordClient {
    /// Returns the local status of one member, which does not consult its peers.
    /// - Parameter endpoint: the member to query, without retries; `nil` uses the first member that responds.
    ///   The request carries the client's token, so check the scheme of a URL that a member advertised.
    /// - Throws: a common error (see `ConcordClient`).
    public func status(of endpoint: ConcordEndpoint? = nil) async throws(ConcordError) -> MemberStatus {
        let request = TransportRequest(method: "GET", target: "/v1/status")
        let reply: TransportReply
        if let endpoint {
            reply = try await executor.runOnce(request, at: endpoint)
        } else {
            reply = try await executor.run(RequestExecutor.Call(request: request, isWrite: false, takesTimeout: false))
        }
        return MemberStatus(try reply.decode(StatusDocument.self))
    }

    /// Returns the cluster's status as the leader sees it.
    /// - Throws: a common error (see `ConcordClient`).
    public func cluster() async throws(ConcordError) -> ClusterStatus {
        ClusterStatus(try await read(RequestTarget("/v1/cluster")).decode(ClusterDocument.self))
    }
}
