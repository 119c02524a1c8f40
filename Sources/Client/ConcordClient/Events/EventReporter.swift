import Foundation
import Synchronization

/// Passes a client's events to its handler, in order. The handler has a queue of its own, because a logger that blocks
/// must not delay the renewal of a lease.
final class EventReporter: Sendable {
    private struct State {
        var waitingCount = 0
        var droppedCount = 0
        /// The member that answered the latest call.
        var member: ConcordEndpoint?
        /// The latest change of member that a lease's renewals have made.
        var renewalMove: [ConcordEndpoint] = []
        var outage: OutageTracker
    }

    private let handler: (@Sendable (ConcordEvent) -> Void)?
    /// Whether the trouble of a registration or a stream goes to standard error, because no error or handler would show it.
    private let printsTrouble: Bool
    /// `nil` in virtual time, where the handler is called directly.
    private let queue: DispatchQueue?
    private let now: @Sendable () -> Duration
    private let state: Mutex<State>
    /// Whether a refusal has been reported, and nothing has succeeded since.
    private let isRefused = Atomic(false)

    init(_ handler: (@Sendable (ConcordEvent) -> Void)?, members: [ConcordEndpoint], _ environment: ClientEnvironment) {
        self.handler = handler
        now = environment.now
        state = Mutex(State(outage: OutageTracker(members: members)))
        printsTrouble = handler == nil && environment.hasProcess
        queue = environment.usesThreads ? DispatchQueue(label: "concord-events") : nil
    }

    func report(_ event: @autoclosure () -> ConcordEvent) {
        if let handler { deliver(event(), to: handler) }
    }

    /// Reports that a registration or a stream is in trouble, or that the trouble is over.
    func reportTrouble(_ event: ConcordEvent) {
        guard printsTrouble else { return report(event) }
        deliver(event) { try? FileHandle.standardError.write(contentsOf: Data("concord: \($0.message)\n".utf8)) }
    }

    func retrying(_ what: @autoclosure () -> String, at endpoint: ConcordEndpoint, after reason: String) {
        failed(.retry, at: endpoint, reason) {
            ConcordEvent(
                .retry, .info, "\(what()) failed at \(endpoint), and is tried again: \(reason)",
                ["endpoint": endpoint.description, "reason": reason])
        }
    }

    /// A refusal may never pass, so it is told even without a handler.
    func retrying(_ what: String, at endpoint: ConcordEndpoint, after error: ConcordError) {
        guard error.isRefusal, !error.isTransient, !isRefused.exchange(true, ordering: .relaxed) else {
            return retrying(what, at: endpoint, after: error.description)
        }
        reportTrouble(
            ConcordEvent(
                .retry, .warning, "\(what) is refused at \(endpoint), and keeps trying: \(error)",
                ["endpoint": endpoint.description, "reason": error.description]))
    }

    func renewalFailed(of lease: String, at endpoint: ConcordEndpoint, _ reason: String) {
        failed(.renewalFailed, at: endpoint, reason) {
            ConcordEvent(
                .renewalFailed, .warning, "the lease \(lease) was not renewed at \(endpoint): \(reason)",
                ["lease": lease, "endpoint": endpoint.description, "reason": reason])
        }
    }

    /// Notes the member that has answered a call.
    func answered(by member: @autoclosure () -> ConcordEndpoint) {
        guard handler != nil else { return }
        let member = member()
        let previous = state.withLock { state in
            defer { state.member = member }
            return state.member
        }
        served(by: member)
        moved("calls", from: previous, to: member)
    }

    /// Notes the member that has renewed a lease. Of many leases that move alike, only the first is reported.
    func renewed(_ lease: String, at member: ConcordEndpoint, previous: ConcordEndpoint?) {
        served(by: member)
        guard handler != nil, let previous, previous != member || previous.preferredAddress != member.preferredAddress,
            state.withLock({ exchange(&$0.renewalMove, with: [previous, member]) }) != [previous, member]
        else { return }
        moved("the renewals of the lease \(lease)", from: previous, to: member)
    }

    /// Notes that a request or a stream has succeeded, which ends an outage.
    func served(by member: @autoclosure () -> ConcordEndpoint) {
        isRefused.store(false, ordering: .relaxed)
        guard handler != nil else { return }
        let member = member()
        if let event = state.withLock({ $0.outage.succeed(at: member, now: now) }) { report(event) }
    }

    private func failed(
        _ kind: ConcordEvent.Kind, at member: ConcordEndpoint, _ reason: String, _ event: () -> ConcordEvent
    ) {
        guard handler != nil else { return }
        let now = now()
        let (isNews, outage) = state.withLock { $0.outage.fail(kind, at: member, reason, now: now) }
        if isNews { report(event()) }
        if let outage { report(outage) }
    }

    /// Does nothing if there was no member before, or the same one.
    private func moved(_ what: @autoclosure () -> String, from previous: ConcordEndpoint?, to member: ConcordEndpoint) {
        guard let previous, previous != member || previous.preferredAddress != member.preferredAddress else { return }
        report(
            ConcordEvent(
                .memberChanged, .info,
                "\(what()) now go to \(previous == member ? "another address of " : "")\(member)",
                ["endpoint": member.description, "previous": previous.description]))
    }

    private func deliver(_ event: ConcordEvent, to handler: @escaping @Sendable (ConcordEvent) -> Void) {
        guard let queue else { return handler(event) }
        let hasRoom = state.withLock { state in
            // Half of the queue is kept for warnings and errors, which a burst of retries would otherwise displace.
            let hasRoom = state.waitingCount < ClientLimits.waitingEventsMax / (event.level == .info ? 2 : 1)
            if hasRoom { state.waitingCount += 1 } else { state.droppedCount += 1 }
            return hasRoom
        }
        guard hasRoom else { return }
        queue.async { [self] in
            handler(event)
            let dropped = state.withLock { state in
                state.waitingCount -= 1
                return state.waitingCount == 0 ? exchange(&state.droppedCount, with: 0) : 0
            }
            guard dropped > 0 else { return }
            let message = "\(dropped) events were dropped, because their handler is too slow"
            handler(ConcordEvent(.eventsDropped, .warning, message, ["count": "\(dropped)"]))
        }
    }
}
