import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Holds writes back while the links that they need are full, or the log has enough to apply.

extension Replica {
    /// The followers to which the log is waiting to be sent. An observer sets no pace, and its entries are committed.
    private var laggards: [MemberID] { pacer.backlogs.filter { $0.lane == .log && waitsFor($0.peer) }.map(\.peer) }

    private func hasBacklogToLeader(in lane: PeerLane) -> Bool {
        pacer.backlogs.contains { $0.lane == lane && $0.peer == raftStatus.leader }
    }

    @inline(never) mutating func followBacklogs() {
        guard isLeader else {
            let isFull = hasBacklogToLeader(in: .write) || hasBacklogToLeader(in: .largeWrite)
            return pacer.observe(isFull: isFull, now: now)
        }
        let laggards = laggards
        for follower in laggards { raft?.sendCommitNotice(to: follower) }
        let isFull = !laggards.isEmpty && raft?.replicatesToQuorum(without: laggards) == false
        let isShared = pacer.backlogs.contains { $0.lane.isOfQuestions && laggards.contains($0.peer) }
        pacer.observe(isFull: isFull, isShared: isShared, now: now)
    }

    /// Without jobs nothing is measured, and an entry is applied in the turn that commits it.
    @inline(never) mutating func guessedSteps(of operation: Operation) -> Int {
        start.jobThreshold == nil ? 0 : state.guessedSteps(of: operation, limit: ReplicaLimits.guessedStepsMax)
    }

    /// Returns the writes that are proposed or forwarded in this turn.
    mutating func takeWritesToSend() -> WriteDispatcher.Taken {
        let allowance = pacer.backlogs.isEmpty ? pacer.allowance(small: true, large: true) : allowanceWithBacklogs()
        let taken = writes.take(allowance, member: record.id, boot: record.boot, now: now)
        if writes.holdsBack, !taken.forwarded.isEmpty || !taken.own.isEmpty {
            if allowance.large || writes.holdsSmall { pacer.widen() }
            // The next turn knows whether the links have taken these.
            writes.retry(at: now)
        }
        return taken
    }

    @inline(never) private mutating func allowanceWithBacklogs() -> WritePacer.Allowance {
        guard isLeader else {
            return pacer.allowance(small: !hasBacklogToLeader(in: .write), large: !hasBacklogToLeader(in: .largeWrite))
        }
        guard !pacer.isFull else { return pacer.allowance(small: false, large: false) }
        let (smallDue, largeDue) = laggards.isEmpty ? (now, now) : (pacer.grace.endForSmallWrites, pacer.grace.end)
        if now < largeDue { writes.retry(at: now < smallDue ? smallDue : largeDue) }
        return pacer.allowance(small: now >= smallDue, large: now >= largeDue)
    }
}
