import ConcordModel
import ConcordReplica
import ConcordState

/// The requests that logins make in the member's own name. As a front end, it has no channels and only takes replies.
final class OwnRequests: FrontEnd {
    private unowned let gateway: Gateway
    private var pending: [Ticket: (ReplicaReply.Result?) -> Void] = [:]

    private static let failure = LoginFailure.unavailable("the cluster has not answered in time")

    init(_ gateway: Gateway) { self.gateway = gateway }

    func catchUp(then finish: @escaping (LoginFailure?) -> Void) {
        submit(.read(.access(.barrier), .linearizable, minimum: .zero)) { result in
            if case .answer = result { finish(nil) } else { finish(Self.failure) }
        }
    }

    func write(_ operation: AccessOperation, then finish: @escaping LoginDesk.Done<Revision>) {
        submit(.write(.access(operation), .none)) { result in
            guard case .outcome(let outcome) = result else { return finish(.failure(Self.failure)) }
            guard case .refused(let refusal) = outcome.verdict else { return finish(.success(outcome.revision)) }
            let isFull = refusal.code == .limitExceeded
            finish(
                .failure(
                    .unavailable(
                        isFull
                            ? "the cluster has too many tokens; see 'concord token list'"
                            : "a rule or token has just changed")))
        }
    }

    private func submit(_ body: ReplicaRequest.Body, then finish: @escaping (ReplicaReply.Result?) -> Void) {
        let ticket = gateway.submit(
            body, as: .local, timeoutMilliseconds: LoginDeskLimits.requestMilliseconds, cost: nil, for: self)
        pending[ticket] = finish
    }

    func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {
        pending.removeValue(forKey: ticket)?(reply.result)
    }

    func refuse(_ ticket: Ticket) { pending.removeValue(forKey: ticket)?(nil) }

    var nextDeadline: UInt64 { .max }
    var isBusy: Bool { false }
    var isWatching: Bool { false }
    func open(_ channel: Channel) {}
    func wake(_ channel: Channel) -> Bool { false }
    func advance(_ state: StateMachine) {}
    func didSend(on channel: Channel) {}
    func close(_ channel: Channel) {}
    func stop(_ phase: StopPhase) {}
    func writeMetrics(to page: inout MetricsText) {}
}
