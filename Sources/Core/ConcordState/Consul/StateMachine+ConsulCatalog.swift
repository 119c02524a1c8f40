import ConcordModel

// Consul's registrations. A service is a permanent instance whose health names its node, and maintenance is draining.

extension StateMachine {
    mutating func register(_ registration: ConsulRegistration, _ change: ChangeContext) throws(RefusalError) {
        try verify(registration.machine, for: registration.checks)
        guard (registration.machine?.name ?? registration.node) == registration.node else {
            throw RefusalError(.invalidRequest)
        }
        var node = consulNode(registration.node) ?? ConsulNode(name: registration.node.folded)
        let changesNode = registration.nodeDocument.map { $0 != node.document } ?? false
        if changesNode {
            node.document = registration.nodeDocument
            try checkRoom(for: node, change)
            try checkPace(ofInstancesOn: node, change)
        }
        if let serviceID = registration.serviceID {
            try register(registration, as: serviceID, on: node, changesNode: changesNode, change)
        }
        if changesNode { store(node, changesDraining: false, change) }
    }

    private mutating func register(
        _ registration: ConsulRegistration, as serviceID: [UInt8], on node: ConsulNode, changesNode: Bool,
        _ change: ChangeContext
    ) throws(RefusalError) {
        let old = instance(with: .service(id: serviceID), on: registration.node)
        guard let key = registration.instance?.name.key ?? old?.key else { throw RefusalError(.notFound) }
        let merged = merge(registration, with: old?.value)
        guard merged.checks.count <= HealthLimits.checksPerInstanceMax else {
            throw RefusalError(.limitExceeded, number: UInt64(HealthLimits.checksPerInstanceMax))
        }
        guard merged.isWellFormed, registration.instance?.name.isWellFormed ?? true else {
            throw RefusalError(.invalidRequest)
        }
        try checkNodeCheck(registration, at: key, isNew: old == nil)
        let displaced = try checkMayRegister(at: key, lease: nil)
        try checkLimits(adding: merged.checks, replacing: old?.value.health?.checks ?? [])

        // The catalog states the status of a check without a TTL anew with each registration.
        var kept = old
        kept?.value.health?.checks.removeAll { check in
            guard let stated = registration.checks.first(where: { $0.name == check.definition.name }) else {
                return false
            }
            return registration.machine == nil && stated.source == .reported(ttlMilliseconds: nil)
                && stated.initialStatus != check.status
        }
        let silence = silence(ofNode: registration.node) ?? silence(keptBy: old, on: registration.node)
        let joined = registration.machine.flatMap { self.silence(joinedBy: old, on: $0) }
        var health = health(of: merged, replacing: kept, silentSince: silence ?? joined, change)
        health.source = old?.value.health?.source
        if let claim = registration.machine, registration.instance != nil || health.source == nil {
            health.source = claim.isFromFile ? .file : .request
        }
        health.origin = old?.value.health?.origin ?? ConsulOrigin(node: registration.node, serviceID: serviceID)
        let isArriving = old == nil && registration.machine != nil
        let inherited = isArriving ? maintenanceInConsul(of: serviceID, on: registration.node) : nil
        if let inherited { health.origin?.maintenance = inherited }
        if !registration.isNodeCheck { health.set(isNodeFailing: isFailing(node: registration.node), clock: clock) }
        let value = InstanceValue(
            isDraining: old?.value.isDraining ?? ((inherited ?? node.maintenance) != nil), document: merged.document,
            health: health)
        guard old?.key != key || old?.value != value else { return }
        if registration.isNodeCheck { try checkPace(ofInstancesOn: node, change) }
        if changesNode { try checkRoom(for: node, and: Body(key: key.bytes, value: value.bytes), change) }

        let moved = registration.checks.compactMap { check in
            owner(ofConsulCheck: Array(check.name.utf8), on: registration.node).map { (check.name, $0) }
        }
        _ = try put(Instance(key: key, lease: nil, value: value), change)
        tree.charges.charge(instance: key, with: merged.checks, to: sender.account)
        // An instance that only changes its key needs no other's place.
        if let removed = old?.key ?? displaced, removed != key { tree.remove(removed, change) }
        for (name, owner) in moved where owner != key { removeCheck(Array(name.utf8), of: owner, change) }
    }

    private func merge(_ registration: ConsulRegistration, with old: InstanceValue?) -> InstanceRegistration {
        let surviving = (registration.replacesChecks ? [] : old?.health?.checks ?? []).map(\.definition).filter {
            check in
            check.probe?.acceptsRefusal != true && !registration.checks.contains { $0.name == check.name }
        }
        var merged = InstanceRegistration(
            lease: nil, document: registration.instance?.document ?? old?.document ?? [],
            checks: (surviving + registration.checks).sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) },
            removeAfterMilliseconds: registration.removeAfterMilliseconds
                ?? (surviving.isEmpty ? nil : old?.health?.removeAfterMilliseconds))
        // Nobody has asked for the fallback, so it is left out rather than refused if there are too many probes.
        if merged.checks.isEmpty, let fallback = registration.fallback,
            (try? checkLimits(adding: [fallback], replacing: old?.health?.checks ?? [])) != nil
        {
            merged.checks = [fallback]
        }
        return merged
    }

    mutating func deregister(_ part: ConsulPart?, on node: [UInt8], _ change: ChangeContext) {
        guard let part else {
            for key in tree.services.instances(on: node) { tree.remove(key, change) }
            if let stored = machine(named: node), stored.lease == nil { tree.remove(Key(stored.key), change) }
            return store(ConsulNode(name: node.folded), changesDraining: false, change)
        }
        guard let key = key(ofInstanceWith: part, on: node) else { return }
        if case .check(let name) = part { removeCheck(name, of: key, change) } else { tree.remove(key, change) }
    }

    private mutating func removeCheck(_ name: [UInt8], of key: Key, _ change: ChangeContext) {
        guard var instance = instance(at: key), var health = instance.value.health else { return }
        if health.isNodeCheck { return _ = tree.remove(key, change) }
        health.checks.removeAll { $0.definition.name.utf8.elementsEqual(name) }
        health.settle(wasListed: false, clock: clock)
        if health.checks.isEmpty { health.removeAfterMilliseconds = nil }
        instance.value.health = health
        rewrite(instance, change)
        let account = tree.charges.release(.instances, key.bytes)
        tree.charges.charge(instance: key, with: health.checks.map(\.definition), to: account)
    }

    /// Maintenance that is under way keeps its first reason.
    mutating func maintain(_ serviceID: [UInt8]?, on name: [UInt8], reason: [UInt8]?, _ change: ChangeContext)
        throws(RefusalError)
    {
        var node = consulNode(name) ?? ConsulNode(name: name.folded)
        guard let serviceID else {
            guard (node.maintenance == nil) != (reason == nil) else { return }
            node.maintenance = reason
            if reason != nil { try checkRoom(for: node, change) } else { try checkPace(ofInstancesOn: node, change) }
            return store(node, changesDraining: true, change)
        }
        guard let old = instance(with: .service(id: serviceID), on: name) else { throw RefusalError(.notFound) }
        let current = old.value.isDraining ? old.value.health?.origin?.maintenance : nil
        var instance = old
        instance.value.health?.origin?.maintenance = reason.map { current ?? $0 }
        instance.value.isDraining = reason != nil || node.maintenance != nil
        guard instance.value != old.value else { return }
        if hasShares {
            let sizes = [old, instance].map { $0.key.count + $0.value.bytes.count }
            do {
                try tree.checkWrite(of: old.key, from: sizes[0], to: sizes[1], reserve: .whole, settings, change)
            } catch {
                // Maintenance always begins, but its reason needs room.
                guard reason != nil else { throw error }
                instance.value.health?.origin?.maintenance = []
            }
        }
        rewrite(instance, change)
    }

    /// Removes what was registered about a node, and ends its maintenance. Leaves its instances to the caller.
    mutating func forget(node name: [UInt8], _ change: ChangeContext) {
        guard let node = consulNode(name) else { return }
        tree.remove(Key(ConsulSpace.node.stored(node.name)), change)
    }

    /// Removes what the bridge to Consul has registered about a machine before its agent came. Its maintenance stays.
    mutating func forgetDocument(ofNode name: [UInt8], _ change: ChangeContext) {
        guard var node = consulNode(name), node.document != nil else { return }
        node.document = nil
        store(node, changesDraining: false, change)
    }

    // MARK: Nodes

    func key(ofInstanceWith part: ConsulPart, on node: [UInt8]) -> Key? {
        if case .check(let name) = part, let key = owner(ofConsulCheck: name, on: node) { return key }
        return tree.services.instance(with: part, on: node)
    }

    /// The name of a check in Concord's own form is unique only within its instance, so that does not count.
    private func owner(ofConsulCheck name: [UInt8], on node: [UInt8]) -> Key? {
        tree.services.instances(with: .check(name), on: node).first { key in
            guard hasOwners else { return true }
            let checks = instance(at: key)?.value.health?.checks ?? []
            return checks.contains { !$0.definition.label.isEmpty && $0.definition.name.utf8.elementsEqual(name) }
        }
    }

    private func instance(with part: ConsulPart, on node: [UInt8]) -> Instance? {
        tree.services.instance(with: part, on: node).flatMap(instance(at:))
    }

    /// A change of a node rewrites its instances, which counts towards their quotas.
    private func checkPace(ofInstancesOn node: ConsulNode, _ change: ChangeContext) throws(RefusalError) {
        guard hasShares else { return }
        try tree.checkQuotas(tree.services.instances(on: node.name).map { NodeGrowth($0, from: 0, to: 0) }, change)
    }

    /// - Parameter instance: is stored in the same revision, so the quotas must have room for both.
    private func checkRoom(for node: ConsulNode, and instance: Body? = nil, _ change: ChangeContext)
        throws(RefusalError)
    {
        let key = ConsulSpace.node.stored(node.name)
        if tree.nodes.find(key) == nil { try checkShare(of: .consulNodes) }
        let added = [Body(key: key, value: node.value)] + (instance.map { [$0] } ?? [])
        let replaced = added.compactMap { tree.nodes.record($0.key.bytes)?.body }
        try tree.checkCapacity(
            nodes: UInt64(added.count - replaced.count), bytesAdded: added.reduce(0) { $0 + $1.bytes.count },
            bytesRemoved: replaced.reduce(0) { $0 + $1.bytes.count }, reserve: .whole, settings, change)
    }

    /// Also rewrites the node's instances. Their replies show the node, so the index of their services must move.
    private mutating func store(_ node: ConsulNode, changesDraining: Bool, _ change: ChangeContext) {
        let key = ConsulSpace.node.stored(node.name)
        if node.document != nil || node.maintenance != nil {
            tree.store(Body(key: key, value: node.value), change)
            tree.charges.charge(.consulNodes, key, to: sender.account)
        } else if tree.nodes.find(key) != nil {
            tree.remove(Key(key), change)
        }
        for key in tree.services.instances(on: node.name) {
            guard tree.nodes.record(key.bytes)?.modifyRevision != change.revision, var instance = instance(at: key)
            else {
                continue
            }
            if changesDraining {
                // A drain from before the node's maintenance becomes the instance's own, and so outlasts it.
                if hasOwners, node.maintenance != nil {
                    let own = instance.value.isDraining ? instance.value.health?.origin?.maintenance ?? [] : nil
                    instance.value.health?.origin?.maintenance = own
                }
                instance.value.isDraining = node.maintenance != nil || instance.value.health?.origin?.maintenance != nil
            }
            rewrite(instance, change)
        }
    }
}

extension ServiceIndex {
    /// Returns the start of a part's key in `parts`, or of the keys of all services on the node.
    static func prefix(of part: ConsulPart?, on node: [UInt8]) -> [UInt8] {
        switch part {
        case nil: node.folded + [0, 1]
        case .service(let id): node.folded + [0, 1] + id + [0]
        case .check(let name): node.folded + [0, 2] + name + [0]
        }
    }

    func instance(with part: ConsulPart, on node: [UInt8]) -> Key? { instances(with: part, on: node).first }

    func instances(with part: ConsulPart, on node: [UInt8]) -> [Key] { keys(ServiceIndex.prefix(of: part, on: node)) }

    func instances(on node: [UInt8]) -> [Key] { keys(ServiceIndex.prefix(of: nil, on: node)) }

    func instancesCount(on node: [UInt8]) -> Int {
        let range = ConsulSubject.range(startingWith: ServiceIndex.prefix(of: nil, on: node))
        return Int(parts.count(from: range.lower, before: range.upper))
    }

    private func keys(_ prefix: [UInt8]) -> [Key] {
        parts.compactMap(startingWith: prefix) { Key($0.target) }
    }
}
