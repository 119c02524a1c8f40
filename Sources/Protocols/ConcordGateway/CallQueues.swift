package import ConcordState

/// A request that its front end answers in several steps, each with the state at hand.
package protocol QueuedCall: AnyObject {
    /// Whether the call has yet to be answered, and its client is there.
    var isOpen: Bool { get }
    /// Ends the call if this state must not serve it.
    func check(_ state: StateMachine)
    /// Ends the call, whose read barrier has not been confirmed in time.
    func timeOut()
}

/// The calls that wait for a read barrier, in the order of their barriers.
package final class BarrierQueue {
    private struct Waiter {
        let call: any QueuedCall
        let barrier: UInt64
        let deadline: UInt64
        /// Whether the call goes on at its deadline instead of failing.
        let isOptional: Bool
        var body: (StateMachine) -> Void
        var isOver = false
    }

    private let gateway: Gateway
    private var waiting: ArraySlice<Waiter> = []
    /// Those that need no barrier, have given up on theirs, or have ended and are yet to be freed.
    private var ready: ArraySlice<Waiter> = []
    private var checkedAt: UInt64 = 0

    package init(_ gateway: Gateway) { self.gateway = gateway }

    package var nextDeadline: UInt64 {
        guard ready.isEmpty else { return 0 }
        guard let first = waiting.first else { return .max }
        return first.barrier <= gateway.confirmedBarrier ? 0 : checkedAt + OverloadLimits.barrierRetryMilliseconds
    }

    package func append(_ call: any QueuedCall, isOptional: Bool, _ body: @escaping (StateMachine) -> Void) {
        if waiting.isEmpty { checkedAt = gateway.now }
        let limit = isOptional ? OverloadLimits.optionalBarrierMilliseconds : OverloadLimits.callMilliseconds
        let barrier = gateway.requestBarrier()
        waiting.append(
            Waiter(call: call, barrier: barrier, deadline: gateway.now + limit, isOptional: isOptional, body: body))
    }

    package func appendReady(_ call: any QueuedCall, _ body: @escaping (StateMachine) -> Void) {
        ready.append(Waiter(call: call, barrier: 0, deadline: 0, isOptional: true, body: body))
    }

    /// - Returns: false if no call can go on.
    package func serveNext(_ state: StateMachine) -> Bool {
        let isConfirmed = waiting.first.map { $0.barrier <= gateway.confirmedBarrier } ?? false
        guard let waiter = isConfirmed ? Self.takeFirst(&waiting) : Self.takeFirst(&ready) else {
            ready = []
            if waiting.isEmpty { waiting = [] } else { checkOverdue() }
            return false
        }
        guard !waiter.isOver else { return true }
        waiter.call.check(state)
        if waiter.call.isOpen { waiter.body(state) }
        return true
    }

    /// A slice keeps what it has dropped, and would free the requests of all its calls in one turn.
    private static func takeFirst(_ waiters: inout ArraySlice<Waiter>) -> Waiter? {
        guard let first = waiters.first else { return nil }
        waiters[waiters.startIndex].body = { _ in }
        waiters.removeFirst()
        return first
    }

    private func checkOverdue() {
        let now = gateway.isOutOfTime ? .max : gateway.now
        guard now >= checkedAt + OverloadLimits.barrierRetryMilliseconds else { return }
        checkedAt = gateway.now
        let all = waiting
        waiting = all.filter { $0.call.isOpen && now < $0.deadline }[...]
        for var waiter in all where now >= waiter.deadline || !waiter.call.isOpen {
            waiter.isOver = !waiter.isOptional || gateway.isOutOfTime
            if waiter.isOver, now >= waiter.deadline { waiter.call.timeOut() }
            ready.append(waiter)
        }
        // A later barrier also serves those that waited for a failed one, and the patient ones.
        if !waiting.isEmpty, !gateway.isBarrierUnderWay { gateway.requestBarrier() }
    }
}
