// Leadership transfer (dissertation §3.10). The leader stops accepting proposals, brings the target's log up to date
// and sends it TimeoutNow. An ordinary election follows, except that voters ignore leader stickiness (dissertation
// §4.2.3).

/// The result of a request to transfer leadership.
package enum TransferResult: Equatable, Sendable {
    /// A transfer to the given member has started or was already in progress.
    case underWay(MemberID)
    /// The target is this member, which is already the leader.
    case alreadyLeads
    case notLeader
    /// A transfer to a different member is in progress.
    case busy(MemberID)
    case unknownMember
    /// The target is a learner, an observer or an outgoing voter.
    case notVoter
    /// No target was given, and there is no other voter.
    case noCandidate
    /// No eligible target has responded within the election timeout.
    case unresponsive
}

/// A failed leadership transfer. This member remains the leader and accepts proposals again.
package struct AbandonedTransfer: Equatable, Sendable {
    package enum Reason: Equatable, Sendable {
        /// The transfer did not finish in time.
        case timeIsOver
        /// The target has not responded for an election timeout.
        case silent
        /// A membership change made the target ineligible.
        case removed
    }

    package var target: MemberID
    package var reason: Reason

    package init(target: MemberID, reason: Reason) {
        self.target = target
        self.reason = reason
    }
}

/// The leader's state for a transfer in progress.
struct LeadershipTransfer: Sendable {
    var target: MemberID
    /// When the transfer is abandoned if it has not finished.
    var deadline: UInt64
    var isTimeoutNowSent = false
    /// The latest deadline that entries on a narrow link can earn it; `nil` until the target reports any.
    var deadlineMax: UInt64?
}

extension Raft {
    /// Starts a leadership transfer. Proposals are rejected until it finishes or is abandoned after the target's
    /// `replicationTimeout`. Read barriers are served for as long as this member leads.
    /// - Parameter target: the new leader, or `nil` to pick the most up-to-date voter.
    package mutating func transferLeadership(to target: MemberID?) -> TransferResult {
        guard role == .leader else { return .notLeader }
        if let transfer = leaderState.transfer {
            guard let target, target != transfer.target else { return .underWay(transfer.target) }
            return .busy(transfer.target)
        }
        if target == id { return .alreadyLeads }
        let chosen: MemberID
        if let target {
            guard log.configuration.member(target) != nil else { return .unknownMember }
            guard isTransferCandidate(target) else { return .notVoter }
            guard let position = leaderState.position(of: target), !isSilent(position) else { return .unresponsive }
            chosen = target
        } else {
            let candidates = leaderState.peers.indices.filter { isTransferCandidate(leaderState.peers[$0].id) }
            guard !candidates.isEmpty else { return .noCandidate }
            guard let best = mostCaughtUp(of: candidates.filter { !isSilent($0) }) else { return .unresponsive }
            chosen = best
        }
        guard let position = leaderState.position(of: chosen) else { return .unresponsive }
        leaderState.transfer = LeadershipTransfer(target: chosen, deadline: now + replicationTimeout(of: position))
        return .underWay(chosen)
    }

    /// The target of the transfer in progress. Proposals are rejected while it is set.
    package var transferTarget: MemberID? { leaderState.transfer?.target }

    /// As a mutating method, this reads the value in place, where a getter would have it copied.
    package mutating func isTransferring() -> Bool { transferTarget != nil }

    /// An outgoing voter is not eligible, because it would soon have to transfer leadership again.
    private func isTransferCandidate(_ member: MemberID) -> Bool {
        switch log.configuration.member(member)?.role {
        case .voter, .incoming: true
        case .learner, .observer, .outgoing, nil: false
        }
    }

    private func isSilent(_ position: Int) -> Bool {
        now >= leaderState.peers[position].contact.heardAt + settings.electionTimeoutMilliseconds
    }

    /// Returns the peer with the highest match index. Ties go to the most recent contact, then to the lowest id.
    private func mostCaughtUp(of positions: [Int]) -> MemberID? {
        let best = positions.max { left, right in
            let (one, other) = (leaderState.peers[left], leaderState.peers[right])
            return (one.match, one.contact.heardAt, other.id) < (other.match, other.contact.heardAt, one.id)
        }
        return best.map { leaderState.peers[$0].id }
    }

    /// Runs at the end of a turn. Abandons a transfer that cannot succeed, or sends TimeoutNow once the target has the
    /// entire log. A target that campaigned earlier would lose, or win only after a period without a leader. The
    /// message may be lost, so it is resent every heartbeat round.
    mutating func continueTransfer(roundBegan: Bool) {
        guard let transfer = leaderState.transfer else { return }
        guard isTransferCandidate(transfer.target), let position = leaderState.position(of: transfer.target) else {
            return abandonTransfer(.removed)
        }
        if now >= transfer.deadline { return abandonTransfer(.timeIsOver) }
        // After a stall, the target has yet to get a round that it could answer.
        let hasJustResumed = stalls.endedAt.map { now < $0 + settings.electionTimeoutMilliseconds } ?? false
        if isSilent(position), transfer.deadlineMax == nil, !hasJustResumed { return abandonTransfer(.silent) }
        guard leaderState.peers[position].match == log.lastIndex, roundBegan || !transfer.isTimeoutNowSent else {
            return
        }
        leaderState.transfer?.isTimeoutNowSent = true
        send(.timeoutNow(.init(lastIndex: log.lastIndex)), to: transfer.target)
    }

    /// Gives a target more time while the last entries are arriving there. The leader serves renewals meanwhile, which
    /// nobody would if it stepped down, and its successor would have to send those entries again.
    mutating func extendTransfer(to member: MemberID) {
        guard let transfer = leaderState.transfer, transfer.target == member, !transfer.isTimeoutNowSent,
            let position = leaderState.position(of: member), leaderState.peers[position].next > log.lastIndex
        else { return }
        let deadlineMax = transfer.deadlineMax ?? now + settings.timeouts.arrivalMax
        leaderState.transfer?.deadlineMax = deadlineMax
        leaderState.transfer?.deadline = max(transfer.deadline, min(now + settings.timeouts.silenceMax, deadlineMax))
    }

    private mutating func abandonTransfer(_ reason: AbandonedTransfer.Reason) {
        guard let transfer = leaderState.transfer else { return }
        leaderState.transfer = nil
        output.abandonedTransfer = AbandonedTransfer(target: transfer.target, reason: reason)
    }

    /// Campaigns immediately at the leader's request. The request is stale, and ignored, if more entries have arrived
    /// since it was sent.
    mutating func handleTimeoutNow(from member: MemberID, _ order: Message.TimeoutNow) {
        guard role == .follower || role == .preCandidate, leader == nil || leader == member else { return }
        guard canCampaign, order.lastIndex == log.lastIndex else { return }
        noteLeaderLoss(.transfer)
        setLeader(nil)
        timer.receivedTimeoutNow(now: now)
        startElection(for: member)
    }
}
