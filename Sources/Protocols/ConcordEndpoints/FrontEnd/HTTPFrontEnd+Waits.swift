import ConcordGateway
import ConcordModel
import ConcordReplica

// Long polls and lock waits hold one of a limited number of places. A client that has gone, or has asked for the same
// lock again, gives its place up. Its claim belongs to its lease, and stays.

extension HTTPFrontEnd {
    /// - Returns: false if the request would wait, and its user gets no place.
    @inline(never) func takePlace(for body: ReplicaRequest.Body, on connection: ServedConnection) -> Bool {
        let waits = gateway.pools.waits
        if body.waitsForChange {
            guard gateway.admits(1, of: waits, on: connection.channel) else { return false }
            holdPlace(on: connection)
            beginWait(for: body, on: connection)
        } else if case .read(_, _, let minimum) = body, minimum > gateway.member.status.revision {
            // Such a read usually waits for a moment, so it is also served if its user's watches have all places.
            let limit = waits.limit + waits.margin / 2
            guard gateway.allows(waits.total + 1, in: waits, limit: limit, on: connection.channel) else { return false }
            holdPlace(on: connection)
        }
        return true
    }

    func holdPlace(on connection: ServedConnection) {
        connection.holdsPlace = true
        connection.channel.share.take(1, of: gateway.pools.waits)
    }

    private func beginWait(for body: ReplicaRequest.Body, on connection: ServedConnection) {
        connection.request.call.startNanoseconds = nil
        let wait = HTTPWait(since: gateway.now)
        connection.wait = wait
        guard case .write(.lock(.acquire(let request)), _, _) = body else { return }
        let claim = LockWaiters.Claim(
            claim: LockClaim(lock: request.lock, lease: request.lease), principal: connection.request.principal.bytes)
        lockWaiters.add(wait, for: claim, on: connection, until: gateway.now + request.waitMilliseconds)
        if lockWaiters.nextDeadline != .max { gateway.wakeFrontEnds() }
    }

    @inline(never) func endWait(on connection: ServedConnection) {
        connection.holdsPlace = false
        connection.channel.share.giveBack(gateway.pools.waits)
        if let wait = connection.wait.take() { lockWaiters.remove(wait) }
    }

    /// Answers like a wait whose time is over while its claim goes on.
    @inline(never) func answerSupersededWaits() {
        for connection in lockWaiters.takeSuperseded(at: gateway.now) {
            guard case .replica(let ticket) = connection.activity else { continue }
            gateway.abandon(ticket)
            let status = gateway.member.status
            let reply = ReplicaReply(
                id: RequestID(0), result: .failed(.outcomeUnknown), revision: status.revision, epoch: status.epoch)
            deliver(reply, for: ticket, queuedMilliseconds: 0)
        }
    }
}

extension ServedConnection {
    /// When a waiting client that has stopped sending counts as gone. Silence would not show the difference.
    var departureTime: UInt64 {
        guard let wait, channel.hasInputEnded else { return .max }
        return wait.since + ConnectionLimits.waitGraceMilliseconds
    }
}
