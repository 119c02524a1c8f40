import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Cluster bootstrap: drives `Formation` and starts Raft once the initial configuration is durable.

extension Replica {
    mutating func startRaft(_ configuration: Configuration) {
        formation = nil
        let base =
            start.snapshot?.snapshot.header.base ?? SnapshotMetadata(position: .start, configuration: configuration)
        if start.snapshot == nil { state.configure(configuration.members.map(\.applied)) }
        noteStateChanged()
        var restored = RestoredLog(
            hardState: start.hardState, base: base, released: start.released, entries: start.entries)
        restored.startupWriteMilliseconds = start.startupWriteMilliseconds
        raft = Raft(id: record.id, settings: start.raft, restored: restored, seed: start.seed, now: now)
        isFormed = true
        start.snapshot = nil
        start.entries = []
        if state.members.wasMember(record.id.rawValue) { handleRemoval(at: appliedIndex) }
    }

    /// Whether a request waits for the cluster to form, as it would for a leader. A joining member refuses it at once,
    /// because the others can serve it.
    @inline(__always) func awaitsFormation(_ body: ReplicaRequest.Body) -> Bool {
        switch body {
        case .write, .keepAlive, .read, .poll, .watch: formation != nil && expectedCluster == nil
        case .cluster, .backup, .transferLeadership: false
        }
    }

    /// Handles a handshake with a listed peer. This member announces its hash to all peers if the hash changed, and
    /// otherwise only to this peer. Receiving an announcement never triggers one in return.
    ///
    /// A member stops announcing as soon as it has chosen a configuration, even before that is durable. Otherwise its
    /// peers could form a second cluster that includes it.
    mutating func handleListedPeer(_ peer: PeerIdentity) {
        guard record.clusterID == nil else { return }
        let before = formation?.announcement
        formation?.met(peer)
        // The expected cluster already exists, so wait for its `formed` message instead of forming a new one.
        guard expectedCluster == nil else { return }
        if let formation, let announcement = formation.announcement {
            let uninformed = announcement == before ? [peer.id] : formation.peers
            for peer in uninformed { send(.announce(announcement), to: peer) }
        }
        continueFormation()
    }

    mutating func continueFormation() {
        guard let formation, expectedCluster == nil else { return }
        for peer in formation.peersThatDiffer { effects.notices.append(.listDiffers(peer: peer)) }
        if case .formed(let cluster, let configuration) = formation.outcome { form(cluster, configuration) }
    }

    /// Persists the initial configuration. This member counts as formed only once the write is durable.
    private mutating func form(_ cluster: ClusterID, _ configuration: Configuration) {
        guard record.clusterID == nil else { return }
        record.clusterID = cluster
        record.initialConfiguration = configuration
        effects.memberRecord = record
    }

    mutating func memberRecordDurable() {
        guard raft == nil, let cluster = record.clusterID, let configuration = record.initialConfiguration else {
            return
        }
        // Also notify peers that have a member's name but a different id, so they learn that they are not members.
        let met = Set(peers.met.filter { configuration.names($0.name) }.map(\.id))
        startRaft(configuration)
        effects.notices.append(.formed(cluster))
        for member in met.union(configuration.members.map(\.id)).sorted() where member != record.id {
            send(.formed(cluster, configuration), to: member)
        }
    }

    /// Handles the initial configuration sent by a peer that has already formed.
    mutating func receive(formed cluster: ClusterID, _ configuration: Configuration, from sender: MemberID) {
        guard formation != nil || start.joins, record.clusterID == nil, expectedCluster ?? cluster == cluster else {
            return
        }
        recordNonMemberContact(of: sender)
        guard cluster.lineage.fits(hash: Formation.clusterID(configuration).rawValue) else { return }
        // A joining member is dialled only by a cluster that has added it, so it accepts the first such message.
        if configuration.member(record.id) != nil || start.joins {
            form(cluster, configuration)
        } else if let peer = peers[sender] {
            effects.halt = .notAMember(peer: peer, hasFoundersName: configuration.names(record.name))
        }
    }
}

extension Configuration {
    fileprivate func names(_ name: String) -> Bool { members.contains { $0.name == name } }
}
