// Makes a leader step down when a hung disk keeps it from committing (hashicorp/raft#503).
//
// Heartbeats do not wait for the disk, so the followers never notice. Entries still commit while the reachable
// followers form a quorum on their own (dissertation §10.2.1). Otherwise commits stall, even if another leader could
// make progress.

extension RaftSettings {
    /// How long a leader's disk write may take: 2 s or four election timeouts, whichever is longer. This far exceeds a
    /// healthy fsync, so a latency spike on a shared disk does not cause an election.
    package var diskHangTimeoutMilliseconds: UInt64 { max(2000, 4 * electionTimeoutMilliseconds) }
}

extension Raft {
    /// Whether this leader's oldest write has timed out while another voter has persisted newer entries. If all disks
    /// hang, changing the leader would not help.
    ///
    /// One other voter is enough, because a quorum may never get ahead. A leader that reaches only one of its two
    /// followers keeps that follower from voting for the other, yet cannot commit without its own disk
    /// (docs/decisions/0021).
    private var isHeldUpByItsDisk: Bool {
        guard let oldest = persistence.pending.first, now >= oldest.issuedAt + settings.diskHangTimeoutMilliseconds
        else {
            return false
        }
        return log.configuration.members.contains { member in
            guard member.role != .learner, let position = leaderState.position(of: member.id) else { return false }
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
        giveUpLeadership()
    }

    /// Steps down if a voter waits for entries that the disk does not deliver. Such a voter cannot get ahead.
    mutating func giveUpIfReadHangs() {
        guard role == .leader, let age = hungReadMilliseconds, !awaitsQuorumAfterStall,
            leaderState.peers.contains(where: { log.isEvicted($0.next) && log.configuration.isVoter($0.id) })
        else { return }
        output.hungWriteMilliseconds = age
        giveUpLeadership()
    }

    private var hungReadMilliseconds: UInt64? {
        guard let oldest = pendingReads.first, now >= oldest.issuedAt + settings.diskHangTimeoutMilliseconds else {
            return nil
        }
        return now - oldest.issuedAt
    }

    /// Steps down if this leader has a quorum only with followers that cannot write, while the others might elect a
    /// leader that can commit. They would need the votes of the followers that this leader holds (docs/decisions/0021).
    mutating func giveUpIfQuorumHangs() {
        let timeout = settings.diskHangTimeoutMilliseconds
        guard role == .leader, leaderState.peers.contains(where: { $0.isDiskHung(timeout: timeout) }) else { return }
        let inContact = leaderState.peers.filter {
            log.configuration.isVoter($0.id) && now < $0.lastContactAt + settings.electionTimeoutMilliseconds
        }
        let hung = inContact.filter { $0.isDiskHung(timeout: timeout) }.map(\.id)
        let working = inContact.map(\.id).filter { !hung.contains($0) }
        guard !hung.isEmpty, !working.isEmpty, !awaitsQuorumAfterStall,
            !log.configuration.hasQuorum(where: { $0 == id || working.contains($0) }),
            log.configuration.hasQuorum(where: { !hung.contains($0) })
        else { return }
        output.hungFollowers = hung
        giveUpLeadership()
    }

    /// Whether the write that made this member step down is still pending, or a read hangs. If so, the member does not
    /// campaign: its vote for itself would queue behind them, and its pre-votes would delay other candidates.
    var isDiskHung: Bool {
        if hungReadMilliseconds != nil { return true }
        guard let hungWrite else { return false }
        return persistence.finished < hungWrite
    }
}
