import ConcordModel
import ConcordRaft
import ConcordStorage

// Leadership transfers, requested by a client of any member or triggered by shutdown. The client is answered when its
// member sees the new leader. Until then, the request is sent to each successive leader, up to its timeout.

extension Replica {
    mutating func enqueueTransfer(to target: String?, request: RequestID, deadline: UInt64) {
        if let target, target.utf8.count > RaftLimits.memberTextBytesMax {
            return reply(request, .failed(.transferRefused(.unknownMember)))
        }
        transfers.append(request: request, deadline: deadline, target: target)
    }

    /// Sends the unsent transfer requests to the leader.
    mutating func askForTransfers() {
        guard let leader = raftStatus.leader else { return }
        for pending in transfers.pending where pending.asked == nil && pending.notBefore <= now {
            transfers[pending.id]?.asked = (leader, raftStatus.term, now)
            if leader == record.id {
                let answer = beginTransfer(to: pending.target, for: record.id, id: pending.id)
                handleTransferAnswer(pending.id, answer, from: leader)
            } else {
                send(.transferRequest(id: pending.id, target: pending.target), to: leader)
            }
        }
    }

    mutating func receiveTransferRequest(id: UInt64, target: String?, from sender: MemberID) {
        var target = target
        if id == TakeoverBackoff.requestID {
            takeovers.wasAskedInTurn(now: now)
            // The first follower to notice that this leader limps need not be the best.
            target = fitSuccessor?.description ?? target
        }
        send(.transferResponse(id: id, beginTransfer(to: target, for: sender, id: id)), to: sender)
    }

    private mutating func beginTransfer(to target: String?, for asker: MemberID, id: UInt64) -> TransferAnswer {
        guard raft?.raftStatus.role == .leader else { return .refused(.notLeader) }
        var member = successor
        do throws(TransferRefusal) {
            if let target { member = try resolve(target) }
        } catch {
            return .refused(error)
        }
        switch raft?.transferLeadership(to: member) {
        case .underWay(let chosen):
            transfers.addWaiter(.init(member: asker, id: id))
            return .underWay(chosen)
        case .alreadyLeads: return .leads(raftStatus.term)
        case .notLeader, nil: return .refused(.notLeader)
        case .busy: return .refused(.busy)
        case .unknownMember: return .refused(.unknownMember)
        case .notVoter: return .refused(.notVoter)
        case .noCandidate: return .refused(.noCandidate)
        case .unresponsive: return .refused(.unresponsive)
        }
    }

    /// Resolves a member id or name. Ids take precedence, so a name cannot shadow one.
    private func resolve(_ text: String) throws(TransferRefusal) -> MemberID {
        let members = raft?.configuration.members ?? []
        if let member = members.first(where: { $0.id.description == text }) { return member.id }
        let named = members.filter { $0.name == text }
        guard let member = named.first else { throw .unknownMember }
        guard named.count == 1 else { throw .ambiguousName }
        return member.id
    }

    /// Handles the response to a transfer request, unless the request has since gone to a different leader.
    mutating func handleTransferAnswer(_ id: UInt64, _ answer: TransferAnswer, from sender: MemberID) {
        guard let pending = transfers[id], pending.asked?.leader == sender else { return }
        switch answer {
        case .underWay(let chosen):
            transfers[id]?.chosen = chosen
            resolveTransfers()
        case .leads(let term):
            transfers[id] = nil
            reply(pending.request, .leader(leaderView(sender, term)))
        case .refused(.notLeader):
            transfers[id]?.asked = nil
            transfers[id]?.notBefore = now + ReplicaLimits.refusedRetryMilliseconds
        case .refused(let refusal):
            transfers[id] = nil
            reply(pending.request, .failed(.transferRefused(refusal)))
        }
    }

    /// After a leader change, answers the requests that it satisfies and marks the rest for resending.
    mutating func resolveTransfers() {
        guard let leader = raftStatus.leader else { return }
        for pending in transfers.pending {
            guard let asked = pending.asked, raftStatus.term > asked.term else { continue }
            // A request without a target is satisfied by any different leader.
            let isDone = pending.target == nil ? leader != asked.leader : leader == pending.chosen
            if isDone {
                transfers[pending.id] = nil
                reply(pending.request, .leader(leaderView(leader, raftStatus.term)))
            } else {
                transfers[pending.id]?.asked = nil
                transfers[pending.id]?.chosen = nil
            }
        }
    }

    private func leaderView(_ id: MemberID, _ term: Term) -> LeaderView {
        let name = raft?.configuration.member(id)?.name ?? peers[id]?.name ?? ""
        return LeaderView(id: id, name: name, clientURL: clientURL(id), term: term)
    }

    /// Schedules a resend of the requests sent at or before `time`, in case a message was lost.
    mutating func askForTransfersAgain(askedUntil time: UInt64) {
        for pending in transfers.pending {
            if let asked = pending.asked, asked.at <= time { transfers[pending.id]?.asked = nil }
        }
    }

    mutating func endOverdueTransfers() {
        for pending in transfers.pending where pending.deadline <= now {
            transfers[pending.id] = nil
            // If the leader has chosen a target, the transfer may still succeed.
            reply(pending.request, .failed(pending.chosen == nil ? timeoutFailure : .outcomeUnknown))
        }
    }

    // MARK: The leader's side

    /// Reports a failed transfer to all its requesters. The writes it blocked are then proposed by this leader.
    mutating func transferAbandoned(_ transfer: AbandonedTransfer) {
        effects.notices.append(.transferAbandoned(transfer))
        succession.transferFailed(now: now)
        for waiter in transfers.takeWaiters() {
            if waiter.member == record.id {
                handleTransferAnswer(waiter.id, .refused(.abandoned), from: record.id)
            } else {
                send(.transferResponse(id: waiter.id, .refused(.abandoned)), to: waiter.member)
            }
        }
        // There is no time to retry during shutdown, so resign and let the others hold an election.
        if transfers.isSteppingDown { raft?.resign() }
    }

    /// Transfers leadership to the best candidate before shutdown, or resigns if a transfer cannot start.
    mutating func stepDown() {
        guard raft?.raftStatus.role == .leader else { return }
        let member = successor
        switch raft?.transferLeadership(to: member) {
        case .underWay: transfers.beginSteppingDown()
        case .alreadyLeads, .notLeader, .busy, .unknownMember, .notVoter, .noCandidate, .unresponsive, nil:
            raft?.resign()
        }
    }

    /// Handles a Raft status change. Remote requesters need no reply, since they see the new leader themselves.
    mutating func updateTransfers(_ raftStatus: RaftStatus) {
        _ = transfers.takeWaiters()
        transfers.endSteppingDown()
        resolveTransfers()
    }
}
