import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Commands the leader proposes on its own: raising the feature level, and replicating the room and each member's
// self-reported info. They derive from applied state and handshakes, so a new leader reaches the same decisions.

extension MemberInfo {
    init(_ peer: PeerIdentity) {
        self.init(
            boot: peer.boot, peerAddress: peer.peerAddress, clientURL: peer.clientURL,
            featureLevel: peer.featureLevel, build: peer.build)
    }
}

extension Replica {
    // MARK: Member info

    /// Returns the latest info about a member, from either a handshake or the replicated state.
    func info(of id: MemberID) -> MemberInfo? {
        let reported = id == record.id ? ownInfo : peers[id].map { MemberInfo($0) }
        let known = state.members.members.first { $0.id == id.rawValue }?.info
        guard let reported, let known else { return reported ?? known }
        return known.boot > reported.boot ? known : reported
    }

    private var ownInfo: MemberInfo {
        let configured = peers.members.first { $0.id == record.id }?.peerAddress
        return MemberInfo(
            boot: record.boot, peerAddress: start.peerAddress ?? configured ?? "", clientURL: start.clientURL,
            featureLevel: start.advertisedFeatureLevel, build: start.build)
    }

    /// Returns the address a member last advertised, even if it is not replicated yet. A member that moved while others
    /// were down may be needed for the quorum that commits its new address.
    func address(of member: Configuration.Member) -> String {
        info(of: member.id)?.peerAddress ?? member.peerAddress
    }

    /// Records a peer's identity, ignoring a late handshake from an earlier boot.
    mutating func recordContact(of peer: PeerIdentity) {
        let before = targets
        guard peers.record(peer) else { return }
        noteLeaderURL()
        proposals.reconsider()
        if peers.isMember(peer.id), targets != before { effects.targets = targets }
    }

    /// Refreshes the dial targets and rechecks for due operations after a leader operation is applied.
    mutating func leaderOperationApplied() {
        proposals.reconsider()
        effects.targets = targets
        noteLeaderURL()
    }

    // MARK: Proposing

    /// Proposes any due leader operations, valid only in this term. To avoid deciding on stale state, the leader first
    /// waits until the first entry of its term and its previous operations are applied.
    mutating func proposeLeaderOperations() {
        guard proposals.mayBeDue, mayShareState, effects.halt == nil, raftStatus.role == .leader, let raft,
            let start = raft.leadershipStart,
            appliedIndex >= start,
            proposals.operation.isSettled(in: raftStatus.term, applied: appliedIndex)
        else { return }
        let decisions = dueLeaderOperations(raft.configuration)
        guard !decisions.isEmpty else { return proposals.foundNothingDue() }
        let result = proposeAsLeader(decisions)
        proposals.proposedOperations(result)
    }

    /// Proposes one entry of operations that are valid only in this term.
    mutating func proposeAsLeader(_ operations: [Operation]) -> ProposeResult {
        var batch = CommandBatch()
        for operation in operations {
            batch.append(
                Command(
                    operation: operation, requiredEpoch: Epoch(raftStatus.term.rawValue),
                    featureLevel: state.featureLevel, wallMilliseconds: wallMilliseconds))
        }
        return raft?.propose(batch.payload()) ?? .notLeader
    }

    private func dueLeaderOperations(_ configuration: Configuration) -> [Operation] {
        if let level = dueFeatureLevel(configuration) { return [.raiseFeatureLevel(level)] }
        let room = dueRoom(configuration).map { [Operation.capacity(.setRoom($0))] } ?? []
        return room
            + state.members.members.compactMap { member in
                guard let reported = info(of: MemberID(member.id)) else { return nil }
                let ancestors = member.id == record.id.rawValue ? unreportedAncestors : AncestralAddresses()
                if let known = member.info, known.hasSameContent(as: reported), ancestors.isEmpty { return nil }
                return .memberInfo(MemberInfoOperation(member: member.id, info: reported, ancestors: ancestors))
            }
    }

    private var unreportedAncestors: AncestralAddresses {
        let all = AncestralAddresses(state.members.ancestors.all + start.ancestors.all)
        let isDue = state.featureLevel >= AncestralAddresses.featureLevel && all != state.members.ancestors
        return isDue ? all : AncestralAddresses()
    }

    /// Returns the highest feature level that all voters and learners support, if it exceeds the current level. The
    /// floor needs nobody's word, because a member that offers less cannot connect.
    private func dueFeatureLevel(_ configuration: Configuration) -> UInt16? {
        var level = start.advertisedFeatureLevel
        for member in configuration.members where waitsFor(member.id) {
            level = min(level, info(of: member.id)?.featureLevel ?? 0)
        }
        level = max(level, ModelLimits.featureLevelFloor)
        return level > state.featureLevel ? level : nil
    }
}
