import ConcordModel
import ConcordState

// Requests waiting for a lock. The write that queued the claim is already complete, so it does not hold up other
// writes. A waiter is answered when an applied entry or an installed snapshot grants or removes its claim.

extension Replica {
    /// Parks the request if its applied command queued a lock claim.
    /// - Returns: false if the command queued no claim.
    mutating func waitForLock(_ write: PendingWrite, _ outcome: Outcome) -> Bool {
        guard case .applied(let results) = outcome.verdict, case .lockQueued = results[0].status,
            case .lock(.acquire(let request)) = write.command.decoded.operation
        else { return false }
        let claim = LockClaim(lock: request.lock, lease: request.lease)
        let principal = Principal(bytes: write.command.decoded.principal)
        let waiting = LockWaitingRequest(request: write.request, deadline: write.deadline, principal: principal)
        lockWaits.append(waiting, for: claim)
        // A retry gets the stored "queued" outcome even if the lock has been granted since.
        settle(claim)
        // A new waiter would delay shutdown.
        if polls.endsWaits { endLockWaits(dueBy: .max) }
        return true
    }

    /// Answers the waiters whose claims were granted or removed by the commands just applied.
    @inline(__always) mutating func settleClaims() {
        for claim in state.takeSettledClaims() { settle(claim) }
    }

    /// Rechecks every awaited claim after a snapshot has replaced the state.
    mutating func settleAllClaims() {
        _ = state.takeSettledClaims()
        for claim in lockWaits.sortedClaims { settle(claim) }
    }

    /// Goes on with a crowd that one turn could not answer. As after a snapshot, it sees the state as it is now.
    @inline(never) mutating func settlePostponedClaims() {
        for claim in lockWaits.beginTurn() { settle(claim) }
    }

    private mutating func settle(_ claim: LockClaim) {
        guard lockWaits.contains(claim) else { return }
        let result: ReplicaReply.Result
        switch state.status(of: claim) {
        case .waits: return
        case .holds(let token):
            let granted = OperationResult(
                status: .lockGranted, key: claim.lock, node: nil, number: Int64(clamping: token.rawValue))
            result = .outcome(Outcome(revision: token, verdict: .applied([granted])))
        case .none: result = .failed(.lockTimeout)
        case .leaseExpired:
            result = .outcome(
                Outcome(revision: state.revision, verdict: .refused(Refusal(.leaseExpired, key: claim.lock))))
        }
        guard lockWaits.takeTurn(for: claim) else { return }
        for waiting in lockWaits.remove(claim) {
            let denial = accessGate.denial(of: Right(.locks, .write, claim.lock), to: waiting.principal)
            reply(waiting.request, denial.map { .failed(.denied($0)) } ?? result)
            if denial != nil, case .holds = state.status(of: claim) {
                effects.replies[effects.replies.count - 1].withholdsGrant = true
            }
        }
    }

    /// Fails timed-out waiters with an unknown outcome, since their claims may still be granted.
    mutating func endLockWaits(dueBy time: UInt64) {
        guard lockWaits.count > 0 else { return }
        for request in lockWaits.remove(dueBy: time) { reply(request, .failed(.outcomeUnknown)) }
    }
}
