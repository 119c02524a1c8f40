package import ConcordBytes

// Hashes a member's state so that the simulator's state-space explorer can recognise duplicates. Members with equal
// digests react identically to the same input, provided that the driver advances time as described below.

extension Raft {
    /// Hashes all state that affects future behaviour. Call it only between turns, when no output is pending.
    ///
    /// Time is reduced to two flags: whether a follower considers its leader active, and whether a follower's response
    /// is overdue. The digest omits:
    ///
    /// - The election timer. The driver fires it at will, but never at the 10 ms intervals of a fast election, the only
    ///   case in which a member yields its pre-vote.
    /// - The leader's deadlines for CheckQuorum, the disk watchdog, transfers and unresponsive followers. The driver
    ///   never lets an election timeout pass on a leader.
    /// - The request times of read barriers. The driver either leaves the clock alone or repeats them all.
    /// - The margins of the timeouts, which the driver turns off, and what is only reported to peers or to people.
    ///
    /// Write sequence numbers are hashed relative to the last completed write, because only their order matters.
    package func digest(into hash: inout SipHashStream) {
        hash.add(roleWord)
        hash.add(term.rawValue)
        hash.add(hardState.votedFor?.rawValue ?? 0)
        hash.add(hasPossibleLogLoss ? UInt64(1) : 0)
        hash.add(isDiskHung ? UInt64(1) : 0)
        hash.add(leader?.rawValue ?? 0)
        hash.add(commitIndex.rawValue)
        hash.add(deliveredIndex.rawValue)
        hash.add(clusterClock)
        hash.add(clock.start(after: log))
        hash.add(contradictionsCount)
        if acknowledged.term == term {
            hash.add(acknowledged.index.rawValue)
            hash.add(acknowledged.round)
        }
        hash.add(now < timer.leaderActiveUntil ? UInt64(1) : 0)
        log.digest(into: &hash)
        persistence.digest(into: &hash)
        for voters in [campaign.preVotes, campaign.votes ?? []] {
            hash.add(UInt64(voters.count))
            for voter in voters.sorted() { hash.add(voter.rawValue) }
        }
        hash.add(UInt64(pendingBarriers.requests.count))
        for barrier in pendingBarriers.requests { hash.add(barrier.id) }
        if role == .leader {
            leaderState.digest(into: &hash, now: now, patience: settings.heartbeatMilliseconds)
        }
    }

    private var roleWord: UInt64 {
        switch role {
        case .follower: 1
        case .preCandidate: 2
        case .candidate: 3
        case .leader: 4
        }
    }
}

extension RaftLog {
    fileprivate func digest(into hash: inout SipHashStream) {
        hash.add(firstIndex.rawValue)
        hash.add(lastIndex.rawValue)
        guard firstIndex <= lastIndex else { return }
        for entry in entries(in: firstIndex...lastIndex) {
            hash.add(entry.term.rawValue)
            hash.add(entry.clock)
            hash.add(UInt64(entry.kind.rawValue))
            hash.add(entry.payload, from: 0, count: entry.payload.count)
        }
    }
}

extension PersistenceTracker {
    /// Between turns every change has been issued, so the remaining fields follow from the log.
    fileprivate func digest(into hash: inout SipHashStream) {
        hash.add(durableIndex.rawValue)
        hash.add(distance(to: lastIssued))
        hash.add(distance(to: hardStateSequence))
        hash.add(UInt64(pending.count))
        for write in pending {
            hash.add(distance(to: write.sequence))
            hash.add(write.reach.rawValue)
        }
    }

    private func distance(to sequence: WriteSequence) -> UInt64 {
        sequence <= finished ? 0 : sequence.rawValue - finished.rawValue
    }
}

extension LeaderState {
    fileprivate func digest(into hash: inout SipHashStream, now: UInt64, patience: UInt64) {
        hash.add(firstIndex.rawValue)
        hash.add(round)
        hash.add(clusterClock(now: now))
        for peer in peers { peer.digest(into: &hash, now: now, patience: patience) }
        hash.add(transfer?.target.rawValue ?? 0)
        hash.add(transfer?.isTimeoutNowSent == true ? UInt64(1) : 0)
        hash.add(UInt64(barriers.waiting.count))
        for barrier in barriers.waiting { barrier.digest(into: &hash) }
        hash.add(UInt64(barriers.active.count))
        for barrier in barriers.active {
            barrier.waiting.digest(into: &hash)
            hash.add(barrier.round)
            hash.add(barrier.index.rawValue)
        }
    }
}

extension LeaderBarriers.Waiting {
    fileprivate func digest(into hash: inout SipHashStream) {
        hash.add(id)
        hash.add(requester.rawValue)
    }
}

extension Progress {
    fileprivate func digest(into hash: inout SipHashStream, now: UInt64, patience: UInt64) {
        hash.add(mode == .probing ? UInt64(1) : 2)
        hash.add(match.rawValue)
        hash.add(next.rawValue)
        hash.add(sentCommit.rawValue)
        hash.add(isProbeInFlight ? UInt64(1) : 0)
        hash.add(needsSnapshot ? UInt64(1) : 0)
        hash.add(confirmedRound)
        hash.add(isStalled(now: now, patience: patience) ? UInt64(1) : 0)
        hash.add(pendingRemoval?.index.rawValue ?? 0)
        hash.add(pendingRemoval?.knownByRound ?? 0)
        if let catchUp { hash.add(catchUp.isDone ? UInt64.max : catchUp.target.rawValue) }
        hash.add(UInt64(inflight.count))
        for sent in inflight { hash.add(sent.lastIndex.rawValue) }
    }
}
