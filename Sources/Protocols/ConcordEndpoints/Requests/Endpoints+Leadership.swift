import ConcordAPI
import ConcordHTTP
import ConcordModel
import ConcordReplica

// The handler for `POST /v1/cluster/leader`, which transfers leadership.

extension Endpoints {
    func moveLeadership(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try EndpointLimits.check(documentOf: request)
        var target: String?
        if !request.body.isEmpty {
            target = try JSONDocument.decodeRequest(LeaderRequest.self, from: request.body).to
        }
        guard target != "" else {
            throw Problem(
                .invalidRequest, "\"to\" is the id or the name of a member; leave it out to let the leader choose")
        }
        return .submit(
            .transferLeadership(to: target), timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.leader, .root, request))
    }
}

extension PendingReply {
    var isLeadershipTransfer: Bool {
        if case .leader = kind { return true }
        return false
    }
}

extension Problem {
    /// The error for a failed leadership transfer.
    init(_ refusal: TransferRefusal) {
        switch refusal {
        case .busy:
            self.init(.conflict, "another leadership transfer is in progress; check who leads before retrying")
        case .unknownMember: self.init(.notFound, "no member has this id or name; GET /v1/cluster lists them")
        case .ambiguousName: self.init(.conflict, "several members have this name; send the member's id")
        case .notVoter: self.init(.conflict, "this member does not vote, so it cannot lead")
        case .noCandidate: self.init(.conflict, "no other member votes, so none can lead")
        case .unresponsive:
            self.init(
                .timeout, "the leader has not heard from that member recently, so it remains leader; send it again")
        case .notLeader, .abandoned:
            self.init(.timeout, "the member did not take over in time, so the leader is unchanged; send it again")
        }
    }
}

extension LeaderDocument {
    init(_ view: LeaderView) {
        self.init(
            leader: .init(id: view.idText, name: view.name, clientURL: view.clientURL), epoch: view.termNumber)
    }
}
