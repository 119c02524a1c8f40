import ConcordChecker
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Checks the responses to lease holders and watchers against the committed log.

extension ClusterSimulation {
    /// Whether all clocks stay within the drift bound. Lease timing is guaranteed only then.
    var clocksAreRight: Bool { !plan.classes.contains(.wildDrift) && !plan.classes.contains(.clockJump) }

    func check(_ model: CoordinationModel) {
        guard !coordination.holders.isEmpty else { return }
        for what in model.problems { problem(what) }
        let observations = coordination.observations
        for promise in observations.promises {
            if let what = brokenPromise(promise, model) { problem(what) }
        }
        for (lease, reportedAt) in observations.ends {
            guard let end = model.evictions[lease] ?? model.ends[lease]?.index, committedAt(end) <= reportedAt else {
                problem("a client was told at \(reportedAt) µs that lease \(lease.rawValue) had ended, and it had not")
                continue
            }
        }
        checkLocks(model.locks)
        if !plan.classes.contains(.pause) { checkHeardKeepAlives(model) }
        checkWatches(model)
        checkHistory(model.locks)
        if model.ends.values.contains(where: \.isExpiry) { coverage.reached(.leaseExpired) }
        if model.leasesEndedTogetherMax > 1 { coverage.reached(.leasesExpiredTogether) }
        if model.locks.passedOnCount > 0 { coverage.reached(.lockPassedOn) }
        if model.staleTokensCount > 0 { coverage.reached(.staleTokenRefused) }
    }

    // MARK: Leases

    func committedAt(_ index: LogIndex) -> UInt64 {
        let times = coordination.observations.committedAt
        return index.rawValue < times.count ? times[Int(index.rawValue)] : .max
    }

    /// Checks that a lease does not expire within its TTL, counted from the sending of the request on a client clock
    /// that may be 1 % slow. Also checks that the reported change revision is up to date. Returns the violation, if
    /// any.
    private func brokenPromise(_ promise: HolderObservations.Promise, _ model: CoordinationModel) -> String? {
        let name = "lease \(promise.lease.rawValue) of \(promise.ttlMilliseconds) ms"
        if let reported = promise.changeRevision {
            let changes = model.leaseChanges[promise.lease] ?? []
            let isKnown = changes.contains { $0.revision == reported }
            let missed = changes.last { $0.revision > reported && committedAt($0.index) < promise.sentAt }
            if !isKnown || missed != nil {
                return "\(name) is said to have changed last at \(reported.rawValue), and did so at "
                    + "\(changes.map(\.revision.rawValue))"
            }
        }
        if let eviction = model.evictions[promise.lease], committedAt(eviction) < promise.sentAt {
            return "\(name) was renewed after its eviction, by a request of \(promise.sentAt) µs"
        }
        guard let end = model.ends[promise.lease] else { return nil }
        let ended = committedAt(end.index)
        if ended < promise.sentAt {
            return "\(name) had ended at \(ended) µs, and was renewed after \(promise.sentAt) µs"
        }
        guard end.isExpiry, clocksAreRight, ended < promise.sentAt + promise.ttlMilliseconds * 100_000 / 99 else {
            return nil
        }
        return "\(name) ended at \(ended) µs, though it was renewed by a request of \(promise.sentAt) µs"
    }

    /// Checks that a leader never expires a lease while it is processing a keep-alive for that lease.
    private func checkHeardKeepAlives(_ model: CoordinationModel) {
        // An upper bound on the time until the leader's next turn ends.
        let turnMicroseconds: UInt64 = 1000
        for heard in coordination.observations.heard {
            guard let end = model.ends[heard.lease], end.isExpiry, end.term == heard.term,
                model.evictions[heard.lease] == nil,
                end.index.rawValue < coordination.observations.proposals.count
            else { continue }
            let proposal = coordination.observations.proposals[Int(end.index.rawValue)]
            guard proposal.term == end.term, heard.sentAt + turnMicroseconds < proposal.at,
                proposal.at < heard.answeredAt
            else { continue }
            problem(
                "the leader of term \(end.term.rawValue) ended lease \(heard.lease.rawValue) at \(proposal.at) µs, and had "
                    + "a keep-alive pending since \(heard.sentAt) µs")
        }
    }

    // MARK: Locks

    private func checkLocks(_ locks: LockModel) {
        for (claim, token) in coordination.observations.grants where locks.grants[claim]?.contains(token) != true {
            problem("a client received a grant of \(claim.lock) that is not in the log: token \(token.rawValue)")
        }
        for (claim, revision) in coordination.observations.timeouts {
            // A late duplicate of a request also times out if the lock was granted and then released.
            let isOver = locks.waitsEnded[claim]?.contains { $0 <= revision } ?? false
            guard !isOver, locks.grants[claim] == nil else { continue }
            problem("a client was told that its wait for \(claim.lock) was over, and it was not")
        }
    }

    /// Checks that a member answers a lock waiter in the same turn in which it applies the end of the wait.
    func checkWaitersAnswered() {
        for (id, request) in coordination.requests.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            guard case .acquire(let asked) = request.purpose else { continue }
            let member = members[request.member]
            guard !member.isPaused, !member.isInTurn, member.waiting[id] != nil else { continue }
            let claim = LockClaim(lock: asked.lock, lease: asked.lease)
            let status = member.running?.withReplica { $0.awaitsLock(claim) ? $0.state.status(of: claim) : .waits }
            guard let status, status != .waits else { continue }
            problem("\(member.name) has not answered a waiter for \(claim.lock) whose wait has ended: \(status)")
        }
    }

    // MARK: Watches

    private func checkWatches(_ model: CoordinationModel) {
        for delivery in coordination.observations.deliveries {
            let changes = model.nodes.changes(of: delivery.subject, after: delivery.after, through: delivery.through)
            if let what = delivery.difference(from: changes) { problem("a watcher of \(delivery.subject) was \(what)") }
        }
        for (subject, revision, nodes) in coordination.observations.listings {
            let present = model.nodes.nodes(of: subject, at: revision)
            let isRight = nodes.allSatisfy {
                present[$0.key]?.value == $0.value && present[$0.key]?.revision == $0.modifyRevision
            }
            if !isRight || nodes.count != present.count {
                problem(
                    "a watcher of \(subject) began at \(revision.rawValue) with \(nodes.map(\.key)), and there were "
                        + "\(present.keys.sorted())")
            }
        }
        for answer in coordination.observations.answers where !model.confirms(answer) {
            problem("a long poll was answered at \(answer.revision.rawValue) with \(answer.result)")
        }
    }

    // MARK: History checkers

    private func checkHistory(_ locks: LockModel) {
        for (_, request) in coordination.requests.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            coordination.history.record(request, nil, at: now)
        }
        let history = coordination.history.completed(locks, clocksAreRight: clocksAreRight)
        let verdicts = [
            LeaseChecker.check(
                history, bounds: LeaseBounds(lateNanosecondsMax: clocksAreRight ? 30_000_000_000 : 1 << 60)),
            LockChecker.check(history), WatchChecker.check(history),
        ]
        for verdict in verdicts {
            switch verdict {
            case .valid: break
            case .violation(let violation): problem(violation.explanation + describe(violation.operations))
            case .unknown(let why): problem("no verdict on what lease holders saw: \(why)")
            }
        }
    }
}

extension CoordinationModel {
    /// Whether a poll response matches the model's state at the response's revision.
    func confirms(_ answer: HolderObservations.Answer) -> Bool {
        let present = nodes.nodes(of: answer.question.subject, at: answer.revision)
        switch (answer.question, answer.result) {
        case (.node(let key), .notFound): return present[key] == nil
        case (.node(let key), .node(let node)):
            return present[key]?.revision == node.modifyRevision && present[key]?.value == node.value
        case (.lock(let lock), .coordination(.lock(let view))):
            let own = locks.lock(lock, at: answer.revision)
            return view.holder?.lease == own?.holder && view.holder?.token == own?.token
                && view.holder?.value == own?.value && view.queue == own?.queue.map(\.lease) ?? []
        case (.instances, .coordination(.instances(let instances))):
            return instances.count == present.count
                && instances.allSatisfy { instance in
                    present.values.contains {
                        $0.revision == instance.revision && $0.lease == instance.lease
                            && $0.key.name == instance.id[...]
                            && $0.value == [instance.isDraining ? 1 : 0] + instance.document
                    }
                }
        case (.services, .coordination(.services(let services))):
            let names = Set(present.keys.compactMap(\.parent))
            return services.count == names.count
                && services.allSatisfy { service in
                    let own = Key(ServiceInstanceKey.prefix(of: service.name).dropLast())
                    let serving = present.values.count { $0.key.parent == own && $0.value?.first != 1 }
                    return names.contains(own) && service.instancesCount == serving
                }
        default: return false
        }
    }
}
