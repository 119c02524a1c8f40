import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordReplica

// Requests that go to a replica without a front end, at exactly the moment that a script chooses.

extension ClusterSimulation {
    typealias ReplyHandler = (ClusterSimulation, ReplicaReply, SimulatedMember) -> Void

    /// - Parameter handler: is not called if the member stops first.
    @discardableResult
    func ask(
        _ member: SimulatedMember, _ body: ReplicaRequest.Body, timeout milliseconds: UInt64,
        then handler: @escaping ReplyHandler = { _, _, _ in }
    ) -> RequestID {
        lastRequest += 1
        var request = ReplicaRequest(id: RequestID(lastRequest), timeoutMilliseconds: milliseconds, body: body)
        if api != nil && plan.kind.profile != .tree || neighbourhood != nil { request.principal = .local }
        member.waiting[request.id] = handler
        step(member, .request(request))
        return request.id
    }

    /// Sees every reply, also those to the front ends.
    func deliver(_ reply: ReplicaReply, from member: SimulatedMember) {
        guard member.answered.insert(reply.id).inserted else {
            return problem("\(member.name) answers request \(reply.id.rawValue) twice")
        }
        checkNotDiverged(in: reply, of: member)
        checkDeadline(of: reply.id, at: member)
        checkMetadata(of: reply, from: member)
        noteLeases(in: reply, of: member)
        if plan.hasSites, case .outcome = reply.result, member.running?.withReplica({ $0.isObserver }) == true {
            coverage.reached(.observerServed)
        }
        switch reply.result {
        case .failed(.noSpace): checkRefusalForSpace(by: member)
        case .failed(.overloaded): checkOverload(of: member)
        case .failed(.readOnly) where member.waiting[reply.id] == nil: coverage.met(.readOnlyCluster)
        case .failed(.outcomeUnknown): coverage.count(.unknownOutcomes)
        case .outcome(let outcome) where outcome.replayed: coverage.count(.replays)
        default: break
        }
        mixIntoEventHash(reply.id.rawValue)
        member.deadlines[reply.id] = nil
        member.waiting.removeValue(forKey: reply.id)?(self, reply, member)
    }

    func checkDeadlines() {
        for member in members where member.isUp {
            for request in member.waiting.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
                checkDeadline(of: request, at: member)
            }
        }
    }

    /// Checks that a request is answered, if only with a timeout, by its deadline on the member's clock.
    private func checkDeadline(of request: RequestID, at member: SimulatedMember) {
        guard member.waiting[request] != nil, let deadline = member.deadlines[request], !member.isPaused,
            now > member.disturbedAt + 1_000_000
        else { return }
        let clock = member.clock.milliseconds(now)
        if clock > deadline + 200 {
            problem("\(member.name) has not answered request \(request.rawValue), due \(clock - deadline) ms ago")
        }
    }
}
