import ConcordReplica

/// Counts the requests that the replica is working on, and queues those that must wait their turn (decision 36).
struct Admission {
    struct Queued: Sendable {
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
    private var queue = FairQueue<Queued>()
    /// The token of each request that was admitted beyond the capacity, and how many places each token has taken.
    private var spareTokens: [Ticket: [UInt8]] = [:]
    private var spareCounts: [[UInt8]: Int] = [:]
    /// When there was last no backlog, when the queue was last served, and when the event loop had last read all its sockets.
    private var emptyAt: UInt64 = 0
    private var servedAt: UInt64 = 0
    private var inputDrainedAt: UInt64?
    /// Whether the last turn left requests waiting, in the queue or in the sockets.
    private var wasBacklogged = false

    var queuedCount: Int { queue.count }

    private func placesCount(_ limits: OverloadLimits) -> Int { window?.count ?? limits.admittedRequestsMax }

    private func hasPlace(_ limits: OverloadLimits) -> Bool { admitted.count - spareTokens.count < placesCount(limits) }

    private func hasCapacity(_ limits: OverloadLimits) -> Bool {
        hasPlace(limits) && admitted.bytes < limits.admittedBytesMax
    }

    /// Whether `next` has a request.
    func canServe(_ limits: OverloadLimits) -> Bool {
        !queue.isEmpty && (queue.hasSmall ? hasPlace(limits) : hasCapacity(limits))
    }

    /// Gives a request one of its token's spare places. Others may hold the capacity for longer than a request can
    /// queue, because their writes wait for a narrow link. A token has one such place for a large request.
    /// - Returns: false if the request must queue.
    mutating func takeSparePlace(for ticket: Ticket, _ cost: RequestCost, of token: [UInt8], _ limits: OverloadLimits)
        -> Bool
    {
        let isSmall = cost.bytes <= ReplicaLimits.smallRequestBytesMax
        let share = isSmall ? placesCount(limits) / OverloadLimits.placesPerSparePlace : 1
        guard !isInputLagging, !hasCapacity(limits), spareCounts[token, default: 0] < share,
            spareTokens.count < placesCount(limits) / 2, isSmall || admitted.bytes < 2 * limits.admittedBytesMax
        else { return false }
        spareTokens[ticket] = token
        spareCounts[token, default: 0] += 1
        return true
    }

    mutating func release(_ cost: RequestCost, of ticket: Ticket) {
        release(cost)
        guard !spareTokens.isEmpty, let token = spareTokens.removeValue(forKey: ticket) else { return }
        spareCounts[token, default: 0] -= 1
        if spareCounts[token] == 0 { spareCounts[token] = nil }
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

    mutating func enqueue(_ ticket: Ticket, bytes: Int, of token: [UInt8], timeoutMilliseconds: UInt64, now: UInt64) {
        if queue.isEmpty, !wasBacklogged { emptyAt = now }
        // At least half of the timeout is left for the work, or a write would end with an unknown outcome.
        let patience = min(OverloadLimits.queueMilliseconds, timeoutMilliseconds / 2)
        queue.append(Queued(ticket: ticket, since: now, deadline: now + patience), bytes: bytes, caller: token)
    }

    /// Adapts the number of admitted requests to the duration of the turn that has just ended.
    mutating func adapt(turnMilliseconds: UInt64, _ limits: OverloadLimits, now: UInt64) {
        let load = min(admitted.count + answeredCount, placesCount(limits))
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

    /// Removes the request whose turn it is, if there is capacity for it. Only their number limits small ones.
    mutating func next(_ limits: OverloadLimits) -> Queued? {
        hasPlace(limits) ? queue.popFirst(large: hasCapacity(limits))?.element : nil
    }

    mutating func endServing(isInputDrained: Bool, hasRunnable: Bool) {
        if queue.isEmpty, isInputDrained, !hasRunnable { wasBacklogged = false }
    }

    /// Removes the requests that have waited too long, and forgets those that are gone.
    mutating func removeOverdue(of tickets: TicketTable, now: UInt64) -> [Ticket] {
        queue.remove { now > $0.deadline || !tickets.contains($0.ticket) }.map(\.ticket)
    }
}
