package import ConcordModel
package import ConcordRaft
import ConcordState
import ConcordStorage

// Membership changes: proposing configurations, applying them, and notifying removed members. The leader derives each
// step from the applied state, so a new leader resumes where the old one stopped.

extension Configuration.Member {
    /// This member as represented in the replicated state.
    package var applied: ClusterMember {
        let role: ClusterMember.Role =
            switch self.role {
            case .voter: .voter
            case .learner: .learner
            case .incoming: .incoming
            case .outgoing: .outgoing
            case .observer: .observer
            }
        return ClusterMember(id: id.rawValue, name: name, peerAddress: peerAddress, role: role)
    }
}

extension MemberChange {
    /// Returns the next configuration of this change after the applied configuration `present`, or `nil` if the
    /// learners must catch up first.
    func nextConfiguration(
        after present: Configuration, isCaughtUp: (MemberID) -> Bool
    ) -> Configuration? {
        if present.isJoint { return finished(present) }
        if isCancelled {
            return Configuration(members: present.members.filter { $0.role != .learner }, changeNumber: number)
        }
        let missing = add.filter { present.member(MemberID($0.id)) == nil }.map {
            Configuration.Member(
                id: MemberID($0.id), name: $0.name, peerAddress: $0.peerAddress,
                role: assignments.observers.contains($0.id) ? .observer : .learner)
        }
        let learners = missing.filter { $0.role == .learner }
        if !learners.isEmpty { return Configuration(members: present.members + learners, changeNumber: number) }
        let added = Set(newVoters.map { MemberID($0) }.filter { !present.isVoter($0) })
        guard added.allSatisfy(isCaughtUp) else { return nil }
        // Observers come and go only in this step, after which the change cannot be cancelled.
        let removed = Set((remove + assignments.observers).map { MemberID($0) }.filter(present.isVoter))
        let members = present.members.filter { $0.role.votes || !remove.contains($0.id.rawValue) }.map { member in
            var member = member
            if added.contains(member.id) { member.role = .incoming }
            if removed.contains(member.id) { member.role = .outgoing }
            return member
        }
        return Configuration(members: members + missing, changeNumber: number)
    }

    /// Returns the final configuration (C_new) for a joint configuration.
    private func finished(_ joint: Configuration) -> Configuration {
        let members = joint.members.filter { !remove.contains($0.id.rawValue) }.map { member in
            var member = member
            if member.role == .incoming { member.role = .voter }
            if member.role == .outgoing { member.role = .observer }
            return member
        }
        return Configuration(members: members, changeNumber: number)
    }
}

extension Replica {
    /// On the leader, proposes the next configuration of the pending membership change when it is due.
    mutating func driveMembership() {
        guard effects.halt == nil, raftStatus.role == .leader, mayShareState, let next = dueConfiguration else {
            return
        }
        if !next.isVoter(record.id), handOverBeforeLeaving() { return }
        _ = raft?.propose(next)
    }

    /// The configuration to propose now, if any. It is `nil` until the leader has applied the first entry of its term
    /// and every membership command and configuration in its log.
    private var dueConfiguration: Configuration? {
        guard let change = state.members.change, let raft, let start = raft.leadershipStart,
            appliedIndex >= max(start, raft.configurationIndex),
            proposals.membershipCommand.isSettled(in: raft.raftStatus.term, applied: appliedIndex),
            let next = change.nextConfiguration(
                after: raft.configuration, isCaughtUp: { raft.isCaughtUp($0) && mayPromote($0) })
        else { return nil }
        // A joint configuration cannot be rolled back, so enter it only if a quorum is reachable and a quorum has not
        // diverged. Otherwise the cluster would be stuck.
        return !next.isJoint || raft.hasLiveQuorum(of: next) && hasTrustedQuorum(of: next) ? next : nil
    }

    private func hasTrustedQuorum(of configuration: Configuration) -> Bool {
        configuration.hasQuorum { $0 == record.id || !comparison.isDiverged($0) }
    }

    /// Applies a committed configuration entry.
    mutating func applyConfiguration(_ entry: Entry) {
        guard let configuration = Configuration(payload: entry.payload) else {
            effects.halt = .unreadableEntry(entry.index)
            return
        }
        state.configure(configuration.members.map(\.applied))
        noteLeaderURL()
        proposals.reconsider()
        if state.members.wasMember(record.id.rawValue) { handleRemoval(at: entry.index) }
    }

    /// Halts this removed member and fails its pending requests so that clients retry elsewhere.
    mutating func handleRemoval(at index: LogIndex) {
        guard effects.halt == nil else { return }
        effects.halt = .removed(index)
        endAllRequests()
    }

    // MARK: Applied membership

    /// Whether this member is a full voter, rather than a learner or an incoming or outgoing voter.
    package var isVoter: Bool {
        state.members.members.contains { $0.id == record.id.rawValue && $0.role == .voter }
    }

    /// Whether this member has the role for which it has joined.
    package var hasJoined: Bool {
        state.members.members.contains { $0.id == record.id.rawValue && ($0.role == .voter || $0.role == .observer) }
    }

    package var votersCount: Int { state.members.members.count { $0.role.votes } }

    package func name(of member: MemberID) -> String? {
        state.members.members.first { $0.id == member.rawValue }?.name
    }

    // MARK: Notifying removed members

    /// Notifies a former member that is still sending messages that it has been removed.
    mutating func notifyIfRemoved(_ sender: MemberID) {
        guard !isStateDiverged, state.membership.wasMember(sender.rawValue) else { return }
        send(.removed(appliedIndex), to: sender)
    }

    /// Asks peers, while there is no leader, whether this member was removed. Otherwise a learner that missed the
    /// cancellation of its membership change would wait forever.
    mutating func askWhetherMember() {
        guard let raft, raftStatus.leader == nil, peers.takeMembershipRequest(now: now) else { return }
        // A voter's vote requests already trigger removal notices from other voters, so it skips them here.
        let mayCampaign = raft.configuration.isVoter(record.id)
        let members = peers.members.filter { !mayCampaign || !$0.role.votes }.map(\.id)
        for member in Set(members).union(peers.nonMemberIDs).sorted() where member != record.id {
            send(.membershipRequest, to: member)
        }
    }

    /// Handles a removal notice. Ids are never reused, so a removal is final. The notice is ignored if this member has
    /// already applied `index`, since it would have seen the removal itself.
    mutating func receive(removedAt index: LogIndex) {
        guard index > appliedIndex else { return }
        handleRemoval(at: index)
    }

    // MARK: Dial targets

    /// Dials a sender outside the local configuration so that replies can reach it. The sender may be a former member,
    /// or a member or leader from a configuration that has not arrived here yet.
    mutating func recordContact(from sender: MemberID) {
        guard !peers.isMember(sender), formation == nil else { return }
        recordNonMemberContact(of: sender)
    }

    mutating func recordNonMemberContact(of sender: MemberID) {
        if peers.recordNonMemberContact(of: sender, now: now) { effects.targets = targets }
    }

    /// Updates the dial targets after a configuration is appended or truncated. A removed member stays connected for a
    /// while so that it receives the entry that removes it.
    mutating func followConfiguration() {
        guard let raft, !peers.follows(configurationAt: raft.configurationIndex) else { return }
        let leaving = peers.members.filter { raft.configuration.member($0.id) == nil && $0.id != record.id }
        let addresses = leaving.map { (id: $0.id, address: address(of: $0)) }
        peers.follow(raft.configuration, at: raft.configurationIndex, leaving: addresses, now: now)
        effects.targets = targets
        proposals.reconsider()
    }

    /// The sorted addresses of all peers this member should be connected to.
    package var targets: [String] {
        let listed = formation == nil ? addressesOfMovedMembers : otherListedMembers.map(\.peerAddress)
        let members = peers.members.filter { $0.id != record.id }.map(address)
        return Set(listed + members + peers.nonMemberAddresses).sorted()
    }

    /// The other addresses to dial, in order to stop the members of older clusters. They change along with `targets`.
    package var ancestralTargets: [String] {
        Set(start.ancestors.all + state.members.ancestors.all).subtracting(targets).sorted()
    }

    @inline(never) mutating func learn(ancestors: [String]) {
        start.ancestors = AncestralAddresses(start.ancestors.all + ancestors)
        effects.targets = targets
        proposals.reconsider()
    }

    /// It changes only in a turn that reports `targets`.
    package var observers: Set<MemberID> { Set(peers.members.filter { $0.role == .observer }.map(\.id)) }
}
