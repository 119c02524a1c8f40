// Requesting and granting votes (dissertation §3.4, §4.2.3, §9.6).

extension Raft {
    /// Whether this member is the leader or has recently heard from it. If so, it rejects votes and pre-votes.
    package var hasActiveLeader: Bool {
        switch role {
        case .leader: true
        case .follower: leader != nil && now < timer.leaderActiveUntil
        case .preCandidate, .candidate: false
        }
    }

    /// Whether a vote response with a higher term arrived after this member found a leader again. The response is
    /// ignored so that it cannot disrupt that leader (dissertation §4.2.3). A leader with an outdated term learns the
    /// newer term from responses to its own messages.
    func isStaleVoteResponse(_ answer: Message) -> Bool {
        answer.term > term && role == .follower && hasActiveLeader
    }

    /// Whether this member may campaign. A voter in the committed configuration or any later one qualifies, because a
    /// member whose removal is uncommitted may be the only one able to win (dissertation §4.2.2).
    package var canCampaign: Bool {
        guard !isRetired, !isDiskHung, let least = minimumLogForVote, lastEntry >= least else { return false }
        let current = log.configurationHistory.lastIndex { $0.index <= commitIndex } ?? 0
        return log.configurationHistory[current...].contains { $0.configuration.isVoter(id) }
    }

    /// Whether an election waits for this member's disk, or for those of the members that have encouraged it to
    /// campaign. That election has not had its chance yet, so this member neither starts nor supports another one.
    private var awaitsDisks: Bool {
        guard !isStoringVote, !campaign.awaited.isEmpty else { return isStoringVote }
        return now < timer.voteStoredAt + settings.timeouts.votes(persistence, isSplit: isVoteSplit)
    }

    /// Whether a quorum has answered this candidate without electing it. A member that is still awaited may be gone.
    private var isVoteSplit: Bool { isQuorum(campaign.answered + [id]) }

    /// Whether a candidate stops waiting for a vote, whose disk may hang. Another member has done its own waiting, and
    /// can win without that disk.
    private func givesWay(to other: MemberID) -> Bool {
        !isStoringVote && campaign.answered.contains(other) && isVoteSplit
    }

    /// Whether the candidate that has just got this member's vote may have won, and is about to say so.
    private func awaitsWinner(otherThan requester: MemberID) -> Bool {
        guard termLeader == nil, let chosen = hardState.votedFor, chosen != id, chosen != requester else {
            return false
        }
        return now < timer.voteStoredAt + settings.timeouts.announcement(write: persistence.usualWriteMilliseconds)
    }

    private var defersToRival: Bool {
        guard let since = contest.deferringSince(id, in: term) else { return false }
        let wait = settings.timeouts.rival(persistence, isTrying: contest.isBestTryingAgain)
        return now < max(since, timer.voteStoredAt) + wait
    }

    @inline(__always) var isStoringVote: Bool {
        persistence.finished < persistence.hardStateSequence && hardState.votedFor != nil
    }

    /// Starts a fast election if `member`, which is known to have stopped leading, was this member's leader.
    mutating func leaderIsGone(_ member: MemberID, _ reason: LeaderLoss) {
        if termLeader == member { termLeader = nil }
        guard role == .follower, leader == member else { return }
        noteLeaderLoss(reason)
        setLeader(nil)
        timer.leaderIsGone(now: now)
    }

    /// Asks the voters whether this member could win an election, without raising any term (dissertation §9.6).
    mutating func beginPreVote() {
        noteLeaderLoss(.leaderSilent)
        setLeader(nil)
        guard !awaitsDisks, !defersToRival else {
            if !isStoringVote { repeatVoteRequests() }
            return timer.preVoteBegan(now: now)
        }
        guard canCampaign, !isLeaving else {
            becomeFollower(of: nil)
            timer.restart(now: now)
            return
        }
        role = .preCandidate
        campaign.preVotes = [id]
        timer.preVoteBegan(now: now)
        guard !isQuorum(campaign.preVotes) else {
            startElection()
            return
        }
        askVoters(in: term.next) { .preVoteRequest($0) }
    }

    /// - Parameter requester: the leader, if it has asked for this election as part of a leadership transfer.
    mutating func startElection(for requester: MemberID? = nil) {
        role = .candidate
        campaign = Campaign(votes: [], awaited: requester.map { [$0] } ?? campaign.preVotes.filter { $0 != id })
        termLeader = nil
        vote(for: id, in: term.next)
        contest.add(id, last: lastEntry, in: term, now: now)
        timer.restart(now: now)
        askVoters(in: term) { request in
            var request = request
            request.isByTransfer = requester != nil
            return .voteRequest(request)
        }
    }

    /// A request or its answer may have been lost, and a member that has just started ignores it. Those that have voted
    /// for this member learn that the election goes on, and so start no other.
    private mutating func repeatVoteRequests() {
        guard let votes = campaign.votes else { return }
        let holdsVoters = awaitsDisks && !isVoteSplit
        let request = Message.VoteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm)
        for seat in log.configuration.seats where seat.id != id && seat.role.votes {
            if !campaign.answered.contains(seat.id) || holdsVoters && votes.contains(seat.id) {
                send(.voteRequest(request), to: seat.id)
            }
        }
    }

    private mutating func askVoters(in requested: Term, _ body: (Message.VoteRequest) -> Message.Body) {
        let request = Message.VoteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm)
        for member in log.configuration.members where member.id != id && member.role.votes {
            post(Message(from: id, to: member.id, term: requested, body: body(request)), after: .zero)
        }
    }

    private func isQuorum(_ members: [MemberID]) -> Bool {
        log.configuration.hasQuorum { members.contains($0) }
    }

    /// Starts the wait for the election's result. A candidate's own vote, like any other, counts only from now on.
    mutating func voteStored() {
        timer.voteStored(now: now)
        if role == .candidate {
            timer.awaitVotes(now: now)
            addVote(of: id)
        } else if leader == nil {
            timer.votedForOther(now: now)
        }
    }

    mutating func countPreVote(from member: MemberID, _ response: Message.VoteResponse) {
        if response.granted, response.requestedTerm == term, campaign.votes?.contains(member) == false,
            !campaign.awaited.contains(member)
        {
            campaign.awaited.append(member)
        }
        guard role == .preCandidate, response.requestedTerm == term.next else { return }
        guard response.granted else { return timer.preVoteRefused(now: now) }
        guard !campaign.preVotes.contains(member) else { return }
        campaign.preVotes.append(member)
        if isQuorum(campaign.preVotes) { startElection() }
    }

    mutating func countVote(from member: MemberID, _ response: Message.VoteResponse) {
        rememberPromise(of: member)
        guard response.requestedTerm == term else { return }
        campaign.awaited.removeAll { $0 == member }
        if !campaign.answered.contains(member) { campaign.answered.append(member) }
        if response.granted { addVote(of: member) }
    }

    private mutating func addVote(of member: MemberID) {
        guard let votes = campaign.votes, !votes.contains(member) else { return }
        campaign.votes = votes + [member]
        if isQuorum(votes + [member]) { becomeLeader() }
    }

    /// Answers a pre-vote request. Apart from `yieldPreVote`, this postpones no timer. Otherwise a
    /// member that can never win could keep the others from campaigning.
    mutating func handlePreVoteRequest(_ message: Message, _ request: Message.VoteRequest) {
        // A leader that campaigns with an entry of its own term has stepped down, though its notice may be lost.
        if request.lastTerm == term { leaderIsGone(message.from, .leaderResigned) }
        let isFree = (!awaitsDisks || givesWay(to: message.from)) && !awaitsWinner(otherThan: message.from)
        let granted = message.term > term && !hasActiveLeader && isFree && isUpToDate(request)
        // A candidate that gives way withdraws. If late votes still elected it, the requester would depose it at once.
        if granted, awaitsDisks { becomeFollower(of: nil) }
        // A requester with an older log cannot win, but can elect this member without the awaited disk.
        if !granted, message.term > term, awaitsDisks, isFree { campaign.awaited = [] }
        if granted { contest.grantedPreVote(to: message.from, for: message.term) }
        if granted { yieldPreVote(to: message.from, request) }
        send(.preVoteResponse(.init(requestedTerm: message.term, granted: granted)), to: message.from)
        if role == .leader { leaderState.lastCampaignAt = now }
        reportCampaign(of: message.from)
    }

    /// Avoids split votes in a fast election, where all members start within milliseconds. A follower lets the
    /// requester go first. Of two pre-candidates, the one with the older log (then the lower id) yields. A member
    /// yields only once.
    private mutating func yieldPreVote(to other: MemberID, _ request: Message.VoteRequest) {
        switch role {
        case .follower: break
        case .preCandidate:
            let theirs = (request.lastTerm, request.lastIndex, other)
            guard theirs > (log.lastTerm, log.lastIndex, id) else { return }
        case .candidate, .leader: return
        }
        let headStart = settings.timeouts.headStart(write: persistence.usualWriteMilliseconds)
        if timer.yieldsOnce(for: headStart, now: now) { becomeFollower(of: nil) }
    }

    mutating func handleVoteRequest(_ candidate: MemberID, _ request: Message.VoteRequest) {
        rememberPromise(of: candidate)
        if termLeader == nil, role != .leader {
            contest.add(
                candidate, last: LastEntry(term: request.lastTerm, index: request.lastIndex), in: term, now: now)
        }
        if hardState.votedFor == nil, isUpToDate(request) {
            vote(for: candidate, in: term)
            becomeFollower(of: leader)
            timer.votedForOther(now: now)
        } else if hardState.votedFor == candidate, termLeader == nil {
            becomeFollower(of: nil)
            timer.votedForOther(now: now)
        }
        let granted = hardState.votedFor == candidate
        send(.voteResponse(.init(requestedTerm: term, granted: granted)), to: candidate)
    }

    /// Whether the candidate's log is at least as up to date as this member's, including any entries lost to disk
    /// damage. This ensures that a leader has every committed entry (dissertation §3.6.1).
    private func isUpToDate(_ request: Message.VoteRequest) -> Bool {
        minimumLogForVote.map { LastEntry(term: request.lastTerm, index: request.lastIndex) >= $0 } ?? false
    }

    /// Answers a request from a lower term with the current term. Dropping the request could leave a deposed leader
    /// unaware, or keep a restarted member out of the cluster forever.
    mutating func handleLowerTerm(_ message: Message) {
        switch message.body {
        case .voteRequest:
            send(.voteResponse(.init(requestedTerm: message.term, granted: false)), to: message.from)
        case .append, .heartbeat, .leaderResigned, .lastEntryRequest, .timeoutNow:
            send(.newerTerm, to: message.from)
        case .barrierRequest(let request):
            send(.barrierResponse(.init(id: request.id, index: nil)), to: message.from)
        case .preVoteRequest, .preVoteResponse, .voteResponse, .appendResponse, .heartbeatResponse,
            .barrierResponse, .lastEntryResponse, .newerTerm:
            break
        }
    }
}
