import ConcordBytes

/// The Raft protocol for one member (Ongaro, *Consensus: Bridging Theory and Practice*, 2014, cited throughout as "the
/// dissertation").
///
/// This is a pure value with no clock, disk or network. The caller drives it in *turns*: `tick` with the current time,
/// then any inputs, then one `takeOutput`, which returns all effects of the turn.
package struct Raft: Sendable {
    package let id: MemberID
    let settings: RaftSettings
    private(set) var now: UInt64
    var role = Role.follower
    private(set) var hardState: HardState
    private(set) var leader: MemberID?
    var log: RaftLog
    var persistence: PersistenceTracker
    package internal(set) var commitIndex: LogIndex
    var deliveredIndex: LogIndex
    var clock: ClusterClock
    var timer: ElectionTimer
    var stalls = StallRecord()
    /// It is valid while `termLeader` is set.
    var leaderPace = LeaderPace()
    /// What this follower's latest acknowledgement told its leader.
    var acknowledged: (term: Term, index: LogIndex, round: UInt64) = (.zero, .zero, 0)
    var campaign = Campaign()
    var contest = ContestedElection()
    /// The leader of this term, even if its silence has set `leader` to `nil`, unless it is known to be gone.
    var termLeader: MemberID?
    /// Why this member last lost its leader, or its leadership.
    package internal(set) var leaderLoss: LeaderLoss?
    /// Whether this member has left the protocol, because nothing that it writes is durable any more.
    private(set) var isRetired = false
    /// Whether this member has given up its office in order to exit. To win it back would cost a second election.
    package var isLeaving = false
    /// What the peers have shown to be on their disks, except to this member's current leadership.
    var promises: [MemberID: DiskPromise] = [:]
    var leaderState = LeaderState()
    var pendingBarriers = FollowerBarriers()
    var logLossInquiry = LogLossInquiry()
    /// The hung disk write that made this member step down, if any.
    var hungWrite: WriteSequence?
    /// The reads of evicted entries that the disk has not answered, oldest first.
    var pendingReads: [PendingLogRead] = []
    var output = Output()
    var reportedStatus: RaftStatus

    /// The number of messages ignored because they contradict committed entries or come from a second leader in one
    /// term. Any such message means that some member has lost durable data.
    package internal(set) var contradictionsCount: UInt64 = 0

    /// - Parameter now: the monotonic time in milliseconds. All later times must come from the same clock.
    /// - Parameter seed: seeds the random election timeouts.
    package init(id: MemberID, settings: RaftSettings, restored: RestoredLog, seed: UInt64, now: UInt64) {
        self.id = id
        self.settings = settings
        self.now = now
        hardState = restored.hardState
        log = RaftLog(restored: restored)
        precondition(
            log.lastTerm <= restored.hardState.term,
            "the log has a higher term than the hard state, so a vote may have been lost")
        persistence = PersistenceTracker(
            durableIndex: log.lastIndex, startupWriteMilliseconds: restored.startupWriteMilliseconds)
        commitIndex = restored.base.position.index
        deliveredIndex = restored.base.position.index
        clock = ClusterClock(log)
        // Mix in the id, so that members with the same seed get different timeouts.
        var ownRandom = SeededRandom(seed: UInt64(truncatingIfNeeded: id.rawValue ^ id.rawValue >> 64))
        let ownSeed = seed ^ ownRandom.next()
        timer = ElectionTimer(settings, seed: ownSeed)
        reportedStatus = RaftStatus(role: .follower, term: restored.hardState.term, leader: nil)
        if log.configuration.isQuorum(id) {
            timer.startAtOnce(now: now)
        } else {
            timer.restart(now: now)
        }
    }

    /// The cluster clock of the latest leader, in milliseconds. A change of leader can set it back.
    @inline(__always) package var clusterClock: UInt64 { clock.value }

    /// Calls `allowForStall` and `tick`.
    /// - Returns: the cluster clock.
    package mutating func beginTurn(now time: UInt64) -> UInt64 {
        allowForStall(now: time)
        tick(now: time)
        return clusterClock
    }

    /// Advances a leader's time within a turn. Its timers wait for the next turn, which reads what has arrived since.
    /// - Returns: false if this member does not lead, and has kept its time.
    package mutating func catchUp(to time: UInt64) -> Bool {
        guard role == .leader else { return false }
        allowForStall(now: time)
        now = max(now, time)
        clock.advance(to: leaderState.clusterClock(now: now), in: term, log)
        return true
    }

    /// Advances the clock and fires due timers, but leaves CheckQuorum to `takeOutput`. Call it first in every turn.
    package mutating func tick(now time: UInt64) {
        now = max(now, time)
        requestLastEntries()
        switch role {
        case .leader:
            clock.advance(to: leaderState.clusterClock(now: now), in: term, log)
            leaderState.isQuorumOverdue = now >= earliestContactEnd && now >= quorumContactEnd
            giveUpIfDiskHangs()
            giveUpIfReadHangs()
            giveUpIfQuorumHangs()
        case .follower, .preCandidate, .candidate:
            if now >= timer.deadline { beginPreVote() }
            if !pendingBarriers.requests.isEmpty { repeatPendingBarriers() }
        }
    }

    package mutating func receive(_ message: Message) {
        guard message.to == id, message.from != id, !isRetired, message.isWellFormed else { return }
        switch message.body {
        case .preVoteRequest(let request):
            handlePreVoteRequest(message, request)
            return
        case .voteRequest(let request) where message.term >= term && !request.isByTransfer && hasActiveLeader:
            send(.voteResponse(.init(requestedTerm: message.term, granted: false)), to: message.from)
            return
        case .preVoteResponse where isStaleVoteResponse(message), .voteResponse where isStaleVoteResponse(message):
            return
        case .preVoteResponse(let response) where message.term < term:
            // A pre-vote is not binding, so a grant from a voter with a lower term counts too.
            countPreVote(from: message.from, response)
            return
        default:
            break
        }
        if message.term > term { adoptTerm(message.term) }
        guard message.term == term else {
            handleLowerTerm(message)
            return
        }
        handleCurrentTerm(message)
    }

    private mutating func handleCurrentTerm(_ message: Message) {
        switch message.body {
        case .preVoteRequest:
            break
        case .preVoteResponse(let response):
            countPreVote(from: message.from, response)
        case .voteRequest(let request):
            handleVoteRequest(message.from, request)
        case .voteResponse(let response):
            countVote(from: message.from, response)
        case .append(let request):
            handleAppend(message.from, request)
        case .appendResponse(let response):
            handleAppendResponse(from: message.from, response)
        case .heartbeat(let heartbeat):
            handleHeartbeat(message.from, heartbeat)
        case .heartbeatResponse(let response):
            handleHeartbeatResponse(from: message.from, response)
        case .barrierRequest(let request):
            handleBarrierRequest(from: message.from, id: request.id)
        case .barrierResponse(let response):
            handleBarrierResponse(from: message.from, response)
        case .leaderResigned:
            leaderIsGone(message.from, .leaderResigned)
        case .lastEntryRequest:
            handleLastEntryRequest(of: message.from)
        case .lastEntryResponse(let answer):
            handleLastEntryResponse(from: message.from, answer)
        case .timeoutNow(let order):
            handleTimeoutNow(from: message.from, order)
        case .newerTerm:
            break
        }
    }

    /// Appends `payload` to the log if this member leads.
    package mutating func propose(
        _ payload: [UInt8], kind: EntryKind = .commands, uncommittedBytesMax: Int = RaftLimits.uncommittedBytesMax
    ) -> ProposeResult {
        guard role == .leader else { return .notLeader }
        guard leaderState.transfer == nil else { return .transferring }
        precondition(payload.count <= RaftLimits.payloadBytesMax, "a proposal exceeds the maximum entry size")
        let bytes = payload.count + Entry.overheadBytes
        let waiting = leaderState.uncommittedBytes
        guard waiting == 0 || waiting + bytes <= uncommittedBytesMax else { return .overloaded }
        return .accepted(index: appendAsLeader(payload, kind: kind), term: term)
    }

    /// Requests a read index (ReadIndex) for all reads that have already begun. The result appears in
    /// `Output.readyBarriers` or `Output.lostBarriers`.
    /// - Parameter barrier: an id that has not been used since this member started.
    package mutating func readBarrier(id barrier: UInt64) {
        switch role {
        case .leader: addBarrier(barrier, requester: id)
        case .follower: askLeader(barrier)
        case .preCandidate, .candidate: output.lostBarriers.append(barrier)
        }
    }

    /// Records that every write up to and including `sequence` is durable.
    package mutating func persisted(_ sequence: WriteSequence) {
        let wasStoringVote = isStoringVote
        persistence.finish(sequence, now: now)
        if role == .leader { advanceCommitAsLeader() } else if wasStoringVote, !isStoringVote { voteStored() }
    }

    /// Reports that the leader's process is gone: its connection closed, and reconnects were turned away or reached
    /// a restarted process.
    package mutating func leaderConnectionLost(_ member: MemberID) {
        leaderIsGone(member, .leaderStopped)
    }

    /// Reports that a part of a message has arrived. On a narrow link, the whole may take many election timeouts, and
    /// heartbeats or their responses wait behind it.
    package mutating func receivingMessage(from member: MemberID) {
        if role == .leader { followerCarriesData(member) } else if !isRetired { leaderMaySendData(member) }
    }

    /// Steps down for a planned shutdown and notifies the followers, so that they elect a new leader quickly.
    package mutating func resign() {
        guard role == .leader else { return }
        replicate(roundBegan: false)
        giveUpLeadership(.shutdown)
        timer.resigned(now: now)
    }

    /// Takes no further part in elections or replication. The log stays readable.
    package mutating func retire() {
        if role == .leader { giveUpLeadership(.directoryLost) }
        noteLeaderLoss(.directoryLost)
        becomeFollower(of: nil)
        isRetired = true
    }

    /// Ends the turn and returns all output produced since the last call.
    package mutating func takeOutput() -> Output {
        var taken = Output()
        _ = takeOutput(replacing: &taken)
        return taken
    }

    /// Like `takeOutput()`, but exchanges the output for an empty one, whose storage is then reused.
    package mutating func takeOutput(replacing taken: inout Output) -> (hasOutput: Bool, position: RaftPosition) {
        if role == .leader { actAsLeader() }
        if persistence.hasUnwritten(lastIndex: log.lastIndex) {
            output.write = persistence.issue(hardState: hardState, log: log, now: now)
        }
        if deliveredIndex < commitIndex {
            for entry in log.cachedEntries(in: deliveredIndex.next...commitIndex) { output.committed.append(entry) }
            deliveredIndex = output.committed.last?.index ?? deliveredIndex
        }
        if raftStatus != reportedStatus {
            output.raftStatus = raftStatus
            reportedStatus = raftStatus
        }
        let hasOutput = !output.isEmpty
        if hasOutput { swap(&taken, &output) }
        return (hasOutput, takePosition())
    }
}

// State transitions shared by all roles: changes of term, leader and log.
extension Raft {
    var term: Term { hardState.term }

    /// Moves to a higher term as a follower with no known leader.
    mutating func adoptTerm(_ newer: Term) {
        precondition(newer > term, "a member would go back to a term that it has left")
        noteLeaderLoss(leaderState.transfer == nil ? .newerTerm : .transfer)
        rememberFollowers()
        termLeader = nil
        hardState = HardState(
            term: newer, votedFor: nil, possibleLogLoss: hasPossibleLogLoss ? hardState.possibleLogLoss : nil)
        persistence.hardStateChanged()
        becomeFollower(of: nil)
    }

    /// Casts this member's single vote for `newTerm`.
    mutating func vote(for candidate: MemberID, in newTerm: Term) {
        precondition(
            newTerm > term || (newTerm == term && hardState.votedFor == nil), "a member would vote twice in a term")
        hardState = HardState(
            term: newTerm, votedFor: candidate, possibleLogLoss: hasPossibleLogLoss ? hardState.possibleLogLoss : nil)
        persistence.hardStateChanged()
    }

    mutating func becomeFollower(of newLeader: MemberID?) {
        if role == .leader { endLeadership() }
        if role != .follower { campaign = Campaign() }
        role = .follower
        setLeader(newLeader)
    }

    /// Sets the leader. Read barriers pending with the previous leader are reported as lost, to be retried.
    mutating func setLeader(_ newLeader: MemberID?) {
        guard newLeader != leader else { return }
        leader = newLeader
        if newLeader == nil { timer.forgetLeader() }
        output.lostBarriers.append(contentsOf: pendingBarriers.takeAll())
    }

    mutating func appendToLog(_ entry: Entry) {
        clock.advance(to: entry.clock, in: entry.term, log)
        log.append(entry)
    }

    mutating func truncateLog(from index: LogIndex) {
        precondition(index > commitIndex, "a committed entry would be removed")
        log.truncate(from: index)
        persistence.truncated(from: index)
    }

    /// - Parameter index: the message is held until the log is durable up to this index.
    mutating func send(_ body: consuming Message.Body, to member: MemberID, durable index: LogIndex = .zero) {
        post(Message(from: id, to: member, term: term, body: body), after: persistence.sequence(covering: index))
    }

    /// Queues a message. Messages reveal this member's term, so each is held until the hard state is durable.
    @inline(__always) mutating func post(_ message: consuming Message, after sequence: WriteSequence) {
        output.messages.append(OutboundMessage(message: message, after: max(sequence, persistence.hardStateSequence)))
    }
}
