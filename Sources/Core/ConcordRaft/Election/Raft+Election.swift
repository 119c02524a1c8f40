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
    var canCampaign: Bool {
        guard !isDiskHung, let least = minimumLogForVote, lastEntry >= least else { return false }
        let current = log.configurationHistory.lastIndex { $0.index <= commitIndex } ?? 0
        return log.configurationHistory[current...].contains { $0.configuration.isVoter(id) }
    }

    /// Starts a fast election if `member`, which is known to have stopped leading, was this member's leader.
    mutating func leaderIsGone(_ member: MemberID) {
        guard role == .follower, leader == member else { return }
        setLeader(nil)
        timer.leaderIsGone(now: now)
    }

    /// Asks the voters whether this member could win an election, without raising any term (dissertation §9.6).
    mutating func beginPreVote() {
        guard canCampaign else {
            becomeFollower(of: nil)
            timer.restart(now: now)
            return
        }
        role = .preCandidate
        setLeader(nil)
        votes = [id]
        timer.preVoteBegan(now: now)
        guard !hasWon else {
            startElection()
            return
        }
        askVoters(in: term.next) { .preVoteRequest($0) }
    }

    /// - Parameter byTransfer: whether the leader requested this election as part of a leadership transfer.
    mutating func startElection(byTransfer: Bool = false) {
        role = .candidate
        votes = []
        vote(for: id, in: term.next)
        timer.electionStarted(now: now)
        askVoters(in: term) { request in
            var request = request
            request.isByTransfer = byTransfer
            return .voteRequest(request)
        }
    }

    private mutating func askVoters(in requested: Term, _ body: (Message.VoteRequest) -> Message.Body) {
        let request = Message.VoteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm)
        for member in log.configuration.members where member.id != id && member.role != .learner {
            post(Message(from: id, to: member.id, term: requested, body: body(request)), after: .zero)
        }
    }

    private var hasWon: Bool {
        log.configuration.hasQuorum { votes.contains($0) }
    }

    /// A candidate's own vote, like any other, counts only once it is durable.
    mutating func countOwnVote() {
        guard persistence.finished >= persistence.hardStateSequence, !votes.contains(id) else { return }
        votes.append(id)
        if hasWon { becomeLeader() }
    }

    mutating func countPreVote(from member: MemberID, _ response: Message.VoteResponse) {
        guard role == .preCandidate, response.granted, response.requestedTerm == term.next else { return }
        guard !votes.contains(member) else { return }
        votes.append(member)
        if hasWon { startElection() }
    }

    mutating func countVote(from member: MemberID, _ response: Message.VoteResponse) {
        guard role == .candidate, response.granted, response.requestedTerm == term else { return }
        guard !votes.contains(member) else { return }
        votes.append(member)
        if hasWon { becomeLeader() }
    }

    /// Answers a pre-vote request. Apart from `yieldPreVote`, this changes no state and resets no timer. Otherwise a
    /// member that can never win could keep the others from campaigning.
    mutating func handlePreVoteRequest(_ message: Message, _ request: Message.VoteRequest) {
        let granted = message.term > term && !hasActiveLeader && isUpToDate(request)
        if granted { yieldPreVote(to: message.from, request) }
        send(.preVoteResponse(.init(requestedTerm: message.term, granted: granted)), to: message.from)
        if role == .leader { leaderState.lastCampaignAt = now }
        reportCampaign(of: message.from)
    }

    /// Avoids split votes in a fast election, where all members start within milliseconds. A follower lets the
    /// requester go first. Of two pre-candidates, the one with the older log (then the lower id) yields. A member
    /// yields only once, for 10 ms.
    private mutating func yieldPreVote(to other: MemberID, _ request: Message.VoteRequest) {
        switch role {
        case .follower: break
        case .preCandidate:
            let theirs = (request.lastTerm, request.lastIndex, other)
            guard theirs > (log.lastTerm, log.lastIndex, id) else { return }
        case .candidate, .leader: return
        }
        if timer.yieldsOnce(now: now) { becomeFollower(of: nil) }
    }

    mutating func handleVoteRequest(_ candidate: MemberID, _ request: Message.VoteRequest) {
        if hardState.votedFor == nil, isUpToDate(request) {
            vote(for: candidate, in: term)
            becomeFollower(of: leader)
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
