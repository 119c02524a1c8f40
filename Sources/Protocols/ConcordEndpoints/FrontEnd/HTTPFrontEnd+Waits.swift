import ConcordGateway
import ConcordModel
import ConcordReplica

// Long polls and lock waits hold one of a limited number of places. A client that has gone, or has asked for the same
// lock again, gives its place up. Its claim belongs to its lease, and stays.

extension HTTPFrontEnd {
    @inline(never) func beginWait(for body: ReplicaRequest.Body, on connection: ServedConnection) {
        let wait = HTTPWait(since: gateway.now)
        connection.wait = wait
        guard case .write(.lock(.acquire(let request)), _, _) = body else { return }
        let claim = LockWaiters.Claim(
            claim: LockClaim(lock: request.lock, lease: request.lease), principal: connection.request.principal.bytes)
        lockWaiters.add(wait, for: claim, on: connection, until: gateway.now + request.waitMilliseconds)
        if lockWaiters.nextDeadline != .max { gateway.wakeFrontEnds() }
    }

    @inline(never) func endWait(on connection: ServedConnection) {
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
