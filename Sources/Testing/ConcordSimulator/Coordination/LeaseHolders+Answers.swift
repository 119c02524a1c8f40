import ConcordBytes
import ConcordModel
import ConcordReplica

// Handles the responses to lease holders' requests.

extension ClusterSimulation {
    func loseHolderRequest(_ id: RequestID) {
        guard let request = coordination.requests.removeValue(forKey: id) else { return }
        coordination.history.record(request, nil, at: now)
        scheduleNext(after: request, isSettled: false)
    }

    func handleHolderReply(_ reply: ReplicaReply, by member: SimulatedMember) {
        guard let request = coordination.requests.removeValue(forKey: reply.id) else { return }
        mixIntoEventHash(reply.id.rawValue)
        traceEvent("\(member.name) answers lease holder \(request.holder): \(reply.result)")
        coordination.history.record(request, reply, at: now)
        switch (reply.result, request.purpose) {
        case (.leases(let renewals), .keepAlive(let leases)):
            guard renewals.map(\.lease) == leases else {
                return problem("a keep-alive of \(leases) was answered with \(renewals)")
            }
            for renewal in renewals { renewed(renewal, request) }
        case (.outcome(let outcome), _): settled(outcome, request)
        case (.failed(.lockTimeout), .acquire(let claim)):
            if isLastHolder(request.holder) {
                problem("uncontended lock \(claim.lock) was not granted")
            }
            coordination.observations.timeouts.append(
                (LockClaim(lock: claim.lock, lease: claim.lease), reply.revision))
            scheduleNext(after: request, isSettled: true)
        case (.failed(.lockTimeout), _): problem("\(member.name) says lock_timeout, and no lock was asked for")
        case (.failed, _): scheduleNext(after: request, isSettled: false)
        case (.answer, _), (.cluster, _), (.backup, _), (.watch, _), (.leases, _), (.leader, _):
            problem("\(member.name) answers a lease holder with \(reply.result)")
        }
    }

    private func renewed(_ renewal: LeaseRenewal, _ request: HolderRequest) {
        if let term = request.ledTerm {
            coordination.observations.heard.append(
                .init(lease: renewal.lease, term: term, sentAt: request.sentAt, answeredAt: now))
        }
        let owner = coordination.holders.firstIndex { $0.lease == renewal.lease }
        switch renewal.status {
        case .renewed(let ttlMilliseconds, let changeRevision):
            coordination.observations.promises.append(
                .init(
                    lease: renewal.lease, ttlMilliseconds: ttlMilliseconds, changeRevision: changeRevision,
                    sentAt: request.sentAt))
            if let owner { coordination.holders[owner].renewedAt = now }
        case .expired:
            coordination.observations.ends.append((renewal.lease, now))
            guard let owner else { return }
            loseLease(owner)
        case .unauthenticated, .forbidden: problem("the renewal of lease \(renewal.lease.rawValue) was denied")
        case .notFound: problem("lease \(renewal.lease.rawValue) was granted but is reported as unknown")
        }
    }

    private func loseLease(_ number: Int) {
        if let lease = coordination.holders[number].lease { keepAliveLate(lease, by: number, within: 3_000_000) }
        coordination.holders[number].startOver()
        pause(number, longest: 100_000)
    }

    private func settled(_ outcome: Outcome, _ request: HolderRequest) {
        var isSettled = true
        switch outcome.verdict {
        case .applied(let results):
            guard let result = results.first else { return problem("a change was applied without a result") }
            applied(result, outcome, request)
        case .refused(let refusal):
            switch refusal.code {
            case .leaseExpired:
                if let lease = request.lease { coordination.observations.ends.append((lease, now)) }
                if coordination.holders[request.holder].life == request.life { return loseLease(request.holder) }
            case .leaseNotFound: problem("lease \(request.lease?.rawValue ?? 0) is not known any more")
            case .overloaded, .superseded: isSettled = false
            case .invalidRequest:
                guard case .change(let operation) = request.purpose else { break }
                guard let root = operation.root else { return problem("a lease holder is refused: \(refusal)") }
                coordination.holders[request.holder].missingRoot = root
            default: if isLastHolder(request.holder) { coordination.lastClaims = .ending }
            }
        }
        scheduleNext(after: request, isSettled: isSettled)
    }

    private func applied(_ result: OperationResult, _ outcome: Outcome, _ request: HolderRequest) {
        switch (request.purpose, result.status) {
        case (.grant(let ttlMilliseconds), .leaseGranted):
            let lease = LeaseID(outcome.revision.rawValue)
            coordination.observations.promises.append(
                .init(lease: lease, ttlMilliseconds: ttlMilliseconds, changeRevision: nil, sentAt: request.sentAt))
            guard coordination.holders[request.holder].life == request.life else { return }
            coordination.holders[request.holder].lease = lease
            coordination.holders[request.holder].renewedAt = now
            events.schedule(
                .leaseHolder(HolderEvent(holder: request.holder, life: request.life, action: .keepAlive)),
                at: now + ttlMilliseconds * 1000 / 3)
        case (.acquire(let claim), .lockGranted), (.acquire(let claim), .lockHeldAlready):
            let token = Revision(UInt64(result.number ?? 0))
            coordination.observations.grants.append((LockClaim(lock: claim.lock, lease: claim.lease), token))
            coordination.holders[request.holder].show(LockToken(lock: claim.lock, token: token))
        case (.grant, _), (.acquire, _), (.keepAlive, _):
            problem("a lease holder's request was answered with \(result)")
        case (.change, _): break
        }
    }

    /// Schedules the holder's next operation after a random delay.
    private func scheduleNext(after request: HolderRequest, isSettled: Bool) {
        guard !request.isBackground else { return }
        guard !isLastHolder(request.holder) else { return resumeLastHolder(after: request, isSettled: isSettled) }
        guard coordination.holders[request.holder].life == request.life else { return }
        if case .acquire(let claim) = request.purpose, !isSettled, drawn(request.holder, below: 10) < 7 {
            coordination.holders[request.holder].unsettledClaim = claim
        }
        pause(request.holder, longest: 200_000)
    }
}

extension Operation {
    /// The top-level ancestor of the operation's node, which must be created explicitly.
    fileprivate var root: Key? {
        let key: Key
        switch self {
        case .put(let put): key = put.key
        case .increment(let increment): key = increment.key
        case .createSequential(let create): key = create.parent
        default: return nil
        }
        return Key(Array(key.bytes.prefix { $0 != Key.separator }))
    }
}
