import ConcordRaft

/// The peers that this member has met, and those that it stays connected to.
///
/// Invariants:
/// - A peer's identity is never replaced by one from an earlier boot.
/// - `memberIDs` holds the ids of `members`, which is the configuration at `configurationIndex`.
/// - `nonMembers` gains an entry on contact only by dropping another once it has `RaftLimits.membersMax`.
struct PeerDirectory: Sendable {
    /// A peer outside the configuration that this member must be able to reply to.
    private struct NonMember: Sendable {
        var peerAddress: String
        var until: UInt64
    }

    private var identities: [MemberID: PeerIdentity] = [:]
    private var configurationIndex: LogIndex?
    private(set) var members: [Configuration.Member] = []
    private var memberIDs: [MemberID] = []
    /// When this member learned of each of them. No silence is longer than that.
    private(set) var listedSince: [MemberID: UInt64] = [:]
    /// The clusters that the peers in `identities` declare, without duplicates.
    private var clusters: [ClusterID] = []
    private var nonMembers: [MemberID: NonMember] = [:]
    private var nextMembershipRequest: UInt64 = 0

    // MARK: Handshakes

    subscript(id: MemberID) -> PeerIdentity? { identities[id] }

    /// The peers that have completed a handshake, in no particular order.
    var met: some Collection<PeerIdentity> { identities.values }

    /// Records a peer's identity.
    /// - Returns: false for a late handshake from an earlier boot, which is ignored.
    mutating func record(_ peer: PeerIdentity) -> Bool {
        if let known = identities[peer.id], known.boot > peer.boot { return false }
        identities[peer.id] = peer
        clusters = Array(Set(identities.values.compactMap(\.clusterID)))
        return true
    }

    /// Whether the peer declared another cluster. The handshake admits such a peer until this member's own cluster id is
    /// durable, and the connection stays open. This member dials it back, and that handshake reports both ids.
    @inline(__always) func isInOtherCluster(_ peer: MemberID, than own: ClusterID?) -> Bool {
        // Every message asks, and nearly always all peers are in the same cluster.
        guard clusters.contains(where: { $0 != own }) else { return false }
        return ClusterBinding(own: own, expected: nil).mismatch(with: identities[peer]?.clusterID) != nil
    }

    // MARK: Members

    func isMember(_ id: MemberID) -> Bool { memberIDs.contains(id) }

    func follows(configurationAt index: LogIndex) -> Bool { configurationIndex == index }

    /// Adopts a configuration.
    /// - Parameter leaving: the addresses of the members that it removes, which stay connected for a while.
    mutating func follow(
        _ configuration: Configuration, at index: LogIndex, leaving: [(id: MemberID, address: String)], now: UInt64
    ) {
        configurationIndex = index
        members = configuration.members
        memberIDs = members.map(\.id)
        listedSince = Dictionary(uniqueKeysWithValues: memberIDs.map { ($0, listedSince[$0] ?? now) })
        for (id, address) in leaving {
            nonMembers[id] = NonMember(peerAddress: address, until: now + ReplicaLimits.nonMemberPeerMilliseconds)
        }
        for id in memberIDs { nonMembers[id] = nil }
    }

    /// Returns whether it is time to ask the peers again whether this member was removed, and if so starts the pause.
    mutating func takeMembershipRequest(now: UInt64) -> Bool {
        guard now >= nextMembershipRequest else { return false }
        nextMembershipRequest = now + ReplicaLimits.membershipRequestMilliseconds
        return true
    }

    // MARK: Peers outside the configuration

    var hasNonMembers: Bool { !nonMembers.isEmpty }
    var nonMemberIDs: some Collection<MemberID> { nonMembers.keys }
    var nonMemberAddresses: [String] { nonMembers.values.map(\.peerAddress) }

    /// Keeps a peer outside the configuration connected for a while.
    /// - Returns: whether the addresses to dial may have changed.
    mutating func recordNonMemberContact(of sender: MemberID, now: UInt64) -> Bool {
        guard let peer = identities[sender] else { return false }
        let until = now + ReplicaLimits.nonMemberPeerMilliseconds
        if let known = nonMembers[sender], known.peerAddress == peer.peerAddress {
            nonMembers[sender]?.until = until
            return false
        }
        if nonMembers.count >= RaftLimits.membersMax,
            let oldest = nonMembers.min(by: { $0.value.until < $1.value.until })
        {
            nonMembers[oldest.key] = nil
        }
        nonMembers[sender] = NonMember(peerAddress: peer.peerAddress, until: until)
        return true
    }

    /// - Returns: whether a peer was dropped.
    mutating func dropSilentNonMembers(now: UInt64) -> Bool {
        let gone = nonMembers.filter { $0.value.until <= now }.keys
        for id in gone { nonMembers[id] = nil }
        return !gone.isEmpty
    }
}
