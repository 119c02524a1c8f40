import ConcordBytes
package import ConcordModel

// The machines that agents stand for. A machine is a hidden node: its lease owns it while it is alive, and afterwards it
// is a TTL node. See docs/internals/decisions/0055.

extension StoredMachine {
    var key: [UInt8] { ConsulSpace.machine.stored(machine.name.folded) }

    var value: [UInt8] {
        var writer = ByteWriter()
        machine.encode(into: &writer)
        writer.write(changedAt)
        writer.write(changedWallMilliseconds)
        guard departure != nil || machine.identity != nil else { return writer.bytes }
        writer.write(departure?.rawValue ?? 0)
        writer.write(optional: machine.identity) { $1.encode(into: &$0) }
        if !machine.metadata.isEmpty || !condition.isEmpty { writer.writeBytes(machine.metadata) }
        if !condition.isEmpty { writer.writeBytes(condition) }
        return writer.bytes
    }

    init?(_ body: Body) {
        var reader = ByteReader(body.bytes, in: body.valueRange)
        guard ConsulSpace(of: body.bytes) == .machine, let machine = try? Machine(decoding: &reader),
            let changedAt = try? reader.readUInt64(), changedAt <= Int64.max, let wall = try? reader.readUInt64(),
            body.bytes[2..<body.keyCount].elementsEqual(machine.name.folded)
        else { return nil }
        self.init(machine: machine, lease: body.lease, changedAt: changedAt, changedWallMilliseconds: wall)
        guard let byte = try? reader.readUInt8() else { return }
        departure = MachineDeparture(rawValue: byte)
        guard (try? reader.readBool()) == true else { return }
        self.machine.identity = try? MachineIdentity(decoding: &reader)
        self.machine.metadata = (try? reader.readBytes(limit: MachineLimits.metadataBytesMax)) ?? []
        condition = (try? reader.readBytes(limit: MachineLimits.conditionBytesMax)) ?? []
    }
}

extension NodeRecord {
    var machine: StoredMachine? { StoredMachine(body) }
}

/// The machines without a lease, those that have been silent for longest first. Derived, so neither hashed nor stored.
struct SilentMachines: Sendable {
    private var records = OrderedIndex<OwnedRecord>()

    var oldest: Key? { records.record(at: records.start).map { Key(Array($0.key.dropFirst(8))) } }

    mutating func count(_ body: Body, by step: Int) {
        guard !body.hasLease, ConsulSpace(of: body.bytes) == .machine, let stored = StoredMachine(body) else { return }
        let key = UInt64.recordKey(stored.changedAt) + stored.key
        records.remove(key)
        if step > 0 { records.insert(OwnedRecord(key: key)) }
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

    /// The services that have an instance on a machine.
    package func services(on machine: [UInt8]) -> [[UInt8]] {
        tree.services.instances(on: machine).compactMap { ServiceInstanceKey($0) }.filter { !$0.isNodeCheck }.map(
            \.service)
    }

    package var machinesCount: UInt64 { count(startingWith: ConsulSpace.machine.stored([])) }

    func count(startingWith prefix: [UInt8]) -> UInt64 {
        let range = ConsulSubject.range(startingWith: prefix)
        return tree.nodes.count(from: range.lower, before: range.upper)
    }

    func listedMachines(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> [ListedMachine] {
        try budget.spendFromTurn(Int(machinesCount) * (StateLimits.stepsPerNode + StateLimits.extraStepsPerView))
        return machines.map { stored in
            let hiddenCount = tree.services.nodeChecks(on: stored.machine.name).count
            return ListedMachine(
                stored, instancesCount: tree.services.instancesCount(on: stored.machine.name) - hiddenCount)
        }
    }

    func view(ofMachine name: [UInt8], _ budget: inout StepBudget) throws(StepBudgetExceeded) -> MachineView? {
        guard let stored = machine(named: name) else { return nil }
        var view = MachineView(cluster: 0, secret: stored.machine.secret, lease: stored.lease)
        view.address = String(decoding: stored.machine.address, as: UTF8.self)
        view.identity = stored.machine.identity
        view.departure = stored.departure
        view.members = members.members.compactMap(\.info?.clientURL)
        if featureLevel >= MachineLimits.witnessesFeatureLevel {
            view.fleet = MachineView.Fleet(
                condition: stored.condition, machinesCount: UInt32(machinesCount),
                isInDoubt: tree.services.doubtedCount > 0)
        }
        for key in tree.services.instances(on: name) {
            try budget.spendFromTurn(StateLimits.stepsPerNode + StateLimits.extraStepsPerView)
            guard let name = ServiceInstanceKey(key), let value = self.instance(at: key)?.value else { continue }
            try budget.spendFromTurn(bytes: value.document.count)
            guard let health = value.health, let source = health.source else { continue }
            let checks = health.checks.map { MachineView.Check($0.definition, status: $0.hasResult ? $0.status : nil) }
            var instance = MachineView.Instance(name, isFromFile: source == .file, checks: checks)
            instance.isSilent = health.silentSince != nil
            view.instances.append(instance)
        }
        return view
    }

    @inline(__always) package var hasOwners: Bool { featureLevel >= MachineLimits.ownersFeatureLevel }

    // MARK: Operations

    mutating func perform(_ operation: MachineOperation, of command: Command) throws(RefusalError) -> Outcome {
        let change = change(.client, wallMilliseconds: command.wallMilliseconds)
        switch operation {
        case .attach(let machine, let former): try attach(machine, from: former, owner: tokenID(of: command), change)
        case .report(let name, let reports, let checked):
            if let checked, machine(named: name)?.lease != checked.lease {
                throw RefusalError(ServiceRule.machineIsSilent)
            }
            apply(reports, of: name, wallMilliseconds: command.wallMilliseconds)
            endSilence(of: checked?.instances ?? [], on: name, wallMilliseconds: command.wallMilliseconds)
        case .depart(let name, let departure, let lease): try depart(name, departure, lease: lease, change)
        case .describe(let name, let lease, let condition): try describe(name, lease: lease, as: condition, change)
        case .witness(let name, let unreached): try takeWord(of: name, about: unreached, change)
        }
        return outcome(.consulChanged, number: 1)
    }

    /// The lease is left to run out, because the holders of the machine's sessions count on that.
    private mutating func depart(
        _ name: [UInt8], _ departure: MachineDeparture, lease: LeaseID?, _ change: ChangeContext
    ) throws(RefusalError) {
        guard var stored = machine(named: name) else { throw RefusalError(.notFound) }
        guard lease == nil || lease == stored.lease else { throw RefusalError(ServiceRule.machineIsSilent) }
        guard stored.departure != departure, stored.departure != .left else { return }
        stored.departure = departure
        store(stored, change)
        if !stored.isPresent { silenceInstances(on: name, areGone: true, change) }
    }

    private mutating func describe(_ name: [UInt8], lease: LeaseID, as condition: [UInt8], _ change: ChangeContext)
        throws(RefusalError)
    {
        guard var stored = machine(named: name), stored.lease == lease, stored.machine.identity != nil else {
            throw RefusalError(ServiceRule.machineIsSilent)
        }
        guard stored.condition != condition else { return }
        let oldBytes = stored.value.count
        stored.condition = condition
        try tree.checkCapacity(
            nodes: 0, bytesAdded: stored.value.count, bytesRemoved: oldBytes, reserve: .half, settings, change)
        store(stored, change)
    }

    /// No limit refuses this, since the record exists or has been admitted.
    mutating func store(_ stored: StoredMachine, _ change: ChangeContext) {
        let lifetime = stored.lease == nil ? NodeLifetime(.ttl, milliseconds: MachineLimits.forgottenMilliseconds) : nil
        let attributes = lifetime.map { NodeAttributes(lifetime: $0, change) }
        let body = Body(key: stored.key, value: stored.value, lease: stored.lease, attributes: attributes)
        tree.store(body, attributes: attributes, change)
        revision = Revision(change.revision)
    }

    /// Stores what an agent has found. Reports about checks that are gone or not the agent's are ignored.
    private mutating func apply(_ reports: [MachineReport], of name: [UInt8], wallMilliseconds: UInt64) {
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
        guard let stored = machine(named: claim.name), stored.machine.secret == claim.secret, stored.isPresent else {
            throw RefusalError(ServiceRule.machineIsSilent)
        }
    }

    /// Refuses to change an instance through the agent of another machine. One that is on none belongs to its lease.
    func checkOwner(of instance: Instance, is claim: MachineClaim?) throws(RefusalError) {
        let node = instance.value.health?.origin?.node
        guard let claim, node != nil || instance.lease == nil else { return }
        guard node?.folded == claim.name.folded else { throw RefusalError(ServiceRule.instanceIsForeign) }
        guard machine(named: claim.name)?.machine.secret == claim.secret else {
            throw RefusalError(ServiceRule.machineIsSilent)
        }
    }

    /// An agent may take over a permanent instance, unless the machine that has it is still there.
    func checkMayReplace(_ instance: Instance?, by claim: MachineClaim?) throws(RefusalError) {
        guard hasOwners, let claim, instance?.lease == nil, let node = instance?.value.health?.origin?.node,
            node.folded != claim.name.folded, machine(named: node)?.isPresent == true
        else { return }
        throw RefusalError(ServiceRule.instanceIsForeign)
    }

    // MARK: Sessions

    private static func bindings(of name: [UInt8]) -> [UInt8] { ConsulSpace.binding.stored(name.folded + [0]) }

    /// The sessions that end with a machine's lease.
    func sessions(boundTo name: [UInt8]) -> [LeaseID] {
        tree.nodes.compactMap(startingWith: StateMachine.bindings(of: name), \.body.lease)
    }

    func checkMayBindSession(to name: [UInt8]) throws(RefusalError) {
        guard machine(named: name)?.isPresent == true else { throw RefusalError(ServiceRule.machineIsSilent) }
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
        guard var stored = tree.nodes.record(key.bytes)?.machine else {
            preconditionFailure("a lease owns a machine that does not exist")
        }
        stored.lease = nil
        stored.changedAt = clock
        stored.changedWallMilliseconds = change.wallMilliseconds
        store(stored, change)
        silenceInstances(on: stored.machine.name, areGone: stored.departure != nil, change)
        return sessions(boundTo: stored.machine.name)
    }

    /// Since when an instance on this node would be silent.
    func silence(ofNode name: [UInt8]) -> UInt64? { machine(named: name).flatMap { $0.isPresent ? nil : $0.changedAt } }

    /// A registration does not end the wait for an instance's checks, because they keep their old statuses.
    func silence(keptBy instance: Instance?, on name: [UInt8]) -> UInt64? {
        guard hasOwners, let health = instance?.value.health, health.origin?.node.folded == name.folded,
            health.source != nil, machine(named: name)?.machine.identity != nil
        else { return nil }
        return health.silentSince
    }

    /// Rewrites all instances of the machine, because their replies show it.
    /// - Parameter areGone: whether the silence is explained, so that panic must not list them.
    private mutating func silenceInstances(on name: [UInt8], areGone: Bool, _ change: ChangeContext) {
        for key in tree.services.instances(on: name) {
            guard var instance = instance(at: key) else { continue }
            instance.setSilence(clock, isGone: areGone, clock: clock)
            rewrite(instance, change)
        }
    }

    private mutating func endSilence(of keys: [ServiceInstanceKey], on name: [UInt8], wallMilliseconds: UInt64) {
        guard !keys.isEmpty, machine(named: name)?.isPresent == true else { return }
        let change = change(.client, wallMilliseconds: wallMilliseconds)
        for key in keys {
            guard var instance = instance(at: key.key), let health = instance.value.health, health.silentSince != nil,
                health.origin?.node.folded == name.folded
            else { continue }
            instance.setSilence(nil, clock: clock)
            rewrite(instance, change)
        }
    }
}

extension Instance {
    mutating func setSilence(_ since: UInt64?, isGone: Bool = false, clock: UInt64) {
        let wasListed = isListedWithoutPanic
        value.health?.silentSince = since
        value.health?.settle(wasListed: wasListed, clock: clock)
        guard isGone else { return }
        value.health?.unreachableSince = nil
        value.health?.isGone = true
    }
}
