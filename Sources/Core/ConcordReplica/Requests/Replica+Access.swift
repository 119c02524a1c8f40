import ConcordBytes
package import ConcordModel
import ConcordRaft
package import ConcordState
import ConcordStorage

// Applies the state's access rules to requests. This member may lag, so it refuses a request only after a read barrier:
// a token that was just created works on every member. A write that passes here is checked again in `apply`.

/// A member's copy of the tokens and roles, for decisions made outside the replica.
package struct AccessGate: Sendable {
    /// `nil` while access control is off.
    @Indirect fileprivate var table: AccessTable?
    /// The member's estimate of the cluster clock.
    package internal(set) var clock: UInt64 = 0
    /// Whether the member has restarted and may not know yet that access control is on.
    package internal(set) var isCatchingUp = false
    var logEnd: LogEndAccess?

    package init() {}

    package fileprivate(set) var isEnabled = false

    /// Changes whenever a token or role does.
    package fileprivate(set) var version: UInt128 = 0

    /// The gate by all entries that the member has, also those that wait for a leader to be applied. It suits only
    /// requests that read nothing from the state.
    package var ofWholeLog: AccessGate {
        guard let table = logEnd?.table, table.isEnabled else { return self }
        var gate = self
        (gate.table, gate.version, gate.isEnabled) = (table, table.digest, true)
        return gate
    }

    /// When a key was last changed by those entries, since 1970.
    package var lastLoggedChange: UInt64? { logEnd?.lastChangeWallMilliseconds }

    /// Whether the roles let a caller without a token write anything.
    package var allowsAnonymousWrites: Bool { table?.allowsAnonymousWrites ?? true }

    package func denial(of right: Right, to principal: Principal) -> AccessDenial? {
        table?.denial(of: right, to: principal, clock: clock)
    }

    /// Returns who a principal is; `nil` if its claim is false or access control is off.
    package func identify(_ principal: Principal, asEtcd: Bool, _ known: inout KnownCallers) -> Identity? {
        guard isEnabled else { return nil }
        if let caller = known.recall(principal, version: version, clock: clock, asEtcd: asEtcd) { return caller }
        return table.flatMap { known.learn(principal, from: $0, clock: clock, asEtcd: asEtcd) }
    }

    package func token(named id: [UInt8]) -> AccessToken? { table?.token(named: id) }

    package var loginRules: [LoginRule] { table?.allLoginRules ?? [] }
    package func loginRule(ofToken id: [UInt8]) -> LoginRule? { table?.loginRule(ofToken: id) }

    /// Returns the token that a principal proves, if any.
    /// - Parameter asEtcd: whether a certificate without a binding stands for the user of its name.
    package func token(of principal: Principal, asEtcd: Bool = false) -> AccessToken? {
        table?.identify(principal, clock: clock, asEtcd: asEtcd)?.token
    }
}

extension Replica {
    package var accessGate: AccessGate {
        var gate = AccessGate()
        gate.isCatchingUp = !reads.hasCaughtUp
        followLogEnd(&gate)
        if state.isAccessEnabled {
            (gate.table, gate.version, gate.clock) = (state.access, state.access.digest, accessClock)
            gate.isEnabled = true
        }
        return gate
    }

    @inline(never) func followLogEnd(_ gate: inout AccessGate) {
        gate.logEnd = reads.hasCaughtUp || raftStatus.leader != nil ? nil : logEndAccess
    }

    // MARK: Time

    /// The cluster clock, extrapolated since the leader last reported it, so that tokens also expire on a member that
    /// is cut off.
    @inline(__always) var accessClock: UInt64 {
        clockEstimate.extrapolating(heardClusterClock, now: now)
    }

    /// Also runs at the end of a turn, so that a pause before the next one counts.
    @inline(__always) mutating func noteClusterClock(_ raftClock: UInt64) {
        clockEstimate.hear(max(state.clock, raftClock), now: now)
    }

    /// Whether the leader should propose `AccessOperation.expire`. Logging an expiry makes it final.
    var isTokenExpiryDue: Bool {
        guard state.isAccessEnabled, let expiry = state.nextTokenExpiry else { return false }
        return raft?.clusterClock ?? 0 >= min(expiry, state.clock + AccessLimits.clockRecordMilliseconds)
    }

    /// Returns `AccessOperation.observeTime` if the leader should propose it.
    mutating func dueTimeObservation() -> AccessOperation? {
        guard healthReports.hasNewClocks else { return nil }
        healthReports.hasNewClocks = false
        guard state.isAccessEnabled, state.featureLevel >= AccessLimits.wallEndsFeatureLevel,
            let configuration = raft?.configuration, let time = agreedWallMilliseconds(in: configuration),
            time <= AccessLimits.wallMillisecondsMax
        else { return nil }
        let isFinal = !configuration.hasQuorum { $0 == record.id }
        guard state.access.tokenToUpdate(atWallTime: time, isFinal: isFinal) != nil else { return nil }
        return .observeTime(milliseconds: time, isFinal: isFinal)
    }

    // MARK: Writes, keep-alives and leadership transfers

    /// Starts a write, a keep-alive or a leadership transfer if its caller may make it. A refused one never reaches the log.
    /// - Parameter isCurrent: whether the request has been through a read barrier.
    mutating func admit(_ request: ReplicaRequest, deadline: UInt64, isCurrent: Bool) {
        switch request.body {
        case .write(let operation, let retry, let tokens):
            admit(operation, retry, tokens, of: request, deadline: deadline, isCurrent: isCurrent)
        case .transferLeadership(let target):
            // A transfer is not logged, so nothing checks it a second time, and this member may not know yet that
            // access control is on.
            guard isCurrent || request.principal.kind == .local else { return postpone(request, deadline: deadline) }
            if let denial = accessGate.denial(of: Right(.cluster, .write), to: request.principal) {
                return reply(request.id, .failed(.denied(denial)))
            }
            enqueueTransfer(to: target, request: request.id, deadline: deadline)
        // The leader checks a keep-alive.
        case .keepAlive(let keepAlive):
            guard isCurrent || !mayMisdate(request.principal) else { return postpone(request, deadline: deadline) }
            admit(keepAlive, of: request, deadline: deadline)
        case .read, .poll, .watch, .cluster, .backup: preconditionFailure("a read was admitted as a write")
        }
    }

    @inline(__always) mutating func admit(
        _ operation: Operation, _ retry: IdempotencyToken, _ tokens: [LockToken], of request: ReplicaRequest,
        deadline: UInt64, isCurrent: Bool
    ) {
        if state.isAccessEnabled {
            let clock = accessClock
            if let denial = state.denial(of: operation, tokens: tokens, to: request.principal, clock: clock) {
                return isCurrent ? reply(request.id, .failed(.denied(denial))) : postpone(request, deadline: deadline)
            }
        }
        guard state.featureLevel >= ModelLimits.featureLevel, !request.body.isReport else {
            return admitAllowed(operation, retry, tokens, of: request, deadline: deadline, isCurrent: isCurrent)
        }
        enqueue(
            operation, retry: retry, tokens: tokens, principal: request.principal.bytes, request: request.id,
            deadline: deadline)
    }

    /// Admits a report, or any write below the latest feature level.
    @inline(never) private mutating func admitAllowed(
        _ operation: Operation, _ retry: IdempotencyToken, _ tokens: [LockToken], of request: ReplicaRequest,
        deadline: UInt64, isCurrent: Bool
    ) {
        let isReport = request.body.isReport
        // A report that repeats the status is not logged, so nothing checks it a second time.
        if !isCurrent, isReport || lacksFeatureLevel(for: operation) || mayMisdate(request.principal) {
            return postpone(request, deadline: deadline)
        }
        if isReport, takeRepeatedReport(request, deadline: deadline) { return }
        enqueue(
            operation, retry: retry, tokens: tokens, principal: shared(request.principal).bytes, request: request.id,
            deadline: deadline)
    }

    /// Returns a principal in a form that all members understand.
    func shared(_ principal: Principal) -> Principal {
        state.featureLevel >= AccessLimits.revokedCertificatesFeatureLevel ? principal : principal.undated
    }

    /// Whether a certificate would lose its date only because this member has yet to learn the feature level.
    private func mayMisdate(_ principal: Principal) -> Bool { !reads.hasCaughtUp && shared(principal) != principal }

    /// Admits a request again after a read barrier.
    @inline(never) private mutating func postpone(_ request: ReplicaRequest, deadline: UInt64) {
        reads.append(pendingRead(request, deadline: deadline, .admission(request)))
    }

    private mutating func admit(_ keepAlive: KeepAlive, of request: ReplicaRequest, deadline: UInt64) {
        var keepAlive = keepAlive
        keepAlive.principal = shared(request.principal)
        let isAgent =
            keepAlive.renews && keepAlive.leases.count == 1 && state.machine(owning: keepAlive.leases[0]) != nil
        keepAlives.append(request.id, keepAlive, deadline: deadline, isPatient: isAgent)
    }

    // MARK: Reads

    /// With access control, a read waits for its minimum revision only after a first check, so that strangers cannot
    /// fill the table of waiting requests.
    @inline(__always) func pendingRead(
        _ request: ReplicaRequest, deadline: UInt64, _ question: PendingRead.Question, minimum: Revision = .zero
    ) -> PendingRead {
        var read = PendingRead(
            request: request.id, deadline: deadline, question: question, minimum: minimum, principal: request.principal)
        if minimum > state.revision, state.isAccessEnabled, !read.isLocalBackup {
            (read.minimum, read.deferredMinimum) = (.zero, minimum)
        }
        return read
    }

    /// Checks a read against the state that would answer it.
    /// - Returns: false if the read was refused, or was queued to be checked again.
    mutating func authorize(_ read: PendingRead) -> Bool {
        var read = read
        guard let denial = denial(of: read) else {
            guard read.deferredMinimum > state.revision else { return true }
            read.minimum = read.deferredMinimum
            reads.appendLocal(read)
            return false
        }
        if read.skipsBarrier {
            read.skipsBarrier = false
            reads.append(read)
        } else {
            reply(read.request, .failed(.denied(denial)))
        }
        return false
    }

    private func denial(of read: PendingRead) -> AccessDenial? {
        let (principal, clock) = (read.principal, accessClock)
        switch read.question {
        case .query(let query): return state.denial(of: query, to: principal, clock: clock)
        case .poll(let poll):
            return state.denial(of: poll.query, to: principal, clock: clock)
                ?? state.denial(watching: poll.subject, to: principal, clock: clock)
        case .watch(let watches):
            let caller = state.access.identify(principal, clock: clock)
            for watch in watches { if let denial = state.denial(watching: watch.subject, to: caller) { return denial } }
            return nil
        case .lease(let lease, _): return state.denial(of: .coordination(.lease(lease)), to: principal, clock: clock)
        case .cluster: return accessGate.denial(of: Right(.cluster, .read), to: principal)
        case .backup: return accessGate.denial(of: Right(.backups, .read), to: principal)
        // These two are checked by the code that answers them.
        case .keepAlive, .admission: return nil
        }
    }

    // MARK: Keep-alives

    /// Checks leases of a keep-alive on the leader.
    func refusals(of keepAlive: KeepAlive, for leases: [LeaseID]) -> [LeaseRenewal?] {
        var denials = [AccessDenial?](repeating: nil, count: leases.count)
        if state.isAccessEnabled, !keepAlive.isReport {
            if keepAlive.renews || keepAlive.isEtcd {
                denials = state.denials(renewing: leases, to: keepAlive.principal, clock: accessClock)
            } else if let denial = accessGate.denial(of: Right(.leases, .read), to: keepAlive.principal) {
                denials = denials.map { _ in denial }
            }
        }
        return zip(leases, denials).map { lease, denial in
            guard lease.isHidden == keepAlive.isReport, lease.isEtcd == keepAlive.isEtcd else {
                return LeaseRenewal(lease: lease, status: .notFound)
            }
            switch denial {
            case nil: return nil
            case .unauthenticated: return LeaseRenewal(lease: lease, status: .unauthenticated)
            case .forbidden(let right): return LeaseRenewal(lease: lease, status: .forbidden(right.level))
            }
        }
    }
}

extension LeaseRenewal {
    var denial: AccessDenial? {
        switch status {
        case .renewed, .expired, .notFound: nil
        case .unauthenticated: .unauthenticated
        case .forbidden(let level): .forbidden(Right(.leases, level))
        }
    }
}
