package import ConcordModel

// Reads services: listings for clients, checks for the leader, and counts for the metrics.

extension StateMachine {
    // MARK: Listings

    /// Returns all instances whose keys start with `prefix`. Panic is decided here, before any reader filters them.
    func instances(below prefix: [UInt8], _ budget: inout StepBudget) throws(StepBudgetExceeded) -> [RegisteredInstance]
    {
        var found: [RegisteredInstance] = []
        var cursor = tree.nodes.seek(prefix)
        while let record = tree.nodes.record(at: cursor), record.keyBytes.starts(with: prefix) {
            // The margin beyond the limit must not make the list too long for an answer.
            if found.count < StateLimits.instancesMax { try budget.spend(StateLimits.stepsPerNode) }
            // Each reader keeps its own copy until that is encoded, unless the answer comes from a job. So a turn copies
            // no more than the megabyte with which a waiting response is charged.
            let copySteps = record.body.bytes.count / StateLimits.heldBytesPerStep
            try budget.spendFromTurn(max(copySteps, StateLimits.extraStepsPerView))
            tree.nodes.advance(&cursor)
            if let instance = registeredInstance(record) { found.append(instance) }
        }
        return found
    }

    func registeredInstance(_ record: NodeRecord) -> RegisteredInstance? {
        let body = record.body
        guard let summary = InstanceSummary(body), !summary.isNodeCheck(in: body) else { return nil }
        let service = Array(body.bytes[summary.service])
        var view = ServiceInstanceView(
            id: summary.id(in: body), document: Array(body.bytes[summary.document]), isDraining: summary.isDraining,
            lease: body.lease, revision: Revision(record.modifyRevision))
        view.status = summary.status
        // Panic matters only to an instance in its grace.
        let tally = summary.hasGrace ? tree.services.endangered.record(service + [Key.separator]) : nil
        view.isListed = summary.isListed(inPanic: tally?.isInPanic(settings) ?? false)
        view.encodedHealth = Array(body.bytes[summary.healthRange])
        return RegisteredInstance(service: service, instance: view)
    }

    func services(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> [ServiceView] {
        try budget.spend(Int(min(tree.services.tallies.count, StateLimits.instancesMax)) * StateLimits.stepsPerNode)
        try budget.spendFromTurn(Int(tree.services.tallies.count) * StateLimits.extraStepsPerView)
        return tree.services.tallies.all.map { tally in
            let isInPanic = tally.isInPanic(settings)
            return ServiceView(
                name: tally.name, instancesCount: isInPanic ? tally.listedInPanic : tally.listed,
                unhealthyCount: tally.undrained - tally.listed, isInPanic: isInPanic)
        }
    }

    // MARK: The panic setting

    /// A new `service_panic_percent` may change lists, so it takes a revision, which polls and watches can follow.
    mutating func changeSettings(_ values: [SettingValue]) throws(RefusalError) {
        let percent = settings[.servicePanicPercent]
        try settings.change(values)
        guard settings[.servicePanicPercent] != percent else { return }
        revision = revision.next
        tree.services.panicSettingRevision = revision
    }

    /// Returns whether a change of `service_panic_percent` after `revision` may have changed the subject's list.
    func panicMayHaveChanged(_ subject: WatchSubject, since revision: Revision) -> Bool {
        guard tree.services.endangered.count > 0, tree.services.panicSettingRevision > revision else { return false }
        let prefix = subject.key.bytes + [Key.separator]
        guard prefix.starts(with: ServiceInstanceKey.root) else { return false }
        return prefix == ServiceInstanceKey.root
            || tree.services.endangered.find(Array(prefix[ServiceInstanceKey.root.count...])) != nil
    }

    // MARK: Recent changes

    /// Returns a service's latest changes, newest first. It follows the links between events, so that the cost does not
    /// depend on the length of the history.
    func changes(ofService service: [UInt8], limit: Int, _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> [InstanceChange]
    {
        let (prefix, events) = (ServiceInstanceKey.prefix(of: service), tree.history.events)
        // The newest unread event of each registration, live or removed, in ascending order.
        var heads: [UInt64] = []
        var cursor = tree.nodes.seek(prefix)
        while let record = tree.nodes.record(at: cursor), record.keyBytes.starts(with: prefix) {
            try budget.spend(1)
            tree.nodes.advance(&cursor)
            heads.append(record.lastEvent)
        }
        var number = tree.directories.record(prefix, prefix.count - 1)?.lastChildChange ?? 0
        for _ in 0..<max(limit, 0) {
            guard events.contains(number) else { break }
            try budget.spend(1)
            if events[number].isDeletion { heads.append(number) }
            number = events[number].previousOfParent
        }
        heads.sort()
        var found: [InstanceChange] = []
        for _ in 0..<StateLimits.eventsPerServiceChangesMax {
            guard found.count < limit, let number = heads.popLast(), events.contains(number) else { break }
            try budget.spend(StateLimits.stepsPerNode)
            let event = events[number]
            // Both versions are decoded with their checks, and compared.
            try budget.spendFromTurn(StateLimits.extraStepsPerView)
            try budget.spendFromTurn(bytes: 4 * event.body.bytes.count)
            found += event.instanceChanges
            guard !event.isCreation else { continue }
            heads.insert(event.previousOfKey, at: heads.insertionIndex(of: event.previousOfKey))
        }
        return Array(found.prefix(max(limit, 0)))
    }

    // MARK: For the leader

    /// Returns the first changes of a check's status after `revision`. It looks at a bounded part of the history.
    package func statusChanges(after revision: Revision, limit: Int) -> [(service: [UInt8], change: InstanceChange)] {
        var found: [(service: [UInt8], change: InstanceChange)] = []
        let first = tree.history.firstNumber(after: revision.rawValue)
        for number in first..<first + UInt64(StateMachine.scannedEventsMax) {
            guard found.count < limit, tree.history.events.contains(number) else { break }
            let event = tree.history.events[number]
            guard let instance = ServiceInstanceKey(event.body.key) else { continue }
            for change in event.instanceChanges {
                if case .status = change.kind { found.append((instance.service, change)) }
            }
        }
        return Array(found.prefix(limit))
    }

    /// Returns `nil` if the instance does not exist, or has a lease and no checks.
    package func health(of instance: ServiceInstanceKey) -> InstanceHealth? {
        guard let body = tree.nodes.record(instance.key.bytes)?.body else { return nil }
        return InstanceSummary(body)?.health(in: body)
    }

    /// Looks at the next `limit` instances, and returns those that have checks or a silent machine.
    /// - Returns: in `next`, the value of `after` for the next call; `nil` at the end.
    package func checkedInstances(after: ServiceInstanceKey?, limit: Int) -> (
        found: [(ServiceInstanceKey, InstanceHealth)], next: ServiceInstanceKey?
    ) {
        var found: [(ServiceInstanceKey, InstanceHealth)] = []
        var cursor = tree.nodes.seek(after.map { $0.key.bytes + [0] } ?? ServiceInstanceKey.root)
        var count = 0
        while let body = tree.nodes.record(at: cursor)?.body, body.bytes.starts(with: ServiceInstanceKey.root) {
            tree.nodes.advance(&cursor)
            guard let summary = InstanceSummary(body) else { continue }
            let instance = ServiceInstanceKey(service: Array(body.bytes[summary.service]), id: summary.id(in: body))
            if let health = summary.health(in: body), !health.checks.isEmpty || health.silentSince != nil {
                found.append((instance, health))
            }
            count += 1
            if count >= limit { return (found, instance) }
        }
        return (found, nil)
    }

    /// Returns about `limit` instances that changed after `revision`, and the last revision that this covers.
    /// - Returns: `nil` if the changes are compacted or too many for one call, so that any instance may have changed.
    package func changedInstances(after revision: Revision, limit: Int) -> (
        found: [ServiceInstanceKey], through: Revision
    )? {
        guard revision.next >= historyFloor, largeRevision(after: revision) == nil else { return nil }
        let subject = WatchSubject.subtree(Key(Array(ServiceInstanceKey.root.dropLast())))
        let (keys, through) = changes(of: subject, after: revision, limit: limit) { $0.body.key }
        return (keys.compactMap { ServiceInstanceKey($0) }, through)
    }

    /// Returns the leases that began or ended as a side effect since the last call.
    package mutating func takeChangedHiddenLeases() -> [LeaseID] {
        guard !tree.services.changedLeases.isEmpty else { return [] }
        defer { tree.services.changedLeases = [] }
        return tree.services.changedLeases
    }

    // MARK: Counts

    package var checksCount: Int { tree.services.checksCount }

    package var probedChecksCount: Int { tree.services.probedChecksCount }

    package var hiddenLeasesCount: UInt64 { tree.services.hiddenLeases.count }

    /// Returns the number of undrained instances with this status. One without checks counts as `passing`.
    package func instancesCount(_ status: CheckStatus) -> Int { tree.services.statusCounts[Int(status.rawValue)] }

    package var drainingInstancesCount: Int { tree.services.drainingCount }

    package var servicesInPanicCount: Int { tree.services.endangered.all.count { $0.isInPanic(settings) } }

    /// The changes of status that were applied since the state was created or loaded.
    package var checkChangesCount: UInt64 { tree.services.statusChangesCount }
}

extension [UInt64] {
    /// Returns the position that keeps an ascending array sorted.
    fileprivate func insertionIndex(of number: UInt64) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < number { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension RetainedEvent {
    /// What the event means for an instance. It means nothing if it only ended a grace or replaced a hidden lease.
    fileprivate var instanceChanges: [InstanceChange] {
        guard let id = InstanceSummary(body)?.id(in: body) else { return [] }
        return kinds.map {
            InstanceChange(revision: Revision(revision), id: id, kind: $0, wallMilliseconds: wallMilliseconds)
        }
    }

    private var kinds: [InstanceChange.Kind] {
        guard let new = after.flatMap({ InstanceValue($0) }) else { return [.removed(cause)] }
        let checks = new.health?.checks ?? []
        guard let old = before.flatMap({ InstanceValue($0) }), before?.lease == after?.lease,
            old.document == new.document, old.health?.removeAfterMilliseconds == new.health?.removeAfterMilliseconds,
            case let earlier = old.health?.checks ?? [], earlier.map(\.definition) == checks.map(\.definition)
        else { return [.registered] }
        guard old.isDraining == new.isDraining else { return [.draining(new.isDraining)] }
        if case let isSilent = new.health?.silentSince != nil, isSilent != (old.health?.silentSince != nil) {
            let reason = isSilent ? InstanceHealth.silentReason : "the machine's agent has returned"
            return [.status(check: InstanceHealth.machineCheck, isSilent ? .unreachable : .passing, reason: reason)]
        }
        if case let isFailing = new.health?.isNodeFailing == true, isFailing != (old.health?.isNodeFailing == true) {
            let reason = isFailing ? NodeChecks.failingReason : "no check of the whole machine fails"
            return [.status(check: NodeChecks.name, isFailing ? .failing : .passing, reason: reason)]
        }
        return zip(earlier, checks).filter { $0.status != $1.status || $0.reason != $1.reason }.map {
            .status(check: $1.definition.name, $1.status, reason: $1.reason)
        }
    }
}
