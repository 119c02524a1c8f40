import ConcordChecker
import ConcordModel
import ConcordReplica

/// The history of lease holders and watchers in the format of docs/reference/histories.md, for `LeaseChecker`,
/// `LockChecker` and `WatchChecker`.
struct CoordinationHistory {
    private(set) var operations: [RecordedOperation] = []
    private var positions = 0

    mutating func nextPosition() -> Int {
        positions += 1
        return positions
    }

    /// Returns the history with facts added from the log: which grant each release ended, and when each wait timed out.
    /// - Parameter clocksAreRight: if false, a lease may expire at any time.
    func completed(_ locks: LockModel, clocksAreRight: Bool) -> [RecordedOperation] {
        operations.flatMap { operation -> [RecordedOperation] in
            var operation = operation
            switch operation.function {
            case "lease-grant":
                guard !clocksAreRight, case .map(var fields) = operation.result else { break }
                fields[HistoryTerm.ttl] = .int(1)
                operation.result = .map(fields)
            case "acquire":
                guard operation.result == HistoryTerm.lockTimeout, let claim = operation.claim else { break }
                let ends = locks.waitsEnded[claim]?.filter { Int64($0.rawValue) <= operation.revision ?? .max } ?? []
                if ends.count == 1 {
                    operation.revision = Int64(ends[0].rawValue)
                } else {
                    (operation.outcome, operation.returned) = (.unknown, .max)
                }
            case "release": return releases(operation, locks)
            default: break
            }
            return [operation]
        }
    }

    /// Returns one release for each grant that the operation may have ended. Without a response, it could be any of
    /// them.
    private func releases(_ operation: RecordedOperation, _ locks: LockModel) -> [RecordedOperation] {
        let isRefused = operation.outcome == .ok && operation.result != .null
        guard !isRefused, let claim = operation.claim, let tokens = locks.grants[claim] else { return [] }
        let before = operation.revision.flatMap { locks.lock(claim.lock, at: Revision(UInt64(max(1, $0) - 1))) }
        return tokens.sorted().map { token in
            var release = operation
            release.argument = .map([HistoryTerm.token: token.history])
            if operation.outcome == .ok, before?.token != token || before?.holder != claim.lease {
                (release.outcome, release.returned) = (.unknown, .max)
            }
            return release
        }
    }

    // MARK: Lease holders

    /// - Parameter reply: `nil` if the request was never answered.
    mutating func record(_ request: HolderRequest, _ reply: ReplicaReply?, at time: UInt64) {
        switch request.purpose {
        case .grant(let ttlMilliseconds):
            let lease = HistoryTerm.map([
                (HistoryTerm.lease, reply?.outcome?.revision.history),
                (HistoryTerm.ttl, .int(Int64(ttlMilliseconds))),
            ])
            add(request, "lease-grant", nil, .null, reply, lease, at: time)
        case .keepAlive: keepAlives(request, reply, at: time)
        case .acquire(let claim):
            let argument = HistoryTerm.map([(HistoryTerm.lease, claim.lease.history)])
            acquire(request, claim, argument, reply, at: time)
        case .change(.lease(.revoke(let lease))):
            add(request, "lease-revoke", lease.history, .null, reply, .null, at: time)
        case .change(.lease(.evict(let lease, _))):
            // To the history's checkers, an eviction is a revocation that takes effect at some later time.
            add(request, "lease-revoke", lease.history, .null, nil, .null, at: time)
        case .change(.lock(.release(let lock, let lease, _))):
            let argument = HistoryTerm.map([(HistoryTerm.lease, lease.history)])
            add(request, "release", .text(lock.text), argument, reply, .null, at: time)
        case .change(let operation):
            guard let recorded = operation.recordedWithLease else { return }
            add(
                request, recorded.function, .text(recorded.key.text), recorded.argument, reply,
                reply?.changeResult ?? .null, at: time)
        }
    }

    private mutating func add(
        _ request: HolderRequest, _ function: String, _ key: HistoryValue?, _ argument: HistoryValue,
        _ reply: ReplicaReply?, _ result: HistoryValue, at time: UInt64
    ) {
        var operation = RecordedOperation(
            process: .int(Int64(request.holder)), function: function, key: key, argument: argument, outcome: .unknown,
            invoked: request.position, returned: .max, invokedTime: Int64(request.sentAt) * 1000)
        defer { operations.append(operation) }
        guard let reply else { return }
        switch reply.result {
        case .outcome(let outcome):
            operation.outcome = .ok
            operation.result = result
            operation.revision = Int64(outcome.revision.rawValue)
            if case .refused(let refusal) = outcome.verdict {
                if refusal.code == .superseded { return operation.outcome = .unknown }
                operation.result = HistoryTerm.refused(refusal.code == .leaseExpired ? "lease_expired" : "refused")
            }
        case .failed(.lockTimeout):
            operation.outcome = .ok
            operation.result = HistoryTerm.lockTimeout
            operation.revision = Int64(reply.revision.rawValue)
        case .failed(.outcomeUnknown): return
        default: operation.outcome = .fail
        }
        operation.returned = nextPosition()
        operation.returnedTime = Int64(time) * 1000
    }

    /// Records an acquire. A repeated request may arrive after the original claim has ended, so only its grant is
    /// conclusive.
    private mutating func acquire(
        _ request: HolderRequest, _ claim: LockClaimRequest, _ argument: HistoryValue, _ reply: ReplicaReply?,
        at time: UInt64
    ) {
        let result = HistoryTerm.map([
            (HistoryTerm.token, reply?.outcome?.number.map { .int($0) }), (HistoryTerm.lease, claim.lease.history),
        ])
        guard request.isBackground else {
            return add(request, "acquire", .text(claim.lock.text), argument, reply, result, at: time)
        }
        guard case .outcome(let outcome)? = reply?.result, case .applied = outcome.verdict else {
            return add(request, "acquire", .text(claim.lock.text), argument, nil, .null, at: time)
        }
        operations.append(
            .delivery(
                process: .int(Int64(request.holder)), "grant", result, key: .text(claim.lock.text),
                at: nextPosition(), time: Int64(time) * 1000, revision: Int64(outcome.revision.rawValue)))
    }

    /// Records one keep-alive per lease. An unanswered one may have reached the leader, so its outcome is unknown.
    private mutating func keepAlives(_ request: HolderRequest, _ reply: ReplicaReply?, at time: UInt64) {
        guard case .keepAlive(let leases) = request.purpose else { return }
        var renewals: [LeaseID: LeaseRenewal.Status] = [:]
        if case .leases(let answered)? = reply?.result {
            for renewal in answered { renewals[renewal.lease] = renewal.status }
        }
        let returned = nextPosition()
        for lease in leases {
            var operation = RecordedOperation(
                process: .int(Int64(request.holder)), function: "lease-keepalive", key: lease.history,
                outcome: .unknown, invoked: request.position, returned: .max,
                invokedTime: Int64(request.sentAt) * 1000)
            if let status = renewals[lease] {
                operation.outcome = .ok
                operation.returned = returned
                operation.returnedTime = Int64(time) * 1000
                if status == .expired {
                    operation.result = HistoryTerm.refused("lease_expired")
                    operation.revision = reply.map { Int64($0.revision.rawValue) }
                }
            }
            operations.append(operation)
        }
    }

    // MARK: Watchers

    mutating func recordWatch(_ watcher: Watcher, after: Revision?, isInitial: Bool, begun position: Int) {
        let scope: HistoryValue
        switch watcher.subject {
        case .node, .lock, .topic: scope = HistoryTerm.node
        case .children: scope = HistoryTerm.children
        case .subtree: scope = HistoryTerm.subtree
        }
        operations.append(
            RecordedOperation(
                process: watcher.process, function: "watch", key: .text(watcher.subject.key.text),
                argument: HistoryTerm.map([
                    (HistoryTerm.scope, scope), (HistoryTerm.after, after?.history),
                    (HistoryTerm.initial, isInitial ? .bool(true) : nil),
                ]), outcome: .ok, invoked: position, returned: nextPosition()))
    }

    mutating func deliver(_ fields: [(HistoryValue, HistoryValue?)], to watcher: Watcher) {
        operations.append(
            .delivery(process: watcher.process, "event", HistoryTerm.map(fields), at: nextPosition()))
    }

    /// Records the events of each revision as one delivery.
    mutating func deliver(_ events: [Event], to watcher: Watcher) {
        var rest = events[...]
        while let first = rest.first {
            let ofRevision = rest.prefix { $0.revision == first.revision }
            rest = rest.dropFirst(ofRevision.count)
            deliver(
                [
                    (HistoryTerm.type, HistoryTerm.events), (HistoryTerm.revision, first.revision.history),
                    (HistoryTerm.events, .list(ofRevision.map(\.history))),
                ], to: watcher)
        }
    }

    // MARK: Polls

    /// Records a poll response as a linearizable read.
    mutating func record(_ answer: HolderObservations.Answer, by poller: Poller, begun position: Int) {
        var operation = RecordedOperation(
            process: poller.process, function: "get", key: .text(answer.question.subject.key.text), outcome: .ok,
            invoked: position, returned: nextPosition(), revision: Int64(answer.revision.rawValue))
        if case .coordination(.lock(let lock)) = answer.result {
            operation.function = "lock"
            let holders = [lock.holder].compactMap { $0 }.map { holder in
                HistoryTerm.map([
                    (HistoryTerm.token, holder.token.history), (HistoryTerm.lease, holder.lease.history),
                ])
            }
            operation.result = .map([
                .text("holders"): .list(holders),
                .text("queue"): .list(lock.queue.map { .map([HistoryTerm.lease: $0.history]) }),
            ])
        }
        operations.append(operation)
    }
}

// MARK: - Conversion to history values

extension RecordedOperation {
    fileprivate var claim: LockClaim? {
        guard case .text(let lock)? = key, case .map(let fields) = argument,
            case .int(let lease)? = fields[HistoryTerm.lease]
        else { return nil }
        return LockClaim(lock: Key(text: lock), lease: LeaseID(UInt64(lease)))
    }
}

extension Outcome {
    /// The number in the first result of an applied command: a token, a sum or a count of deleted nodes.
    fileprivate var number: Int64? {
        guard case .applied(let results) = verdict else { return nil }
        return results.first?.number
    }
}

extension ReplicaReply {
    fileprivate var outcome: Outcome? {
        guard case .outcome(let outcome) = result else { return nil }
        return outcome
    }

    /// The result of a node write, as a history value.
    fileprivate var changeResult: HistoryValue {
        guard case .applied(let results)? = outcome?.verdict, let result = results.first else { return .null }
        return HistoryTerm.map([
            (HistoryTerm.number, result.number.map { .int($0) }), (HistoryTerm.key, .text(result.key.text)),
        ])
    }
}

extension LeaseID {
    fileprivate var history: HistoryValue { .int(Int64(rawValue)) }
}

extension Operation {
    /// The history form of the operation, including its lease. A service instance is recorded as a node without a
    /// value, because no request supplies the whole value.
    fileprivate var recordedWithLease: (function: String, key: Key, argument: HistoryValue)? {
        switch self {
        case .service(.deregister(let instance, _)): return ("delete", instance.key, .null)
        case .service(.register(let instance, let lease, _)), .service(.setDraining(let instance, let lease?, _)):
            return ("put", instance.key, .map([HistoryTerm.lease: lease.history]))
        case .put(let put):
            guard var recorded else { return nil }
            if case .lease(let lease) = put.owner, case .map(var fields) = recorded.argument {
                fields[HistoryTerm.lease] = lease.history
                recorded.argument = .map(fields)
            }
            return recorded
        default: return recorded
        }
    }
}

extension Event {
    fileprivate var history: HistoryValue {
        HistoryTerm.map([
            (HistoryTerm.type, kind == .put ? HistoryTerm.put : HistoryTerm.delete),
            (HistoryTerm.path, .text(key.text)), (HistoryTerm.value, ValueText.history(value)),
            (HistoryTerm.previousRevision, previousRevision?.history ?? .null),
            (HistoryTerm.cause, cause == .client ? nil : HistoryTerm.lease),
        ])
    }
}

extension HistoryTerm {
    static let lease = HistoryValue.text("lease")
    static let ttl = HistoryValue.text("ttl_ms")
    static let token = HistoryValue.text("token")
    static let after = HistoryValue.text("after")
    static let initial = HistoryValue.text("initial")
    static let node = HistoryValue.text("node")
    static let type = HistoryValue.text("type")
    static let path = HistoryValue.text("path")
    static let revision = HistoryValue.text("revision")
    static let events = HistoryValue.text("events")
    static let synced = HistoryValue.text("synced")
    static let progress = HistoryValue.text("progress")
    static let compacted = HistoryValue.text("compacted")
    static let firstAvailable = HistoryValue.text("first_available")
    static let previousRevision = HistoryValue.text("previous_revision")
    static let cause = HistoryValue.text("cause")
    static let lockTimeout = refused("lock_timeout")
    static let put = HistoryValue.text("put")
    static let delete = HistoryValue.text("delete")
}
