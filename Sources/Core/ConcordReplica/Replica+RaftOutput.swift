import ConcordRaft

// Handles the output of the Raft core.

extension Replica {
    mutating func processRaftOutput() {
        guard let output = raft?.takeOutput() else { return }
        if let write = output.write { effects.logWrites.append(write) }
        for outbound in output.messages {
            if outbound.after <= durable {
                send(.raft(outbound.message), to: outbound.message.to)
            } else {
                holdUntilDurable(outbound)
            }
        }
        // Entries are not applied to a diverged state, which a snapshot will replace.
        if !isStateDiverged { backlog.append(output.committed) }
        for barrier in output.readyBarriers { reads.ready(barrier) }
        for barrier in output.lostBarriers {
            reads.lost(barrier)
            nextBarrierAt = now + ReplicaLimits.refusedRetryMilliseconds
        }
        if let raftStatus = output.raftStatus { raftStatusChanged(to: raftStatus) }
        if let transfer = output.abandonedTransfer { transferAbandoned(transfer) }
        if let age = output.hungWriteMilliseconds { effects.notices.append(.diskHangs(milliseconds: age)) }
        if !output.hungFollowers.isEmpty { effects.notices.append(.followerDisksHang(output.hungFollowers)) }
        reportLogLossChange()
    }

    /// Queues a message until its log write is durable, keeping the queue sorted by write sequence.
    mutating func holdUntilDurable(_ outbound: OutboundMessage) {
        var position = messagesAwaitingDisk.count
        while position > 0, messagesAwaitingDisk[position - 1].after > outbound.after { position -= 1 }
        messagesAwaitingDisk.insert(outbound, at: position)
    }

    mutating func raftStatusChanged(to raftStatus: RaftStatus) {
        self.raftStatus = raftStatus
        outage.follow(raftStatus, now: now)
        nextBarrierAt = nil
        leaderOperationsMayBeDue = true
        effects.notices.append(.raftStatus(raftStatus))
        // Resend the keep-alives and position requests that went to the old leader.
        keepAlives.askAgain(askedUntil: UInt64.max)
        askPositionsAgain(askedUntil: UInt64.max)
        updateTransfers(raftStatus)
        space.follow(raftStatus, now: now)
    }
}
