import ConcordBytes
import ConcordRaft

// Handles the output of the Raft core.

extension Replica {
    @inline(__always) mutating func processRaftOutput() {
        if raftMayHaveOutput { takeRaftOutput() }
    }

    private mutating func takeRaftOutput() {
        guard let (hasOutput, position) = consensus?.takeOutput(replacing: &raftOutput) else { return }
        raftMayHaveOutput = false
        raftPosition = position
        if hasOutput { handleRaftOutput() }
        if logLoss.isSuspected || position.mayHaveLogLoss { reportLogLossChange() }
    }

    /// Leaves `raftOutput` empty.
    private mutating func handleRaftOutput() {
        if let write = raftOutput.write.take() { effects.logWrites.append(write) }
        raftOutput.messages.reverseByMoving()
        while !raftOutput.messages.isEmpty {
            let outbound = raftOutput.messages.removeLast()
            if outbound.after <= durability.durable {
                send(.raft(outbound.message), to: outbound.message.to)
            } else {
                durability.hold(outbound)
            }
        }
        // Entries are not applied to a diverged state, which a snapshot will replace.
        if isStateDiverged { raftOutput.committed = [] } else { backlog.append(moving: &raftOutput.committed) }
        if !raftOutput.readyBarriers.isEmpty {
            for barrier in exchange(&raftOutput.readyBarriers, with: []) {
                reads.ready(barrier)
                readProbe.ready(barrier)
            }
        }
        if !raftOutput.lostBarriers.isEmpty {
            for barrier in exchange(&raftOutput.lostBarriers, with: []) where !readProbe.lost(barrier, now: now) {
                reads.lost(barrier, now: now)
            }
        }
        if let raftStatus = raftOutput.raftStatus.take() { raftStatusChanged(to: raftStatus) }
        if let transfer = raftOutput.abandonedTransfer.take() { transferAbandoned(transfer) }
        if exchange(&raftOutput.isLeaderLimping, with: false) { offerToLead() }
        if let age = raftOutput.hungWriteMilliseconds.take() { effects.notices.append(.diskHangs(milliseconds: age)) }
        if !raftOutput.hungFollowers.isEmpty {
            effects.notices.append(.followerDisksHang(exchange(&raftOutput.hungFollowers, with: [])))
        }
    }

    mutating func raftStatusChanged(to raftStatus: RaftStatus) {
        noteLeaderChange(to: raftStatus)
        self.raftStatus = raftStatus
        noteSuccessor()
        noteLeaderURL()
        outage.follow(raftStatus, now: now)
        reads.resumeBarriers(dueBy: .max)
        proposals.reconsider()
        effects.notices.append(.raftStatus(raftStatus))
        // Resend the keep-alives and position requests that went to the old leader.
        keepAlives.askAgain(askedUntil: UInt64.max)
        askPositionsAgain(askedUntil: UInt64.max)
        updateTransfers(raftStatus)
        space.follow(raftStatus, now: now)
    }
}
