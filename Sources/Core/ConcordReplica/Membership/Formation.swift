import ConcordBytes
package import ConcordRaft

/// Bootstraps a cluster from a static member list. Each member learns the id of every listed member, announces the hash
/// of (names, ids, peer addresses), and writes the initial configuration once all members have announced the same hash.
/// That hash is the cluster id.
///
/// If a peer has already formed with a configuration that contains this member's id, all members must have announced
/// it, so this member adopts it. If the configuration lacks the id, this member is rejected permanently, so a wiped
/// volume can never rejoin as its former voter. Crashing midway is safe, because a member promises nothing until the
/// configuration is durable.
package struct Formation: Sendable {
    package enum Outcome: Equatable, Sendable {
        case waiting
        case formed(ClusterID, Configuration)
    }

    private let own: MemberID
    private let listed: [ListedMember]
    /// Indexed by position in `listed`.
    private var ids: [MemberID?]
    private var announced: [ClusterID?]
    /// Ids superseded by a new id with the same name. Late messages from them are ignored.
    private var replaced: Set<MemberID> = []

    /// - Parameter listed: must contain `ownName`.
    package init(own: MemberID, ownName: String, listed: [ListedMember]) {
        self.own = own
        self.listed = listed
        ids = listed.map { $0.name == ownName ? own : nil }
        announced = Array(repeating: nil, count: listed.count)
        precondition(ids.contains(own), "a member that forms a cluster must be in the member list")
    }

    /// Records a listed peer's identity. If the peer returns with a new id, its old id and announcement are dropped.
    package mutating func met(_ peer: PeerIdentity) {
        guard peer.id != own, let position = listed.firstIndex(where: { $0.name == peer.name }), ids[position] != own
        else { return }
        if ids[position] != peer.id, !replaced.contains(peer.id) {
            if let old = ids[position] { replaced.insert(old) }
            ids[position] = peer.id
            announced[position] = nil
        }
    }

    package mutating func received(announce cluster: ClusterID, from peer: MemberID) {
        guard let position = ids.firstIndex(of: peer) else { return }
        announced[position] = cluster
    }

    /// The hash to announce, as soon as every listed member's id is known.
    package var announcement: ClusterID? {
        configuration.map(Formation.clusterID)
    }

    /// The listed peers whose announced hash differs from this member's.
    package var peersThatDiffer: [MemberID] {
        guard let announcement else { return [] }
        return listed.indices.compactMap { position in
            guard let cluster = announced[position], cluster != announcement else { return nil }
            return ids[position]
        }
    }

    package var peers: [MemberID] {
        ids.compactMap { $0 == own ? nil : $0 }
    }

    package var outcome: Outcome {
        guard let configuration else { return .waiting }
        let cluster = Formation.clusterID(configuration)
        for position in listed.indices where ids[position] != own {
            guard announced[position] == cluster else { return .waiting }
        }
        return .formed(cluster, configuration)
    }

    private var configuration: Configuration? {
        var members: [Configuration.Member] = []
        for (position, member) in listed.enumerated() {
            guard let id = ids[position], !members.contains(where: { $0.id == id }) else { return nil }
            members.append(.init(id: id, name: member.name, peerAddress: member.peerAddress))
        }
        return Configuration(members: members)
    }

    /// The hash of a configuration's names, ids and peer addresses.
    package static func clusterID(_ configuration: Configuration) -> ClusterID {
        var writer = ByteWriter()
        writer.writeRaw("concord cluster")
        configuration.encode(into: &writer)
        return ClusterID(max(1, SipHash128.hash(writer.bytes)))
    }
}
