import ConcordModel
import ConcordRaft
import ConcordState

// Reports of health checks. A report first passes a read barrier, and enters the log only if it changes something. If
// it repeats the status of a check with a TTL, it becomes a keep-alive of the check's hidden lease.

extension ReplicaRequest.Body {
    var isReport: Bool { if case .write(.service(.report), _, _) = self { true } else { false } }
}

extension Replica {
    /// Takes over a report that repeats the current status. Its read barrier must have completed.
    /// - Returns: false if the request must be written to the log.
    mutating func takeRepeatedReport(_ request: ReplicaRequest, deadline: UInt64) -> Bool {
        guard case .write(.service(.report(let instance, let report)), _, let tokens) = request.body, tokens.isEmpty,
            let check = state.check(repeatedBy: report, of: instance)
        else { return false }
        if let lease = check.hiddenLease {
            var keepAlive = KeepAlive(leases: [lease], renews: true)
            keepAlive.isReport = true
            keepAlives.append(request.id, keepAlive, deadline: deadline, report: request)
        } else {
            acknowledgeReport(request.id, state.revision, state.epoch)
        }
        return true
    }

    /// Handles the leader's answer. If the hidden lease has ended, the status has changed since the report's barrier.
    mutating func reportAnswered(
        _ request: ReplicaRequest, _ renewal: LeaseRenewal?, deadline: UInt64, _ revision: Revision, _ epoch: Epoch
    ) {
        if case .renewed = renewal?.status { return acknowledgeReport(request.id, revision, epoch) }
        guard case .write(let operation, let retry, let tokens) = request.body else { return }
        enqueue(
            operation, retry: retry, tokens: tokens, principal: shared(request.principal).bytes, request: request.id,
            deadline: deadline)
        // This turn may have dispatched its writes already.
        writes.retry(at: now)
    }

    private mutating func acknowledgeReport(_ request: RequestID, _ revision: Revision, _ epoch: Epoch) {
        let result = OperationResult(status: .healthChanged, key: .root, node: nil, number: 0)
        let outcome = Outcome(revision: revision, verdict: .applied([result]))
        effects.replies.append(ReplicaReply(id: request, result: .outcome(outcome), revision: revision, epoch: epoch))
    }

    /// Gives the leases of checks and machines that were granted in this turn their deadlines, and forgets those that ended.
    mutating func followHiddenLeases() {
        for lease in state.takeChangedHiddenLeases() where tracksLeases {
            if let terms = state.leaseTerms(lease) {
                leaseExpiry.renew(lease, ttlMilliseconds: terms.ttlMilliseconds)
            } else {
                leaseExpiry.remove(lease)
            }
        }
    }
}
