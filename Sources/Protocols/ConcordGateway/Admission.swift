/// Counts the requests that the replica is working on, and queues those that must wait their turn (decision 36).
struct Admission {
    struct Queued {
        let ticket: Ticket
        let since: UInt64
        let deadline: UInt64
    }

    /// Whether the queue has been occupied for too long to be a burst.
    private(set) var isShedding = false
    /// Whether the event loop has not read all its sockets for a while.
    private(set) var isInputLagging = false
    private(set) var admitted = RequestCost(count: 0, bytes: 0)
    /// The limit of `admitted.count` while it is lowered because of slow turns, and when it last changed.
    private var window: (count: Int, since: UInt64)?
    /// The number of admitted requests that were answered in this turn.
    private var answeredCount = 0
    private var queue: ArraySlice<Queued> = []
    /// When there was last no backlog, when the queue was last served, and when the event loop had last read all its sockets.
    private var emptyAt: UInt64 = 0
    private var servedAt: UInt64 = 0
    private var inputDrainedAt: UInt64?
    /// Whether the last turn left requests waiting, in the queue or in the sockets.
    private var wasBacklogged = false

    var queuedCount: Int { queue.count }

    func hasCapacity(_ limits: OverloadLimits) -> Bool {
        admitted.count < window?.count ?? limits.admittedRequestsMax && admitted.bytes < limits.admittedBytesMax
    }

    func admitsAtOnce(_ limits: OverloadLimits) -> Bool { queue.isEmpty && !isInputLagging && hasCapacity(limits) }

    mutating func admit(_ cost: RequestCost) {
        admitted.count += cost.count
        admitted.bytes += cost.bytes
    }

    mutating func release(_ cost: RequestCost) {
        admitted.count -= cost.count
        admitted.bytes -= cost.bytes
        answeredCount += cost.count
    }

    mutating func enqueue(_ ticket: Ticket, timeoutMilliseconds: UInt64, now: UInt64) {
        if queue.isEmpty, !wasBacklogged { emptyAt = now }
        // At least half of the timeout is left for the work, or a write would end with an unknown outcome.
        let patience = min(OverloadLimits.queueMilliseconds, timeoutMilliseconds / 2)
        queue.append(Queued(ticket: ticket, since: now, deadline: now + patience))
    }

    /// Adapts the number of admitted requests to the duration of the turn that has just ended.
    mutating func adapt(turnMilliseconds: UInt64, _ limits: OverloadLimits, now: UInt64) {
        let load = min(admitted.count + answeredCount, window?.count ?? limits.admittedRequestsMax)
        answeredCount = 0
        if turnMilliseconds >= OverloadLimits.slowTurnMilliseconds, load >= OverloadLimits.admittedRequestsMin {
            window = (max(OverloadLimits.admittedRequestsMin, load / 2), now)
        } else if let (count, since) = window, now >= since + OverloadLimits.recoveryMilliseconds {
            window = count + count / 8 < limits.admittedRequestsMax ? (count + count / 8, now) : nil
        }
    }

    /// Notes this turn's backlog. While sockets are unread, the queue is served only now and then. That moves the
    /// backlog from the kernel into the queue, where keep-alives and health checks can pass it.
    /// - Returns: whether to serve the queue.
    mutating func beginServing(isInputDrained: Bool, hasRunnable: Bool, now: UInt64) -> Bool {
        let drainedAt = inputDrainedAt ?? now
        inputDrainedAt = isInputDrained ? nil : drainedAt
        isInputLagging = !isInputDrained && now >= drainedAt + OverloadLimits.inputLagMilliseconds
        // A queue that has run empty does not end the overload while requests wait to be read.
        wasBacklogged = isInputLagging || !queue.isEmpty || isShedding && hasRunnable
        if !wasBacklogged { emptyAt = now }
        isShedding = now >= emptyAt + OverloadLimits.standingQueueMilliseconds
        guard !queue.isEmpty, isInputDrained || now >= servedAt + OverloadLimits.inputLagMilliseconds else {
            return false
        }
        servedAt = now
        return true
    }

    /// Removes the oldest request if there is capacity for it.
    mutating func next(_ limits: OverloadLimits) -> Queued? { hasCapacity(limits) ? queue.popFirst() : nil }

    mutating func endServing(isInputDrained: Bool, hasRunnable: Bool) {
        guard queue.isEmpty else { return }
        queue = []
        if isInputDrained, !hasRunnable { wasBacklogged = false }
    }

    /// Removes the requests that have waited too long, and forgets those that are gone.
    mutating func removeOverdue(of tickets: TicketTable, now: UInt64) -> [Ticket] {
        defer { queue = queue.filter { now <= $0.deadline && tickets.contains($0.ticket) }[...] }
        return queue.filter { now > $0.deadline }.map(\.ticket)
    }
}
