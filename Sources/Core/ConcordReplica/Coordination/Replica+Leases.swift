import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Lease renewal and expiry. Keep-alives go to the leader, which logs something only if a lease's deadline is in the way
// (docs/internals/decisions/0054). Only the leader expires leases, with a command that is valid only in its own term.

extension Replica {
    // MARK: Clients

    /// Sends pending keep-alives to the leader.
    mutating func dispatchKeepAlives() {
        guard let leader = raftStatus.leader, keepAlives.count > 0 else { return }
        for (id, keepAlive) in keepAlives.takeUnsent(now: now, crossesLink: leader != record.id) {
            if leader == record.id {
                enqueueKeepAlive(id: id, keepAlive, from: nil)
            } else {
                send(.keepAliveRequest(id: id, keepAlive), to: leader)
            }
        }
    }

    /// Queues a keep-alive on the leader, to be answered after the next read barrier. Its member repeats it every
    /// second while the caller waits, and each repetition extends its deadline here.
    mutating func enqueueKeepAlive(id: UInt64, _ keepAlive: KeepAlive, from member: MemberID?) {
        guard raftStatus.role == .leader, reads.count < keepAlive.waitingMax else { return }
        reads.append(
            PendingRead(
                request: RequestID(0), deadline: now + ReplicaLimits.resendMilliseconds * 2,
                question: .keepAlive(id: id, keepAlive, from: member), minimum: .zero))
    }

    /// The reply names the leader's revision and epoch. This member may lag, and at its own revision a lease that has
    /// expired could still be alive.
    mutating func keepAliveAnswered(_ id: UInt64, _ renewals: [LeaseRenewal], _ revision: Revision, _ epoch: Epoch) {
        guard let asked = keepAlives.remove(id) else { return }
        if let report = asked.report {
            return reportAnswered(report, renewals.first, deadline: asked.deadline, revision, epoch)
        }
        if let denial = renewals.first?.denial, renewals.allSatisfy({ $0.denial != nil }) {
            return reply(asked.request, .failed(.denied(denial)))
        }
        guard !asked.keepAlive.renews, !asked.keepAlive.isEtcd, let lease = renewals.first, case .renewed = lease.status
        else {
            return effects.replies.append(
                ReplicaReply(id: asked.request, result: .leases(renewals), revision: revision, epoch: epoch))
        }
        // The leader supplies only the remaining time; the lease's nodes and locks are read from local state.
        reads.append(
            PendingRead(
                request: asked.request, deadline: asked.deadline,
                question: .lease(lease.lease, remainingMilliseconds: lease.remainingMilliseconds), minimum: .zero,
                principal: asked.keepAlive.principal))
    }

    // MARK: The leader

    /// Whether this member is the leader and has started tracking lease deadlines in this term.
    @inline(__always) var tracksLeases: Bool { isLeader ? leaseExpiry.isTracking(in: raftStatus.term) : false }

    /// Starts tracking deadlines once the first entry of the term is applied. With jobs, that is spread over several
    /// turns. A lease cannot expire before its turn has come.
    mutating func startTrackingLeases() {
        guard isLeader else { return leaseExpiry.end() }
        if !tracksLeases, let start = raft?.leadershipStart, appliedIndex >= start {
            leaseExpiry.begin(raftStatus.term, stepMax: leaseStepMax, now: now)
        }
        guard tracksLeases, let first = leaseExpiry.firstUntracked else { return }
        let limit = start.jobThreshold.map { max($0, 1) } ?? .max
        let leases = state.leaseTTLs(from: first, limit: limit)
        leaseExpiry.track(leases, areLast: leases.count < limit, clock: raftPosition.clusterClock)
    }

    var leaseStepMax: UInt64 { start.raft.heartbeatMilliseconds + 2 * ReplicaLimits.tickMilliseconds }

    /// Updates the deadlines after a lease command is applied.
    mutating func leasesChanged(_ operation: LeaseOperation, _ outcome: Outcome) {
        if case .evict(let lease, _) = operation { leaseExpiry.evicted(lease, by: appliedIndex) }
        guard tracksLeases, case .applied = outcome.verdict else { return }
        switch operation {
        case .grant:
            let lease = LeaseID(outcome.revision.rawValue)
            guard let terms = state.leaseTerms(lease) else { return }
            // A replayed grant must not prolong a lease that has been evicted since.
            guard terms.isRenewable || leaseExpiry.remaining(lease) == nil else { return }
            leaseExpiry.renew(lease, ttlMilliseconds: terms.ttlMilliseconds)
        case .revoke(let lease): leaseExpiry.remove(lease)
        case .evict(let lease, let ttlMilliseconds): leaseExpiry.shorten(lease, toMilliseconds: ttlMilliseconds)
        case .expire(let leases):
            for lease in leases { leaseExpiry.expired(lease) }
        case .prolong(let leases): leaseExpiry.prolonged(leases, by: appliedIndex)
        }
    }

    mutating func sessionsChanged(_ operation: ZooKeeperOperation, _ outcome: Outcome) {
        switch operation {
        case .openSession(let ttlMilliseconds, _): leasesChanged(.grant(ttlMilliseconds: ttlMilliseconds), outcome)
        case .closeSession(let attachment): leasesChanged(.revoke(attachment.session), outcome)
        case .resumeSession, .write, .importNodes, .raiseRevision: break
        }
    }

    mutating func sessionsChanged(_ operation: ConsulOperation, _ outcome: Outcome) {
        switch operation {
        case .createSession(let session): leasesChanged(.grant(ttlMilliseconds: session.leaseMilliseconds), outcome)
        // An id with a wrong secret leaves the lease alone.
        case .destroySession(let id): if state.leaseTerms(id.lease) == nil { leasesChanged(.revoke(id.lease), outcome) }
        case .transaction, .register, .deregister, .maintain: break
        }
    }

    mutating func etcdLeasesChanged(_ operation: EtcdOperation, _ outcome: Outcome) {
        guard tracksLeases, case .applied(let results) = outcome.verdict else { return }
        switch operation {
        case .grant:
            guard let lease = state.etcdLease(results[0].number ?? 0), let terms = state.leaseTerms(lease) else {
                return
            }
            leaseExpiry.renew(lease, ttlMilliseconds: terms.ttlMilliseconds)
        case .revoke: leaseExpiry.remove(LeaseID(UInt64(results[0].number ?? 0)))
        case .importing(let step): if step.finalRevision > 0 { leaseExpiry.trackAgain(from: .firstOfEtcd) }
        case .transaction, .compact, .access, .alarm: break
        }
    }

    /// Answers a keep-alive whose read barrier has completed.
    /// - Returns: false if the answer must wait for an entry that ends or prolongs one of its leases.
    mutating func answerKeepAlive(id: UInt64, _ keepAlive: KeepAlive, from member: MemberID?) -> Bool {
        guard tracksLeases else {
            // Retry with the next leader.
            if member == nil { keepAlives.askAgain(askedUntil: .max) }
            return true
        }
        if leaseExpiry.awaitsEntry(forAnyOf: keepAlive.leases, committed: raftPosition.commitIndex) { return false }
        let refused = refusals(of: keepAlive, for: keepAlive.leases)
        let terms = zip(keepAlive.leases, refused).map { $1 == nil ? self.terms(of: $0) : nil }
        let checked = zip(keepAlive.leases, terms)
        let uncovered = keepAlive.renews ? checked.filter { needsProlonging($0, $1) }.map(\.0) : []
        guard uncovered.isEmpty else {
            leaseExpiry.prolong(uncovered)
            // This turn has made its proposals already, so another must follow at once.
            writes.retry(at: now)
            return false
        }
        let renewals = refused.indices.map { refused[$0] ?? renew(keepAlive.leases[$0], terms[$0], keepAlive.renews) }
        if let member {
            send(.keepAliveResponse(id: id, renewals, state.revision, state.epoch), to: member)
        } else {
            keepAliveAnswered(id, renewals, state.revision, state.epoch)
        }
        return true
    }

    /// As a mutating method, this reads the state in place.
    private mutating func terms(of lease: LeaseID) -> LeaseTerms? { state.leaseTerms(lease) }

    private mutating func needsProlonging(_ lease: LeaseID, _ terms: LeaseTerms?) -> Bool {
        guard !lease.isHidden, let terms, terms.isRenewable else { return false }
        let clock = raftPosition.clusterClock
        return !terms.coversRenewal(at: clock) && !leaseExpiry.isProlonged(lease, at: clock)
    }

    /// Logs that leases are renewed beyond their deadlines. Like an expiry, this needs no free disk space.
    mutating func proposeProlonging() {
        while !leaseExpiry.toProlong.isEmpty, mayShareState {
            let leases = Array(leaseExpiry.toProlong.suffix(ModelLimits.leasesPerExpiryMax))
            guard case .accepted(let index, _) = proposeAsLeader([.lease(.prolong(leases))]) else { return }
            leaseExpiry.proposedProlonging(count: leases.count, index: index, clock: raftPosition.clusterClock)
        }
    }

    private mutating func renew(_ lease: LeaseID, _ terms: LeaseTerms?, _ renews: Bool) -> LeaseRenewal {
        guard let terms else {
            return LeaseRenewal(lease: lease, status: lease.rawValue <= state.revision.rawValue ? .expired : .notFound)
        }
        let remaining = leaseExpiry.remaining(lease) ?? terms.ttlMilliseconds
        guard renews else {
            let status = LeaseRenewal.Status.renewed(
                ttlMilliseconds: terms.ttlMilliseconds, changeRevision: terms.changeRevision)
            return LeaseRenewal(lease: lease, status: status, remainingMilliseconds: remaining)
        }
        guard terms.isRenewable else { return LeaseRenewal(lease: lease, status: .expired) }
        leaseExpiry.renew(lease, ttlMilliseconds: terms.ttlMilliseconds)
        return LeaseRenewal(
            lease: lease,
            status: .renewed(ttlMilliseconds: terms.ttlMilliseconds, changeRevision: terms.changeRevision),
            remainingMilliseconds: remaining)
    }

    // MARK: Expiry

    @inline(__always) var mayHaveExpiries: Bool {
        mutating get {
            leaseExpiry.untilNext == 0 || summary.nextDeadline ?? .max <= raftPosition.clusterClock
                || state.isAccessEnabled
        }
    }

    /// Proposes the expiry of overdue leases, lock waits, messages and nodes, with at most one such entry in flight.
    /// This runs before client writes are proposed, so that heavy load cannot starve expiry.
    mutating func proposeExpiries() {
        guard tracksLeases, mayShareState, raft?.transferTarget == nil,
            leaseExpiry.mayPropose(in: raftStatus.term, applied: appliedIndex)
        else { return }
        var operations: [Operation] = []
        let leases = dueLeases()
        if !leases.isEmpty { operations.append(.lease(.expire(leases))) }
        let waits = state.overdueWaits(clock: raft?.clusterClock ?? 0, limit: ReplicaLimits.expiredChangesPerEntry)
        if !waits.isEmpty { operations.append(.lock(.expireWaits(waits))) }
        if let due = state.nextMessageDeadline, due <= raft?.clusterClock ?? 0 { operations.append(.topic(.expire)) }
        if let due = state.nextNodeDeadline, due <= raft?.clusterClock ?? 0 { operations.append(.expireNodes) }
        if isTokenExpiryDue { operations.append(.access(.expire)) }
        if let observation = dueTimeObservation() { operations.append(.access(observation)) }
        guard !operations.isEmpty, case .accepted(let index, let term) = proposeAsLeader(operations) else { return }
        leaseExpiry.proposed(leases, term: term, index: index)
    }

    /// Returns as many overdue leases as fit in one entry's change budget. A lease is never split across entries.
    private mutating func dueLeases() -> [LeaseID] {
        guard leaseExpiry.untilNext == 0 else { return [] }
        let overdue = leaseExpiry.takeOverdue()
        guard !overdue.isEmpty else { return [] }
        let renewed = reads.keptAliveLeases(among: Set(overdue)) { refusals(of: $0, for: [$1])[0] == nil }
        let due = leaseExpiry.putBack(overdue) { [state] lease in
            // Keep-alives of an evicted or restored lease are refused, so they must not postpone its expiry.
            renewed.contains(lease) && state.leaseTerms(lease)?.isRenewable == true
        }
        var changes = 0
        var leases: [LeaseID] = []
        for lease in due.prefix(ReplicaLimits.expiredChangesPerEntry) {
            guard let terms = state.leaseTerms(lease) else {
                leaseExpiry.remove(lease)
                continue
            }
            if !leases.isEmpty, changes + terms.ownedCount + 1 > ReplicaLimits.expiredChangesPerEntry { break }
            changes += terms.ownedCount + 1
            leases.append(lease)
        }
        return leases
    }

    /// The earliest time at which a lease, a lock wait, a message or a node may expire.
    @inline(__always) func nextExpiryDeadline(clock: UInt64) -> UInt64 {
        guard leaseExpiry.firstUntracked == nil else { return now }
        var deadline = leaseExpiry.untilNext.map { now + max($0, 1) } ?? .max
        if let due = summary.nextDeadline {
            deadline = min(deadline, now + max(due - min(due, clock), 1))
        }
        return deadline
    }
}
