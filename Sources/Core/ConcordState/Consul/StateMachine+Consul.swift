import ConcordBytes
package import ConcordModel

// Consul's transactions and sessions. An operation takes one revision if it changes anything.

extension StateMachine {
    /// - Parameter isAnswered: whether a client of this member waits for the result.
    mutating func perform(_ operation: ConsulOperation, of command: Command, isAnswered: Bool) throws(RefusalError)
        -> Outcome
    {
        let change = change(.client, wallMilliseconds: command.wallMilliseconds)
        let eventsBefore = tree.history.next
        var result: ConsulResult?
        switch operation {
        case .transaction(let steps):
            let budget = StepBudget(steps: StepBudget.unlimited, turnSteps: turnStepsLeft)
            let draft = ConsulDraft(steps, on: tree, index: revision.next.consulIndex, listsKeys: isAnswered, budget)
            noteSpent(draft.budget)
            if draft.failures.isEmpty { try tree.commit(draft.effects, settings, change) }
            result = draft.result
        case .createSession(let session): try create(session, owner: tokenID(of: command), change)
        case .destroySession(let id):
            guard tree.consulSession(id) != nil else { break }
            endLeases([id.lease], .leaseRevoked, wallMilliseconds: change.wallMilliseconds)
        case .register(let registration): try register(registration, change)
        case .deregister(let node, let part): deregister(part, on: node, change)
        case .maintain(let node, let serviceID, let reason): try maintain(serviceID, on: node, reason: reason, change)
        }
        if tree.history.next != eventsBefore { revision = Revision(change.revision) }
        spreadNodeChecks(wallMilliseconds: command.wallMilliseconds)
        let hasFailed = if case .failures = result { true } else { false }
        var outcome = outcome(.consulChanged, number: hasFailed ? 0 : 1)
        if isAnswered { outcome.details = result.map { .consul($0) } }
        return outcome
    }

    /// Answers a transaction without writes.
    package func answer(_ steps: [ConsulStep], _ budget: inout StepBudget) throws(StepBudgetExceeded) -> ConsulResult {
        let draft = ConsulDraft(steps, on: tree, index: 0, listsKeys: true, budget)
        budget = draft.budget
        try budget.spend(0)
        return draft.result
    }

    private mutating func create(_ session: ConsulSession, owner: [UInt8], _ change: ChangeContext) throws(RefusalError)
    {
        if let machine = session.machine { try checkMayBindSession(to: machine) }
        var value = ByteWriter()
        session.encode(into: &value)
        try tree.checkCapacity(
            nodes: 1, bytesAdded: value.count + 18 + Int(StateLimits.leaseBytes), bytesRemoved: 0, reserve: .whole,
            settings, change)
        let lease = try tree.grantLease(
            ttlMilliseconds: session.leaseMilliseconds, atMost: ConsulLimits.endlessMilliseconds, owner: owner,
            settings,
            change)
        tree.create(
            Key(ConsulSpace.session.stored(lease.recordKey)), value: value.bytes, lease: lease, isCounted: false, change
        )
        if let machine = session.machine { bind(lease, to: machine, change) }
    }
}

extension Tree {
    func consulSession(of lease: LeaseID) -> StoredConsulSession? {
        nodes.record(ConsulSpace.session.stored(lease.recordKey))?.consulSession
    }

    func consulSession(_ id: ConsulSessionID) -> StoredConsulSession? {
        consulSession(of: id.lease).flatMap { $0.id == id ? $0 : nil }
    }

    /// Checks the limits first, so that no effect can fail.
    fileprivate mutating func commit(
        _ effects: [ConsulDraft.Effect], _ settings: ReplicatedSettings, _ change: ChangeContext
    ) throws(RefusalError) {
        var (created, added, removed) = (UInt64(0), 0, 0)
        var acquired: [LeaseID: UInt64] = [:]
        var seen: Set<Key> = []
        var (writes, areLocks) = ([NodeGrowth](), true)
        for case .put(let entry) in effects {
            let key = Key(ConsulSpace.key.stored(entry.key))
            let old = nodes.record(key.bytes)?.body
            let size = 2 + entry.key.count + Body.consulHeaderBytes + entry.value.count + (entry.session == nil ? 0 : 8)
            let isFirst = seen.insert(key).inserted
            if hasQuotas {
                var write = NodeGrowth(key, from: isFirst ? old?.bytes.count : 0, to: size)
                let releases = change.hasShares && isFirst && old?.hasLease == true && entry.session == nil
                // A release that brings a large new value would be a way around the pace.
                write.isPaced = !releases || size > max(old?.bytes.count ?? 0, CapacityLimits.reservedNodeBytesMax)
                writes.append(write)
            }
            areLocks = areLocks && entry.session != nil
            added += size
            if isFirst {
                created += old == nil ? 1 : 0
                removed += old?.bytes.count ?? 0
            }
            guard let lease = entry.session?.lease, lease != old?.lease else { continue }
            acquired[lease, default: leases.record(lease)?.ownedCount ?? 0] += 1
        }
        guard acquired.values.allSatisfy({ $0 <= StateLimits.ownedPerLeaseMax }) else {
            throw RefusalError(.limitExceeded, number: StateLimits.ownedPerLeaseMax)
        }
        try checkQuotas(writes, change)
        let reserve = Reserve(bodyBytes: added, isTransient: areLocks)
        try checkCapacity(nodes: created, bytesAdded: added, bytesRemoved: removed, reserve: reserve, settings, change)
        for effect in effects {
            switch effect {
            case .put(let entry): store(Body(entry), change)
            case .delete(let key): remove(Key(ConsulSpace.key.stored(key)), change)
            case .deleteTree(let prefix):
                let stored = ConsulSpace.key.stored(prefix)
                while let key = nodes.record(at: nodes.seek(stored))?.body.key, key.bytes.starts(with: stored) {
                    remove(key, change)
                }
            }
        }
    }

    /// Adds a node to what is derived from the hidden nodes, or subtracts it.
    @inline(never) mutating func countHidden(_ body: Body, by step: Int) {
        lockDelays.count(body, by: step)
        silentMachines.count(body, by: step)
        if ConsulSpace(of: body.bytes) == .session { services.catalog.count(session: body, by: step) }
        if body.isCatalogNode { services.catalog.count(node: body, by: step) }
    }

    /// Creates or replaces a node that has no parent.
    mutating func store(_ body: Body, attributes: NodeAttributes? = nil, _ change: ChangeContext) {
        if let location = nodes.find(body.bytes, body.keyCount) {
            _ = replace(location, body.key, with: body, attributes: attributes, change)
        } else {
            _ = create(body.key, with: body, attributes: attributes, isCounted: false, change)
        }
    }

    /// Takes a node from a session that ends. A key is released or deleted, and starts its lock delay.
    mutating func take(_ stored: Key, from session: ConsulSession, _ change: ChangeContext) {
        guard var entry = nodes.record(stored.bytes)?.consulEntry else { return _ = remove(stored, change) }
        entry.session = nil
        if session.deletesKeys { remove(stored, change) } else { store(Body(entry), change) }
        guard let lifetime = NodeLifetime(.ttl, milliseconds: session.lockDelayMilliseconds) else { return }
        let attributes = NodeAttributes(lifetime: lifetime, change)
        let delay = Body(key: ConsulSpace.delay.stored(entry.key), value: nil, attributes: attributes)
        store(delay, attributes: attributes, change)
    }
}

extension StateMachine {
    /// Whether any of Consul's keys is in a lock delay.
    package var hasLockDelays: Bool { tree.lockDelays.nodes > 0 }
}
