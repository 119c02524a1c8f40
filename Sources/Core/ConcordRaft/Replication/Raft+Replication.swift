// A leader's side of replication (dissertation §3.5, §10.2).

extension Raft {
    mutating func handleAppendResponse(from member: MemberID, _ response: Message.AppendResponse) {
        guard role == .leader else { return }
        guard let position = leaderState.recordResponse(from: member, round: response.round, now: now, settings) else {
            return
        }
        leaderState.peers[position].contact.answeredAppend()
        switch response.result {
        case .matched(let index):
            guard index <= log.lastIndex else {
                contradictionsCount += 1
                return
            }
            leaderState.peers[position].matched(index, now: now)
            if leaderState.peers[position].catchUp?.isDone == false {
                let timeout = replicationTimeout(of: position)
                leaderState.peers[position].catchUp?.reached(index, last: log.lastIndex, now: now, timeout: timeout)
            }
            advanceCommitAsLeader()
        case .conflict(let previousIndex, let hintIndex, let hintTerm):
            handleConflict(position, previousIndex: previousIndex, hintIndex: hintIndex, hintTerm: hintTerm)
        }
        answerConfirmedBarriers()
    }

    mutating func handleHeartbeatResponse(from member: MemberID, _ response: Message.HeartbeatResponse) {
        guard role == .leader, let position = leaderState.position(of: member) else { return }
        guard response != .dataIsArriving else {
            extendTransfer(to: member)
            return followerCarriesData(member)
        }
        leaderState.peers[position].contact.answeredHeartbeat(now: now, settings)
        guard leaderState.recordResponse(from: member, round: response.round, now: now, settings) != nil else { return }
        answerConfirmedBarriers()
    }

    mutating func followerCarriesData(_ member: MemberID) {
        guard let position = leaderState.position(of: member) else { return }
        leaderState.peers[position].contact.dataMoved(now: now)
    }

    func replicationTimeout(of position: Int) -> UInt64 {
        let roundTrip = leaderState.peers[position].contact.roundTripMilliseconds
        return settings.timeouts.catchUp(roundTrip: roundTrip, write: persistence.writeMilliseconds)
    }

    /// Moves the follower's next index back to where the logs may match. A rejection is stale, and ignored, if its
    /// index has since been acknowledged or it does not belong to the current probe.
    private mutating func handleConflict(
        _ position: Int, previousIndex: LogIndex, hintIndex: LogIndex, hintTerm: Term
    ) {
        let peer = leaderState.peers[position]
        guard previousIndex > peer.match, previousIndex < peer.next else { return }
        if peer.mode == .probing, previousIndex != peer.next.previous { return }
        guard previousIndex > log.released.index else {
            leaderState.peers[position].probe(from: log.firstIndex, needsSnapshot: true)
            return
        }
        let bound = min(hintIndex, log.lastIndex, previousIndex.previous)
        let agreed = max(peer.match, log.lastIndex(atOrBelow: bound, termAtMost: hintTerm))
        leaderState.peers[position].probe(from: agreed.next)
    }

    /// Sends each follower its missing entries, up to the in-flight limit, in as few messages as possible.
    mutating func replicate(roundBegan: Bool) {
        for position in leaderState.peers.indices {
            let roundBegan = roundBegan && (leaderState.roundHasObservers || !leaderState.peers[position].isObserver)
            if roundBegan { probeIfSilent(position) }
            if leaderState.peers[position].next < log.firstIndex {
                let peer = leaderState.peers[position]
                leaderState.peers[position].probe(from: log.firstIndex, needsSnapshot: peer.needsSnapshot)
            }
            switch leaderState.peers[position].mode {
            case .probing: sendProbe(position, roundBegan: roundBegan && !withholdsRound(from: position))
            case .replicating: sendPipelined(position, roundBegan: roundBegan)
            }
        }
    }

    /// Stops pipelining entries to a follower that has not responded for an election timeout.
    private mutating func probeIfSilent(_ position: Int) {
        let peer = leaderState.peers[position]
        guard peer.mode == .replicating, peer.contact.isSilent(now: now, settings) else { return }
        leaderState.peers[position].probe(from: peer.match.next)
    }

    /// Sends a probe. The first one carries entries, because it usually matches, and retries are empty. The response
    /// may wait for the follower's disk, so each round also sends a separate heartbeat. That goes first, so that the
    /// follower knows its leader while the entries arrive.
    private mutating func sendProbe(_ position: Int, roundBegan: Bool) {
        let peer = leaderState.peers[position]
        if roundBegan { sendHeartbeat(position) }
        if !peer.isProbeInFlight {
            sendAppend(position, entries: log.batch(from: peer.next, entriesMax: settings.appendEntriesMax))
        } else if roundBegan, peer.isStalled(now: now, patience: settings.heartbeatMilliseconds) {
            sendAppend(position, entries: [])
        }
    }

    private mutating func sendPipelined(_ position: Int, roundBegan: Bool) {
        var sentSome = false
        let last = leaderState.peers[position].isObserver ? commitIndex : log.lastIndex
        while leaderState.peers[position].hasInflightCapacity(messagesMax: settings.inflightMessagesMax),
            leaderState.peers[position].next <= last, ensureCached(leaderState.peers[position].next)
        {
            let next = leaderState.peers[position].next
            let entriesMax = min(settings.appendEntriesMax, Int(last.rawValue - next.rawValue) + 1)
            sendAppend(position, entries: log.batch(from: next, entriesMax: entriesMax))
            sentSome = true
        }
        if roundBegan, leaderState.peers[position].isFullyAcknowledged {
            // The follower has nothing left to persist, so it answers an empty append as fast as a heartbeat. The
            // append also repeats the commit index, in case an earlier update was lost.
            sendAppend(position, entries: [])
            return
        }
        if roundBegan { sendHeartbeat(position) }
        if !sentSome, needsEmptyAppend(to: leaderState.peers[position], roundBegan: roundBegan) {
            sendAppend(position, entries: [])
        }
    }

    /// Whether the follower needs a new commit index, or has stalled and must be checked for lost appends.
    @inline(__always) private func needsEmptyAppend(to peer: Progress, roundBegan: Bool) -> Bool {
        if peer.sentCommit < min(commitIndex, peer.next.previous) { return true }
        return roundBegan && peer.isStalled(now: now, patience: settings.heartbeatMilliseconds)
    }

    /// Sends entries that may not be durable locally yet, so that leader and follower write to disk in parallel
    /// (dissertation §10.2.1).
    private mutating func sendAppend(_ position: Int, entries: ArraySlice<Entry>) {
        let id = leaderState.peers[position].id
        let previous = leaderState.peers[position].next.previous
        guard let previousTerm = log.term(at: previous) else { return }
        let proven = entries.last?.index ?? previous
        leaderState.peers[position].sent(entries: entries, now: now)
        leaderState.peers[position].recordSentCommit(min(commitIndex, proven))
        let request = Message.AppendRequest(
            previousIndex: previous, previousTerm: previousTerm, commit: commitIndex, round: leaderState.round,
            clusterClock: leaderState.clusterClock(now: now), entries: entries.isEmpty ? [] : Array(entries))
        send(.append(request), to: id)
    }

    /// Tells a follower whose link is full which of its entries are committed. It would otherwise learn that only after
    /// the next large entry, and its clients would wait as long.
    package mutating func sendCommitNotice(to member: MemberID) {
        guard let position = leaderState.position(of: member) else { return }
        let peer = leaderState.peers[position]
        let index = min(commitIndex, peer.match)
        guard peer.mode == .replicating, index > peer.noticedCommit, let term = log.term(at: index) else { return }
        leaderState.peers[position].noticedCommit = index
        let notice = Message.AppendRequest(
            previousIndex: index, previousTerm: term, commit: index, round: 0,
            clusterClock: leaderState.clusterClock(now: now), entries: [])
        send(.append(notice), to: member)
    }

    /// Whether new entries could commit without these followers.
    package func replicatesToQuorum(without absent: [MemberID]) -> Bool {
        log.configuration.hasQuorum { member in
            guard let position = leaderState.position(of: member) else { return member == id }
            return leaderState.peers[position].mode == .replicating && !absent.contains(member)
        }
    }

    private mutating func sendHeartbeat(_ position: Int) {
        let heartbeat = Message.Heartbeat(
            round: leaderState.round, clusterClock: leaderState.clusterClock(now: now))
        send(.heartbeat(heartbeat), to: leaderState.peers[position].id)
    }
}
