// The follower's handling of heartbeats and appends (dissertation §3.5).

extension Raft {
    /// Accepts `member` as the leader of the current term.
    /// - Returns: false if the term already has a different leader, which violates election safety.
    private mutating func acceptLeadership(from member: MemberID, round: UInt64, clusterClock: UInt64) -> Bool {
        guard role != .leader, leader == nil || leader == member else {
            contradictionsCount += 1
            return false
        }
        becomeFollower(of: member)
        let isSameLeader = termLeader == member
        timer.heardLeader(now: now, isSameLeader: isSameLeader)
        if !isSameLeader {
            termLeader = member
            contest.end()
            rememberPromise(of: member)
            leaderPace = LeaderPace(round: round, clock: clusterClock)
        }
        if leaderPace.heard(round: round, clock: clusterClock, now: now, settings) { leaderStalled() }
        clock.advance(to: clusterClock, in: term, log)
        return true
    }

    /// Takes a part of a message as a sign of life if it comes from the leader, and tells the sender that it arrives. A
    /// member that knows no leader of its term tells any sender, because the leader's first message may be the large one.
    mutating func leaderMaySendData(_ member: MemberID) {
        guard termLeader ?? member == member, term > .zero else { return }
        if termLeader != nil {
            becomeFollower(of: member)
            timer.heardLeaderInPart(now: now)
        }
        if timer.takeDataReport(now: now) { send(.heartbeatResponse(.dataIsArriving), to: member) }
    }

    mutating func handleHeartbeat(_ member: MemberID, _ heartbeat: Message.Heartbeat) {
        guard acceptLeadership(from: member, round: heartbeat.round, clusterClock: heartbeat.clusterClock) else {
            return
        }
        send(.heartbeatResponse(.init(round: heartbeat.round)), to: member)
    }

    mutating func handleAppend(_ member: MemberID, _ request: Message.AppendRequest) {
        guard acceptLeadership(from: member, round: request.round, clusterClock: request.clusterClock) else { return }
        guard request.previousIndex <= commitIndex || log.term(at: request.previousIndex) == request.previousTerm
        else {
            refuseAppend(from: member, request)
            return
        }
        guard appendMissingEntries(of: request) else {
            contradictionsCount += 1
            return
        }
        // The log is known to match only up to here. Later entries may come from an older leader.
        let proven = LogIndex(request.previousIndex.rawValue + UInt64(request.entries.count))
        commitIndex = max(commitIndex, min(request.commit, proven))
        let news = (term: term, index: max(proven, commitIndex), round: request.round)
        // An append that only announces a commit needs no second answer. If the first is lost, the next round asks again.
        if request.entries.isEmpty, news == acknowledged { return }
        acknowledged = news
        acknowledge(news.index, round: news.round, to: member)
    }

    private mutating func refuseAppend(from member: MemberID, _ request: Message.AppendRequest) {
        let hint = log.lastIndex(atOrBelow: request.previousIndex, termAtMost: request.previousTerm)
        let result = Message.AppendResponse.Result.conflict(
            previousIndex: request.previousIndex, hintIndex: hint, hintTerm: log.term(at: hint) ?? .zero)
        send(.appendResponse(.init(result: result, round: request.round)), to: member)
    }

    /// Appends the entries that the log lacks. The log is truncated only at the first conflict, because a delayed or
    /// duplicate append must not shorten it (dissertation §3.5). Committed entries match every leader's log and are
    /// skipped.
    /// - Returns: false, with nothing changed, when the entries contradict the committed ones.
    private mutating func appendMissingEntries(of request: Message.AppendRequest) -> Bool {
        if let held = log.term(at: request.previousIndex), held != request.previousTerm { return false }
        guard !request.entries.isEmpty else { return true }
        var missing = request.entries[...]
        while let entry = missing.first, entry.index <= log.lastIndex {
            if let held = log.term(at: entry.index), held != entry.term {
                guard entry.index > commitIndex else { return false }
                break
            }
            missing.removeFirst()
        }
        guard let first = missing.first else { return true }
        let before = first.index.previous
        guard let position = log.position(at: before) else { return false }
        guard first.term >= position.term, first.clock >= position.clock else { return false }
        if first.index <= log.lastIndex { truncateLog(from: first.index) }
        for entry in missing { appendToLog(entry) }
        return true
    }

    /// Sends an acknowledgement, merging it with the previous one of this turn if both wait for the same write.
    private mutating func acknowledge(_ index: LogIndex, round: UInt64, to member: MemberID) {
        let after = max(persistence.sequence(covering: index), persistence.hardStateSequence)
        if let last = output.messages.last, last.message.to == member, last.message.term == term,
            last.after == after, case .appendResponse(let earlier) = last.message.body,
            case .matched(let earlierIndex) = earlier.result
        {
            output.messages[output.messages.count - 1].message.body = .appendResponse(
                .init(result: .matched(max(index, earlierIndex)), round: max(round, earlier.round)))
            return
        }
        send(.appendResponse(.init(result: .matched(index), round: round)), to: member, durable: index)
    }
}
