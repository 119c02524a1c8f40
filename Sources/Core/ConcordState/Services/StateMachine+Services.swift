package import ConcordModel

// Applies registrations, reports and the leader's health changes. An instance is one node; see `InstanceValue`.

/// An instance as it is stored.
struct Instance {
    let key: Key
    let lease: LeaseID?
    var value: InstanceValue

    var isListedWithoutPanic: Bool { !value.isDraining && value.health?.status.isGood != false }
}

extension StateMachine {
    mutating func perform(_ operation: ServiceOperation, of command: Command) throws(RefusalError) -> Outcome {
        let wallMilliseconds = command.wallMilliseconds
        guard operation.instance?.isWellFormed ?? true else { throw RefusalError(.invalidRequest) }
        defer { spreadNodeChecks(wallMilliseconds: wallMilliseconds) }
        let change = change(.client, wallMilliseconds: wallMilliseconds)
        let done: NodeWriteResult
        switch operation {
        case .register(let name, let lease, let document):
            done = try register(name.key, InstanceRegistration(lease: lease, document: document), change)
        case .registerWithHealth(let name, let registration):
            guard registration.isWellFormed else { throw RefusalError(.invalidRequest) }
            try verify(registration.machine, for: registration.checks)
            done = try register(name.key, registration, change)
        case .machine(let operation): return try perform(operation, of: command)
        case .setDraining(let name, let lease, let isDraining, let claim):
            let instance = try instance(at: name.key, ownedBy: lease)
            try checkOwner(of: instance, is: claim)
            done = try setDraining(isDraining, of: instance, change)
        case .deregister(let name, let lease, let claim):
            try checkOwner(of: try instance(at: name.key, ownedBy: lease), is: claim)
            done = NodeWriteResult(status: .deleted, node: tree.remove(name.key, change), number: 1)
            revision = Revision(change.revision)
        case .report(let name, let report):
            let isNews = try apply(report, to: name.key, change)
            return outcome(.healthChanged, number: isNews ? 1 : 0)
        case .changeHealth(let changes):
            var count: UInt64 = 0
            for change in changes where apply(change, wallMilliseconds: wallMilliseconds) { count += 1 }
            return outcome(.healthChanged, number: count)
        }
        let key = operation.instance?.key ?? .root
        let node = done.node?.node(key: key, withValue: Operation.service(operation).returnsValue)
        let result = OperationResult(status: done.status, key: key, node: node, number: done.number)
        return Outcome(revision: revision, verdict: .applied([result]))
    }

    func instance(at key: Key) -> Instance? {
        guard let body = tree.nodes.record(key.bytes)?.body, let value = InstanceValue(body) else { return nil }
        return Instance(key: key, lease: body.lease, value: value)
    }

    /// Returns an instance if `lease` owns it, so that a replaced process cannot modify its successor's entry.
    private func instance(at key: Key, ownedBy lease: LeaseID?) throws(RefusalError) -> Instance {
        guard let instance = instance(at: key) else { throw RefusalError(.notFound) }
        try instance.checkKind(lease)
        guard instance.lease == lease else {
            throw RefusalError(.ownedByNewerLease, number: instance.lease?.rawValue)
        }
        return instance
    }

    mutating func put(_ instance: Instance, _ change: ChangeContext) throws(RefusalError) -> NodeWriteResult {
        let put = PutOperation(
            key: instance.key, value: instance.value.bytes, needsParent: false,
            owner: instance.lease.map { .lease($0) } ?? .permanent)
        let result = try tree.put(put, settings, change)
        revision = Revision(change.revision)
        return result
    }

    /// No quota refuses a drain. The way back is paced, which also bounds the drains.
    private mutating func setDraining(_ isDraining: Bool, of old: Instance, _ change: ChangeContext)
        throws(RefusalError) -> NodeWriteResult
    {
        var instance = old
        instance.value.isDraining = isDraining
        do {
            return try put(instance, change)
        } catch {
            guard hasShares, isDraining, error.code == .overQuota else { throw error }
            if !old.value.isDraining { rewrite(instance, change) }
            return NodeWriteResult(status: .replaced, node: tree.currentVersion(old.key.bytes, old.key.count))
        }
    }

    /// Stores a change of health. No quota refuses it, or a full cluster would go on listing a dead instance.
    mutating func rewrite(_ instance: Instance, _ change: ChangeContext) {
        guard let location = tree.nodes.find(instance.key.bytes) else {
            preconditionFailure("changed the health of an instance that does not exist")
        }
        tree.replace(
            location, instance.key, value: instance.value.bytes, lease: instance.lease, attributes: nil, change)
        revision = Revision(change.revision)
    }

    // MARK: Registrations

    /// Whether the instance is new on a machine that is in maintenance.
    private func joinsMaintenance(_ registration: InstanceRegistration, replacing present: Instance?) -> Bool {
        guard let claim = registration.machine, hasOwners, registration.lease == nil || !registration.checks.isEmpty,
            present?.lease != registration.lease || present?.value.health?.origin?.node.folded != claim.name.folded
        else { return false }
        return consulNode(claim.name)?.maintenance != nil
    }

    private mutating func register(
        _ key: Key, _ registration: InstanceRegistration, _ change: ChangeContext
    ) throws(RefusalError) -> NodeWriteResult {
        if hasNodeChecks, key.bytes.starts(with: ServiceIndex.nodeChecksPrefix) { throw RefusalError(.invalidRequest) }
        let (present, lease) = (instance(at: key), registration.lease)
        let displaced = try checkMayRegister(at: key, lease: lease)
        try checkMayReplace(present, by: registration.machine)
        let isDraining =
            present?.lease == lease && present?.value.isDraining == true
            || joinsMaintenance(registration, replacing: present)
        var value = InstanceValue(isDraining: isDraining, document: registration.document)
        if lease == nil || !registration.checks.isEmpty {
            try checkLimits(adding: registration.checks, replacing: present?.value.health?.checks ?? [])
            let silence = registration.machine.flatMap {
                self.silence(keptBy: present, on: $0.name) ?? self.silence(joinedBy: present, on: $0)
            }
            value.health = health(of: registration, replacing: present, silentSince: silence, change)
            if let claim = registration.machine, let name = ServiceInstanceKey(key) {
                value.health?.origin = ConsulOrigin(node: claim.name, serviceID: name.service + ":".utf8 + name.id)
                if hasOwners, isDraining {
                    value.health?.origin?.maintenance = present?.value.health?.origin?.maintenance
                }
                value.health?.source = claim.isFromFile ? .file : .request
                value.health?.set(isNodeFailing: isFailing(node: claim.name), clock: clock)
            }
            if present?.lease == lease, present?.value == value {
                if let lease { try tree.leases.checkAlive(lease, change) }
                let node = tree.currentVersion(key.bytes, key.bytes.count)
                return NodeWriteResult(status: .replaced, node: node, number: isDraining ? 1 : 0)
            }
        }
        var result = try put(Instance(key: key, lease: lease, value: value), change)
        if let displaced { tree.remove(displaced, change) }
        tree.charges.charge(instance: key, with: registration.checks, to: sender.account)
        result.number = isDraining ? 1 : 0
        return result
    }

    /// - Returns: in a full table, the instance of a dead machine that must make room.
    func checkMayRegister(at key: Key, lease: LeaseID?) throws(RefusalError) -> Key? {
        if let present = instance(at: key) {
            try present.checkKind(lease)
            return nil
        }
        do {
            try checkShare(of: .instances)
            return nil
        } catch {
            guard hasOwners, let oldest = tree.services.oldestGone else { throw error }
            return oldest
        }
    }

    func checkLimits(adding new: [CheckDefinition], replacing old: [HealthCheck]) throws(RefusalError) {
        func growth(_ counts: (CheckDefinition) -> Bool) -> Int {
            new.count(where: counts) - old.count { counts($0.definition) }
        }
        try checkShare(of: .probedChecks, adding: growth(\.isProbed), else: RefusalError(ServiceRule.probedChecksLimit))
        try checkShare(
            of: .ttlChecks, adding: growth { $0.ttlMilliseconds != nil }, else: RefusalError(ServiceRule.ttlChecksLimit)
        )
    }

    /// An unchanged check keeps its status, except that a new lease does not inherit the reports of the old process.
    func health(
        of registration: InstanceRegistration, replacing present: Instance?, silentSince: UInt64? = nil,
        _ change: ChangeContext
    ) -> InstanceHealth {
        var health = InstanceHealth()
        health.silentSince = silentSince
        health.removeAfterMilliseconds = registration.removeAfterMilliseconds
        for (position, definition) in registration.checks.enumerated() {
            if var kept = present?.value.health?.checks.first(where: { $0.definition.name == definition.name }),
                kept.definition.source == definition.source,
                definition.isProbed || present?.lease == registration.lease
            {
                kept.definition.label = definition.label
                health.checks.append(kept)
                continue
            }
            var check = HealthCheck(definition: definition, definedAt: Revision(change.revision), changedAt: clock)
            check.changedWallMilliseconds = change.wallMilliseconds
            check.replaceHiddenLease(position: position, change)
            health.checks.append(check)
        }
        health.unreachableSince = present?.value.health?.unreachableSince
        health.isGone = present?.value.health?.isGone == true
        health.settle(wasListed: false, clock: clock)
        return health
    }

    // MARK: Statuses

    /// Stores a result of the check at `position`.
    private mutating func setStatus(
        _ status: CheckStatus, reason: String, ofCheck position: Int, of instance: Instance, _ change: ChangeContext
    ) {
        guard var health = instance.value.health else { return }
        var check = health.checks[position]
        if check.status != status {
            check.changedAt = clock
            check.changedWallMilliseconds = change.wallMilliseconds
            tree.services.statusChangesCount += 1
        }
        if check.status != status || !check.hasResult { check.reason = HealthCheck.shortened(reason) }
        // A status is never refused, so its text must not take the room of other tokens' locks.
        if hasShares, isAccessEnabled, case let reserve = reserveLevels.bytes, reserve.used > reserve.limit,
            check.reason.utf8.count > health.checks[position].reason.utf8.count
        {
            check.reason = ""
        }
        check.status = status
        check.hasResult = true
        check.replaceHiddenLease(position: position, change)
        health.checks[position] = check
        health.settle(wasListed: instance.isListedWithoutPanic, clock: clock)
        var instance = instance
        instance.value.health = health
        rewrite(instance, change)
    }

    /// - Returns: whether the change was valid and took a revision.
    private mutating func apply(_ proposed: HealthChange, wallMilliseconds: UInt64) -> Bool {
        guard var instance = instance(at: proposed.instance.key), let health = instance.value.health else {
            return false
        }
        let change = change(proposed.kind == .remove ? .ttl : .client, wallMilliseconds: wallMilliseconds)
        switch proposed.kind {
        case .status(let name, let definedAt, let status, let reason):
            guard let position = health.checks.firstIndex(where: { $0.definition.name == name }) else { return false }
            let check = health.checks[position]
            guard check.definition.isProbed, check.definedAt == definedAt else { return false }
            let isNews = status != check.status && (check.status != .failing || status != .unreachable)
            guard isNews || !check.hasResult else { return false }
            setStatus(status, reason: reason, ofCheck: position, of: instance, change)
        case .endGrace:
            guard let end = health.graceEndsAt, end <= clock else { return false }
            instance.value.health?.unreachableSince = nil
            rewrite(instance, change)
        case .confirm:
            guard health.isOutOfReach, !health.isGone else { return false }
            instance.value.health?.unreachableSince = nil
            instance.value.health?.isGone = true
            rewrite(instance, change)
        case .remove:
            guard let due = health.removalDueAt, due <= clock else { return false }
            tree.remove(instance.key, change)
            revision = Revision(change.revision)
        }
        return true
    }

    // MARK: Reports

    /// A report in the log always replaces the hidden lease, because the leader may have proposed its expiry already.
    /// - Returns: whether the report took a revision.
    mutating func apply(_ report: CheckReport, to key: Key, _ change: ChangeContext) throws(RefusalError)
        -> Bool
    {
        let (instance, position, check) = try subject(of: report, at: key)
        guard !check.isRepeated(by: report) || check.hiddenLease != nil else { return false }
        setStatus(report.status, reason: report.reason, ofCheck: position, of: instance, change)
        return true
    }

    private func subject(of report: CheckReport, at key: Key) throws(RefusalError) -> (Instance, Int, HealthCheck) {
        guard report.status != .unreachable else { throw RefusalError(.invalidRequest) }
        guard let instance = report.lease == nil ? instance(at: key) : try instance(at: key, ownedBy: report.lease)
        else { throw RefusalError(.notFound) }
        try checkOwner(of: instance, is: report.machine)
        let checks = instance.value.health?.checks ?? []
        guard let position = checks.firstIndex(where: { $0.definition.name == report.check }) else {
            throw RefusalError(ServiceRule.noSuchCheck)
        }
        guard !checks[position].definition.isProbed else { throw RefusalError(ServiceRule.checkIsProbed) }
        return (instance, position, checks[position])
    }

    /// Returns the check if the report is valid and only repeats its status, so that it need not enter the log.
    package func check(repeatedBy report: CheckReport, of instance: ServiceInstanceKey) -> HealthCheck? {
        guard let (_, _, check) = try? subject(of: report, at: instance.key), check.isRepeated(by: report) else {
            return nil
        }
        return check
    }

    /// Makes the checks of expired hidden leases `failing`, with one revision for each.
    mutating func expireChecks(of leases: [LeaseID], wallMilliseconds: UInt64) {
        for lease in leases {
            guard let record = tree.services.hiddenLease(lease), let instance = instance(at: record.path),
                let position = instance.value.health?.checks.firstIndex(where: { $0.hiddenLease == lease })
            else { continue }
            let change = change(.leaseExpired, wallMilliseconds: wallMilliseconds)
            setStatus(.failing, reason: HealthCheck.expiredReason, ofCheck: position, of: instance, change)
        }
        spreadNodeChecks(wallMilliseconds: wallMilliseconds)
    }
}

extension Instance {
    /// Refuses to treat a permanent instance as a leased one, or the reverse.
    fileprivate func checkKind(_ named: LeaseID?) throws(RefusalError) {
        guard (lease == nil) != (named == nil) else { return }
        throw RefusalError(lease == nil ? ServiceRule.instanceIsPermanent : .instanceIsLeased)
    }
}

extension HealthCheck {
    /// The first `failing` report is news even if the check starts as `failing`, because it brings the reason.
    fileprivate func isRepeated(by report: CheckReport) -> Bool {
        report.status == status && (hasResult || status.isGood)
    }

    fileprivate mutating func replaceHiddenLease(position: Int, _ change: ChangeContext) {
        hiddenLease = needsHiddenLease ? LeaseID(hiddenAt: Revision(change.revision), position: position) : nil
    }
}

extension RefusalError {
    init(_ rule: ServiceRule) { self.init(.serviceRule, number: rule.rawValue) }
}

extension Operation {
    /// Whether the result's node has its value, from which the reply takes the statuses of the checks.
    var returnsValue: Bool { if case .service(.registerWithHealth) = self { true } else { false } }
}

extension Tree {
    /// The number of instances of all services.
    var instancesCount: UInt64 { UInt64(services.nodesCount) }
}
