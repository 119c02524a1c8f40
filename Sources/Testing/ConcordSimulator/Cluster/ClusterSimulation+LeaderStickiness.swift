import ConcordGateway
import ConcordRaft
import ConcordReplica

// Checks leader stickiness: a follower in contact with a live leader must not help to depose it.

extension ClusterSimulation {
    func receive(_ message: PeerMessage, from: Int, _ id: MemberID, by member: SimulatedMember) {
        if case .probeReports(let reports) = message { observe(reports, at: member) }
        guard case .raft(let inner) = message else { return step(member, .peerMessage(from: id, message)) }
        openTurn(of: member)
        let protectedTerm = inner.isAnswerOfVoter && protectsLeader(member) ? member.leaderContact?.term : nil
        recordLeaderContact(member, inner, from: from)
        step(member, .peerMessage(from: id, message))
        if let protectedTerm, let term = member.running?.withReplica({ $0.raftTerm }), term != protectedTerm {
            problem("a late vote response made \(member.name) leave a live leader")
        }
    }

    private func recordLeaderContact(_ member: SimulatedMember, _ message: Message, from: Int) {
        switch message.body {
        case .append, .heartbeat:
            // Ignore a leader from an earlier term.
            guard let term = member.running?.withReplica({ $0.raftTerm }), message.term >= term else { return }
            member.leaderContact = SimulatedMember.LeaderContact(
                leader: from, term: message.term, milliseconds: member.turnMilliseconds,
                connection: network.connection(from: from, to: member.position))
        case .preVoteRequest:
            guard !protectsLeader(member) else { return }
            member.grantablePreVotes[
                SimulatedMember.PreVoteKey(candidate: message.from, term: message.term), default: 0] += 1
        case .voteRequest(let request) where request.isByTransfer:
            // The leader itself requested this election, so stickiness does not apply.
            if let leaderContact = member.leaderContact, message.term > leaderContact.term {
                member.leaderContact = nil
            }
        default: break
        }
    }

    /// Whether the member is in contact with a live leader and must not help to depose it (dissertation §4.2.3, §9.6).
    private func protectsLeader(_ member: SimulatedMember) -> Bool {
        guard let leaderContact = member.leaderContact,
            leaderContact.term == member.running?.withReplica({ $0.raftTerm })
        else { return false }
        let leader = members[leaderContact.leader]
        return leader.running?.withReplica({ $0.isLeader && $0.raftTerm == leaderContact.term }) == true
            && leaderContact.connection == network.connection(from: leaderContact.leader, to: member.position)
            && member.turnMilliseconds < leaderContact.milliseconds + plan.raft.electionTimeoutMilliseconds
    }

    func checkLeaderStickiness(of member: SimulatedMember, _ message: Message) {
        guard case .preVoteResponse(let response) = message.body, response.granted else { return }
        let asked = SimulatedMember.PreVoteKey(candidate: message.to, term: response.requestedTerm)
        // The response may have waited for the disk, so check the member's state at the time of the request.
        guard let permissions = member.grantablePreVotes[asked], permissions > 0 else {
            return problem("\(member.name) grants a pre-vote while in contact with a live leader")
        }
        member.grantablePreVotes[asked] = permissions - 1
    }
}

extension Message {
    /// Whether this is a vote or pre-vote response.
    fileprivate var isAnswerOfVoter: Bool {
        switch body {
        case .preVoteResponse, .voteResponse: true
        default: false
        }
    }
}
