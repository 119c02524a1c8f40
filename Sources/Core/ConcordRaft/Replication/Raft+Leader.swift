// Becoming leader, advancing the commit index and stepping down.

extension Raft {
    mutating func becomeLeader() {
        precondition(hardState.votedFor == id && leader == nil, "only the candidate of a term can win it")
        role = .leader
        setLeader(id)
        campaign = Campaign()
        contest.end()
        timer.won()
        // The first responses may take as long as the votes did.
        var margin = timer.margin
        margin.record(gap: 0, now: now, settings)
        margin.allow(forDelay: now - timer.voteStoredAt, since: timer.voteStoredAt, now: now, settings)
        leaderState = LeaderState(
            firstIndex: log.lastIndex.next, clusterClock: clock.start(after: log), uncommittedBytes: uncommittedBytes,
            firstMargin: margin, now: now)
        trackUncommittedConfigurations()
        _ = appendAsLeader([], kind: .noop)
    }

    private var uncommittedBytes: Int {
        guard commitIndex < log.lastIndex else { return 0 }
        return log.entries(in: commitIndex.next...log.lastIndex).reduce(0) { $0 + $1.bytes }
    }

    mutating func appendAsLeader(_ payload: [UInt8], kind: EntryKind) -> LogIndex {
        let clock = leaderState.clusterClock(now: now)
        let entry = Entry(index: log.lastIndex.next, term: term, clock: clock, kind: kind, payload: payload)
        appendToLog(entry)
        leaderState.accepted(bytes: payload.count + Entry.overheadBytes)
        if kind == .configuration {
            leaderState.updatePeers(
                log.configuration, leader: id, at: log.lastIndex, now: now,
                timeout: settings.electionTimeoutMilliseconds)
        }
        return entry.index
    }

    /// Runs at the end of a turn. Starts a heartbeat round if one is due, and replicates to each follower.
    mutating func actAsLeader() {
        if leaderState.isQuorumOverdue, !recheckQuorum() { return giveUpLeadership(.quorumSilent) }
        let barriersMayBegin = !leaderState.barriers.waiting.isEmpty && commitIndex >= leaderState.firstIndex
        let roundBegins = barriersMayBegin || now >= leaderState.heartbeatDueAt
        if roundBegins { leaderState.beginRound(now: now, settings) }
        if barriersMayBegin { leaderState.barriers.begin(round: leaderState.round, index: commitIndex) }
        replicate(roundBegan: roundBegins)
        continueTransfer(roundBegan: roundBegins)
        leaderState.dropRemovedPeers(now: now)
        answerConfirmedBarriers()
        if leadsAsNonVoter { giveUpLeadership(.removed) }
    }

    /// When this leader must step down unless more responses arrive: one election timeout and the follower's margin after
    /// the *start* of the latest round that a quorum answered (CheckQuorum, dissertation §6.2), or after its own stall.
    var quorumContactEnd: UInt64 {
        let end = log.configuration.quorumValue { member in
            if member == id { return now + settings.timeouts.silenceMax }
            return leaderState.position(of: member).map { position in
                let peer = leaderState.peers[position].contact
                return max(peer.confirmedAt, leaderState.resumedAt) + peer.timeout(settings)
            }
        }
        return end ?? settings.electionTimeoutMilliseconds
    }

    /// A bound that `quorumContactEnd` is not below, and that is quick to compute: the same for all peers, not a quorum.
    @inline(__always) var earliestContactEnd: UInt64 {
        var contact = now
        for position in leaderState.peers.indices {
            contact = min(contact, leaderState.peers[position].contact.confirmedAt)
        }
        return contact + settings.electionTimeoutMilliseconds
    }

    /// The start of the latest round that a quorum answered.
    var quorumContact: UInt64? {
        log.configuration.quorumValue { member in
            if member == id { return now }
            return leaderState.position(of: member).map { leaderState.peers[$0].contact.confirmedAt }
        }
    }

    /// Steps down without changing the term, and notifies the peers so that they can skip their election timeout.
    mutating func giveUpLeadership(_ reason: LeaderLoss) {
        noteLeaderLoss(reason)
        rememberFollowers()
        for peer in leaderState.peers { send(.leaderResigned, to: peer.id) }
        becomeFollower(of: nil)
    }

    /// Fails all pending read barriers. Uncommitted entries stay in the log for later leaders to commit or overwrite.
    mutating func endLeadership() {
        timer.restart(now: now)
        for barrier in leaderState.barriers.takeAll() {
            if barrier.requester == id {
                output.lostBarriers.append(barrier.id)
            } else {
                send(.barrierResponse(.init(id: barrier.id, index: nil)), to: barrier.requester)
            }
        }
        leaderState = LeaderState()
    }

    /// Commits up to the last entry that is durable on a quorum, provided that it is from the current term. An entry
    /// from an earlier term never commits by counting replicas, because it could still be overwritten (dissertation
    /// §3.6.2, figure 3.7).
    mutating func advanceCommitAsLeader() {
        guard commitIndex < log.lastIndex else { return }
        let reached = log.configuration.quorumValue { member in
            if member == id { return persistence.durableIndex }
            return leaderState.position(of: member).map { leaderState.peers[$0].match }
        }
        guard let reached, reached > commitIndex, log.term(at: reached) == term else { return }
        let bytes = log.entries(in: commitIndex.next...reached).reduce(0) { $0 + $1.bytes }
        commitIndex = reached
        leaderState.committed(bytes: bytes)
    }
}
