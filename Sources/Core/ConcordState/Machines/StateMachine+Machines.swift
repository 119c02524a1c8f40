import ConcordBytes
package import ConcordModel

// The machines that agents stand for. A machine is a hidden node: its lease owns it while it is alive, and afterwards it
// is a TTL node. See docs/internals/decisions/0055.

/// A machine as it is stored.
package struct StoredMachine: Equatable, Sendable {
    package var machine: Machine
    /// `nil` once the agent has fallen silent.
    package var lease: LeaseID?
    /// When the lease began or ended, on the cluster clock and for display.
    package var changedAt: UInt64
    package var changedWallMilliseconds: UInt64

    fileprivate var value: [UInt8] {
        var writer = ByteWriter()
        machine.encode(into: &writer)
        writer.write(changedAt)
        writer.write(changedWallMilliseconds)
        return writer.bytes
    }
}

extension NodeRecord {
    var machine: StoredMachine? {
        var reader = ByteReader(body.bytes, in: body.valueRange)
        guard ConsulSpace(of: body.bytes) == .machine, let machine = try? Machine(decoding: &reader),
            let changedAt = try? reader.readUInt64(), changedAt <= Int64.max, let wall = try? reader.readUInt64(),
            body.bytes[2..<body.keyCount].elementsEqual(machine.name.folded)
        else { return nil }
        return StoredMachine(machine: machine, lease: body.lease, changedAt: changedAt, changedWallMilliseconds: wall)
    }
}

extension StateMachine {
    package func machine(named name: [UInt8]) -> StoredMachine? {
        tree.nodes.record(ConsulSpace.machine.stored(name.folded))?.machine
    }

    package var machines: [StoredMachine] {
        tree.nodes.compactMap(startingWith: ConsulSpace.machine.stored([]), \.machine)
    }

    package func machines(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> [StoredMachine] {
        try tree.decodeNodes(startingWith: ConsulSpace.machine.stored([]), &budget, \.machine)
    }

    package var machinesCount: UInt64 { count(startingWith: ConsulSpace.machine.stored([])) }

    func count(startingWith prefix: [UInt8]) -> UInt64 {
        let range = ConsulSubject.range(startingWith: prefix)
        return tree.nodes.count(from: range.lower, before: range.upper)
    }

    // MARK: Agents

    /// Gives a machine a lease, unless it has this one already. The same address is taken for a restarted agent.
    mutating func attach(_ wanted: Machine, owner: [UInt8], _ change: ChangeContext) throws(RefusalError) {
        let old = machine(named: wanted.name)
        var stored = StoredMachine(machine: wanted, changedAt: clock, changedWallMilliseconds: change.wallMilliseconds)
        stored.machine.secret = old?.machine.secret ?? wanted.secret
        if let old, let lease = old.lease {
            guard old.machine.address == wanted.address else { throw RefusalError(ServiceRule.machineIsTaken) }
            // With another token or TTL, the machine gets a new lease. The old one owns nothing then, and expires.
            if old.machine == stored.machine, let record = tree.leases.record(lease), record.owner == owner,
                record.isRenewable
            {
                return
            }
        }
        if old == nil { try checkShare(of: .machines) }
        let key = ConsulSpace.machine.stored(wanted.name.folded)
        try tree.checkCapacity(
            nodes: old == nil ? 1 : 0, bytesAdded: key.count + stored.value.count + Int(StateLimits.leaseBytes),
            bytesRemoved: 0, reserve: .whole, settings, change)
        let lease = try tree.grantLease(ttlMilliseconds: wanted.ttlMilliseconds, owner: owner, settings, change)
        tree.store(Body(key: key, value: stored.value, lease: lease), change)
        tree.charges.charge(.machines, key, to: sender.account)
        tree.services.changedLeases.append(lease)
        setSilence(nil, on: wanted.name, change)
    }

    /// Stores what an agent has found. Reports about checks that are gone or not the agent's are ignored.
    mutating func apply(_ reports: [MachineReport], of name: [UInt8], wallMilliseconds: UInt64) {
        for entry in reports {
            guard let health = health(of: entry.instance), health.source != nil,
                health.origin?.node.folded == name.folded,
                let check = health.checks.first(where: { $0.definition.name == entry.report.check }),
                check.definition.ttlMilliseconds == nil
            else { continue }
            _ = try? apply(entry.report, to: entry.instance.key, change(.client, wallMilliseconds: wallMilliseconds))
        }
    }

    /// Refuses a claim unless it comes from the agent of a machine that is alive. An agent runs only checks with one.
    func verify(_ claim: MachineClaim?, for checks: [CheckDefinition]) throws(RefusalError) {
        guard let claim else {
            guard checks.contains(where: \.isLocal) else { return }
            throw RefusalError(.invalidRequest)
        }
        guard let stored = machine(named: claim.name), stored.machine.secret == claim.secret, stored.lease != nil else {
            throw RefusalError(ServiceRule.machineIsSilent)
        }
    }

    // MARK: Sessions

    private static func bindings(of name: [UInt8]) -> [UInt8] { ConsulSpace.binding.stored(name.folded + [0]) }

    /// The sessions that end with a machine's lease.
    func sessions(boundTo name: [UInt8]) -> [LeaseID] {
        tree.nodes.compactMap(startingWith: StateMachine.bindings(of: name), \.body.lease)
    }

    func checkMayBindSession(to name: [UInt8]) throws(RefusalError) {
        guard machine(named: name)?.lease != nil else { throw RefusalError(ServiceRule.machineIsSilent) }
        guard count(startingWith: StateMachine.bindings(of: name)) < MachineLimits.sessionsMax else {
            throw RefusalError(.limitExceeded, number: MachineLimits.sessionsMax)
        }
    }

    mutating func bind(_ session: LeaseID, to name: [UInt8], _ change: ChangeContext) {
        tree.store(Body(key: StateMachine.bindings(of: name) + session.recordKey, value: [], lease: session), change)
    }

    // MARK: Silence

    /// The name of the machine that has this lease, in lower case.
    package func machine(owning lease: LeaseID) -> [UInt8]? {
        let prefix = lease.recordKey + [LeaseTable.Kind.node.rawValue] + ConsulSpace.machine.stored([])
        guard let key = tree.leases.owned.record(at: tree.leases.owned.seek(prefix))?.key, key.starts(with: prefix)
        else {
            return nil
        }
        return Array(key.dropFirst(prefix.count))
    }

    /// Takes a machine from its lease, which is ending, and makes its instances `unreachable`.
    /// - Returns: the sessions that must end too.
    mutating func silenceMachine(at key: Key, _ change: ChangeContext) -> [LeaseID] {
        guard var stored = tree.nodes.record(key.bytes)?.machine,
            let lifetime = NodeLifetime(.ttl, milliseconds: MachineLimits.forgottenMilliseconds)
        else { preconditionFailure("a lease owns a machine that does not exist") }
        stored.changedAt = clock
        stored.changedWallMilliseconds = change.wallMilliseconds
        let attributes = NodeAttributes(lifetime: lifetime, change)
        tree.store(Body(key: key.bytes, value: stored.value, attributes: attributes), attributes: attributes, change)
        setSilence(clock, on: stored.machine.name, change)
        return sessions(boundTo: stored.machine.name)
    }

    /// Since when an instance on this node would be silent.
    func silence(ofNode name: [UInt8]) -> UInt64? {
        machine(named: name).flatMap { $0.lease == nil ? $0.changedAt : nil }
    }

    /// Rewrites all instances of the machine, because their replies show it.
    private mutating func setSilence(_ since: UInt64?, on name: [UInt8], _ change: ChangeContext) {
        for key in tree.services.instances(on: name) {
            guard var instance = instance(at: key) else { continue }
            let wasListed = instance.isListedWithoutPanic
            instance.value.health?.silentSince = since
            instance.value.health?.settle(wasListed: wasListed, clock: clock)
            rewrite(instance, change)
        }
    }
}
