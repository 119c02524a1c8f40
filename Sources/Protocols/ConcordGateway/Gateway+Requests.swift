package import ConcordModel
package import ConcordReplica

// Requests for the replica: their admission, their replies, and the read barriers that all front ends share.

/// The read barriers that the gateway runs for front ends that answer from the state themselves.
struct Barriers {
    var submitted: UInt64 = 0
    var confirmed: UInt64 = 0
    var isWanted = false
    var inFlight: [Ticket: UInt64] = [:]
}

extension Gateway {
    /// Whether the member is overloaded for longer than a burst lasts.
    package var isShedding: Bool { admission.isShedding }
    package var queuedCount: Int { admission.queuedCount }
    package var admittedCount: Int { admission.admitted.count }

    /// The time that a turn may spend on waiting input, and again on new input.
    package var inputNanoseconds: UInt64 {
        admission.isInputLagging || admission.isShedding
            ? OverloadLimits.inputNanoseconds : OverloadLimits.turnNanoseconds
    }

    /// Passes a request to the replica, or queues it until there is capacity. The front end gets either `deliver` or
    /// `refuse`, and never within this call.
    /// - Parameter cost: `nil` if the request goes first, because it keeps a client alive or has a small limit of its own.
    package func submit(
        _ body: consuming ReplicaRequest.Body, as principal: Principal = .anonymous, timeoutMilliseconds: UInt64,
        cost: RequestCost?, for frontEnd: any FrontEnd
    ) -> Ticket {
        let cost = cost != nil && needsAdmission(body) ? cost : nil
        let ticket = tickets.issue(to: frontEnd, cost: cost)
        let request = ReplicaRequest(
            id: ticket.id, timeoutMilliseconds: timeoutMilliseconds, body: body, principal: principal)
        if let cost, !admission.admitsAtOnce(limits) {
            submitBeyondCapacity(request, ticket, cost)
        } else {
            if let cost { admission.admit(cost) }
            requests.append(request)
        }
        return ticket
    }

    @inline(never) private func submitBeyondCapacity(
        _ request: consuming ReplicaRequest, _ ticket: Ticket, _ cost: RequestCost
    ) {
        let token = token(of: request.principal, asEtcd: true)?.id
        if let token, admission.takeSparePlace(for: ticket, cost, of: token, limits) {
            admission.admit(cost)
            return requests.append(request)
        }
        admission.enqueue(
            ticket, bytes: cost.bytes, of: token ?? [], timeoutMilliseconds: request.timeoutMilliseconds, now: now)
        tickets.enqueue(request, ticket)
    }

    /// Keep-alives and an operator's requests go first. Requests that wait for something else would hold capacity
    /// without using it, and have their own limits.
    package func needsAdmission(_ body: ReplicaRequest.Body) -> Bool {
        switch body {
        case .keepAlive, .cluster, .transferLeadership, .backup: false
        // Without a leader, the admitted requests are stuck, but this one can be answered.
        case .read(_, .local, _) where !member.isReady: false
        case .read(_, _, let minimum): minimum <= member.status.revision
        default: !body.waitsForChange
        }
    }

    /// Forgets a request whose client has gone. A write that has reached the replica may still take effect.
    package func abandon(_ ticket: Ticket) {
        guard let entry = tickets.remove(ticket), entry.queued == nil else { return }
        if let cost = entry.cost { admission.release(cost, of: ticket) }
        abandoned.append(ticket.id)
    }

    package func awaits(_ request: RequestID) -> Bool { tickets.contains(Ticket(id: request)) }

    /// Ignores the reply to a request that was abandoned, or that did not come from here.
    package func deliver(_ reply: ReplicaReply) {
        guard let entry = tickets.remove(Ticket(id: reply.id)) else { return }
        if let cost = entry.cost { admission.release(cost, of: entry.ticket) }
        if let frontEnd = entry.owner {
            frontEnd.deliver(reply, for: entry.ticket, queuedMilliseconds: entry.queuedMilliseconds)
        } else if let number = barriers.inFlight.removeValue(forKey: entry.ticket), case .answer = reply.result {
            barriers.confirmed = max(barriers.confirmed, number)
        }
    }

    // MARK: The queue

    /// Admits queued requests while there is capacity.
    /// - Parameter hasRunnable: whether any channel has input left over.
    package func serveQueue(isInputDrained: Bool = true, hasRunnable: Bool = false) {
        guard admission.beginServing(isInputDrained: isInputDrained, hasRunnable: hasRunnable, now: now) else { return }
        while let queued = admission.next(limits) {
            if now > queued.deadline {
                refuse(queued.ticket)
            } else if let (request, cost) = tickets.dequeue(queued.ticket, after: now - queued.since) {
                admission.admit(cost)
                requests.append(request)
            }
        }
        admission.endServing(isInputDrained: isInputDrained, hasRunnable: hasRunnable)
    }

    package func endTurn(milliseconds: UInt64) {
        admission.adapt(turnMilliseconds: milliseconds, limits, now: now + milliseconds)
    }

    func refuseOverdueRequests() {
        for ticket in admission.removeOverdue(of: tickets, now: now) { refuse(ticket) }
    }

    /// Refuses the queued requests, and has the calls that wait for a barrier time out.
    func giveUp() {
        isOutOfTime = true
        for ticket in admission.removeOverdue(of: tickets, now: .max) { refuse(ticket) }
    }

    private func refuse(_ ticket: Ticket) { tickets.remove(ticket)?.owner?.refuse(ticket) }

    // MARK: Read barriers

    /// The state includes everything that was committed before any barrier up to this one was requested.
    package var confirmedBarrier: UInt64 { barriers.confirmed }

    /// A barrier can fail. A front end that still waits when none is under way must request another.
    package var isBarrierUnderWay: Bool { barriers.isWanted || !barriers.inFlight.isEmpty }

    /// Returns the number that `confirmedBarrier` must reach for a linearizable read. All calls of a turn share it.
    @discardableResult package func requestBarrier() -> UInt64 {
        barriers.isWanted = true
        wakeFrontEnds()
        return barriers.submitted + 1
    }

    /// Admits a read that its front end answers from the state, if there is capacity at once. It ends with `endRead`.
    /// - Returns: the barrier to wait for, or `nil` if the read must go through `submit`.
    package func admitRead(_ cost: RequestCost) -> UInt64? {
        guard member.isReady, admission.admitsAtOnce(limits) else { return nil }
        admission.admit(cost)
        return requestBarrier()
    }

    package func endRead(_ cost: RequestCost) { admission.release(cost) }

    func submitBarrier() {
        guard barriers.isWanted else { return }
        barriers.isWanted = false
        barriers.submitted += 1
        let ticket = tickets.issue(to: nil, cost: nil)
        barriers.inFlight[ticket] = barriers.submitted
        requests.append(
            ReplicaRequest(
                id: ticket.id, timeoutMilliseconds: OverloadLimits.barrierMilliseconds,
                body: .read(.access(.barrier), .linearizable, minimum: .zero)))
    }
}
