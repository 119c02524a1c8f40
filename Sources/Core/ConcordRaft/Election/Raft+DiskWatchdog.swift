// Makes a leader step down when a hung disk keeps it from committing (hashicorp/raft#503).
//
// Heartbeats do not wait for the disk, so the followers never notice. Entries still commit while the reachable
// followers form a quorum on their own (dissertation §10.2.1). Otherwise commits stall, even if another leader could
// make progress.

extension Raft {
    @inline(__always) private var diskHangTimeout: UInt64 {
        settings.timeouts.hang(write: persistence.writeMilliseconds)
    }

    /// Whether this leader's oldest write has timed out while another voter has persisted newer entries. If all disks
    /// hang, changing the leader would not help.
    ///
    /// One other voter is enough, because a quorum may never get ahead. A leader that reaches only one of its two
    /// followers keeps that follower from voting for the other, yet cannot commit without its own disk
    /// (docs/internals/decisions/0021).
    @inline(__always) private var isHeldUpByItsDisk: Bool {
        guard let oldest = persistence.pending.first, now >= oldest.issuedAt + diskHangTimeout else { return false }
        return log.configuration.members.contains { member in
            guard member.role.votes, let position = leaderState.position(of: member.id) else { return false }
            return leaderState.peers[position].match > persistence.durableIndex
        }
    }

    /// Steps down if the disk hangs. As usual, later leaders commit or overwrite the uncommitted entries.
    mutating func giveUpIfDiskHangs() {
        guard isHeldUpByItsDisk, let oldest = persistence.pending.first else { return }
        // After a stall, the write's completion may be waiting to be read.
        guard !awaitsQuorumAfterStall else { return }
        output.hungWriteMilliseconds = now - oldest.issuedAt
        hungWrite = oldest.sequence
        giveUpLeadership(.diskHangs)
    }

    /// Steps down if a live voter waits for entries that the disk does not deliver. Such a voter cannot get ahead.
    mutating func giveUpIfReadHangs() {
        guard role == .leader, !pendingReads.isEmpty, !awaitsQuorumAfterStall,
            let read = pendingReads.first(where: { read in
                isHung(read) && votersInContact.contains { $0.next == read.first }
            })
        else { return }
        output.hungWriteMilliseconds = now - read.issuedAt
        giveUpLeadership(.diskHangs)
    }

    private func isHung(_ read: PendingLogRead) -> Bool {
        !read.hasFailed && now >= read.issuedAt + diskHangTimeout
    }

    private var votersInContact: [Progress] {
        leaderState.peers.filter {
            log.configuration.isVoter($0.id) && now < $0.contact.heardAt + settings.electionTimeoutMilliseconds
        }
    }

    /// Tells the leader that another voter is campaigning, if the leader has committed nothing for an election timeout.
    /// The message is a pre-vote request of this member's own, which every build refuses without further effect.
    mutating func reportCampaign(of candidate: MemberID) {
        guard role == .follower, hasActiveLeader, let leader, leader != candidate, commitIndex < durableIndex,
            log.configuration.isVoter(candidate), let oldest = log.position(at: commitIndex.next),
            clusterClock >= oldest.clock + settings.electionTimeoutMilliseconds
        else { return }
        let request = Message.VoteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm)
        post(Message(from: id, to: leader, term: term.next, body: .preVoteRequest(request)), after: .zero)
    }

    /// Steps down if this leader has a quorum only with followers that cannot write, while voters that it cannot reach
    /// are campaigning. They need the votes of the followers that this leader holds (docs/internals/decisions/0021).
    mutating func giveUpIfQuorumHangs() {
        guard role == .leader, let campaignAt = leaderState.lastCampaignAt,
            now < campaignAt + settings.diskHangTimeoutMilliseconds
        else { return }
        let hung = followersThatHoldUpCommits
        guard !hung.isEmpty else { return }
        output.hungFollowers = hung
        giveUpLeadership(.diskHangs)
    }

    /// Whether a round leaves out this peer, so that it campaigns if it is alive. While it hears a leader that cannot
    /// hear it, it never would. Every tenth election timeout has all rounds, for a voter that cannot campaign.
    func withholdsRound(from position: Int) -> Bool {
        let peer = leaderState.peers[position]
        return peer.contact.isSilent(now: now, settings) && log.configuration.isVoter(peer.id)
            && !(now / settings.electionTimeoutMilliseconds).isMultiple(of: 10) && !followersThatHoldUpCommits.isEmpty
    }

    /// The followers with hung disks without which this leader has no quorum, if another leader could have one.
    private var followersThatHoldUpCommits: [MemberID] {
        let inContact = votersInContact
        let hung = inContact.filter { $0.contact.isDiskHung(timeout: diskHangTimeout) }.map(\.id)
        let working = inContact.map(\.id).filter { !hung.contains($0) }
        guard !hung.isEmpty, !working.isEmpty, !awaitsQuorumAfterStall,
            !log.configuration.hasQuorum(where: { $0 == id || working.contains($0) }),
            log.configuration.hasQuorum(where: { !hung.contains($0) })
        else { return [] }
        return hung
    }

    /// Whether the write that made this member step down is still pending, or a read hangs. If so, the member does not
    /// campaign: its vote for itself would queue behind them, and its pre-votes would delay other candidates.
    var isDiskHung: Bool {
        if pendingReads.contains(where: isHung) { return true }
        guard let hungWrite else { return false }
        return persistence.finished < hungWrite
    }
}
