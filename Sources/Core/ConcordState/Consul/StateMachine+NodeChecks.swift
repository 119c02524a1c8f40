package import ConcordModel

// The checks of whole nodes. Each instance stores whether its node fails, so a listing looks at nothing else.

extension StateMachine {
    var hasNodeChecks: Bool { featureLevel >= NodeChecks.featureLevel }

    /// Returns the hidden instance of each check of a node.
    package func nodeChecks(on node: [UInt8], _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> [(health: InstanceHealth, created: Revision, modified: Revision)]
    {
        var found: [(health: InstanceHealth, created: Revision, modified: Revision)] = []
        for key in tree.services.nodeChecks(on: node) {
            guard let record = tree.nodes.record(key.bytes),
                let health = InstanceSummary(record.body)?.health(in: record.body)
            else { continue }
            try budget.spend(StateLimits.stepsPerNode + record.body.bytes.count / StateLimits.parsedBytesPerStep)
            found.append((health, Revision(record.createRevision), Revision(record.modifyRevision)))
        }
        return found
    }

    func isFailing(node: [UInt8]) -> Bool {
        tree.services.nodeChecks(on: node).contains { instance(at: $0)?.value.health?.failsNode == true }
    }

    /// An instance that is new on a returning machine waits with the others, because the statuses of the machine's checks
    /// are from before.
    func silence(joinedBy present: Instance?, on claim: MachineClaim) -> UInt64? {
        guard present?.value.health?.origin?.node.folded != claim.name.folded else { return nil }
        return tree.services.nodeChecks(on: claim.name).compactMap { instance(at: $0)?.value.health?.silentSince }.max()
    }

    /// Returns `nil` unless the key is that of a node's check.
    func node(checkedBy key: Key) -> [UInt8]? {
        key.bytes.starts(with: ServiceIndex.nodeChecksPrefix) ? instance(at: key)?.value.health?.origin?.node : nil
    }

    /// Refuses a service that would be hidden, and one check too many.
    func checkNodeCheck(_ registration: ConsulRegistration, at key: Key, isNew: Bool) throws(RefusalError) {
        guard hasNodeChecks else { return }
        guard ServiceInstanceKey(key)?.isNodeCheck == registration.isNodeCheck else {
            throw RefusalError(.invalidRequest)
        }
        guard registration.isNodeCheck, isNew,
            tree.services.nodeChecks(on: registration.node).count >= NodeChecks.countMax
        else { return }
        throw RefusalError(.limitExceeded, number: UInt64(NodeChecks.countMax))
    }

    /// Rewrites the instances of each node whose checks have changed, in one more revision. All of them are rewritten,
    /// because their replies in Consul's API show those checks.
    mutating func spreadNodeChecks(wallMilliseconds: UInt64) {
        guard !tree.services.recheckedNodes.isEmpty else { return }
        let change = change(.client, wallMilliseconds: wallMilliseconds)
        for node in exchange(&tree.services.recheckedNodes, with: []) {
            let isFailing = isFailing(node: node)
            for key in tree.services.instances(on: node) {
                guard var instance = instance(at: key), instance.value.health?.isNodeCheck == false else { continue }
                instance.value.health?.set(isNodeFailing: isFailing, clock: clock)
                rewrite(instance, change)
            }
        }
    }

    /// A machine's agent may also change the checks of its own node.
    func missing(toWrite instance: ServiceInstanceKey, _ caller: Identity) -> Right? {
        let right = missing(Right(.services, .write, Key([Key.separator] + instance.service)), caller)
        guard right != nil, instance.isNodeCheck, hasNodeChecks else { return right }
        // The id ends with the node's name.
        let node = instance.id.split(separator: UInt8(ascii: "@")).last ?? []
        return caller.allows(Right(toRunMachine: Array(node))) ? nil : right
    }
}

extension InstanceHealth {
    mutating func set(isNodeFailing: Bool, clock: UInt64) {
        self.isNodeFailing = isNodeFailing
        settle(wasListed: false, clock: clock)
    }
}

extension InstanceSummary {
    func isNodeCheck(in body: Body) -> Bool { document.isEmpty && body.bytes[service] == NodeChecks.service[...] }
}

extension ServiceIndex {
    static let nodeChecksPrefix = ServiceInstanceKey.prefix(of: NodeChecks.service)

    func nodeChecks(on node: [UInt8]) -> [Key] {
        parts.compactMap(startingWith: ServiceIndex.prefix(of: nil, on: node) + [NodeChecks.idMark]) { Key($0.target) }
    }

    /// Notes the node if the change is one of its checks.
    mutating func noteNodeCheck(_ old: Body?, becoming new: Body?) {
        guard (new ?? old)?.bytes.starts(with: ServiceIndex.nodeChecksPrefix) == true else { return }
        let before = old.flatMap { InstanceValue($0)?.health }
        let after = new.flatMap { InstanceValue($0)?.health }
        guard let health = after ?? before, health.isNodeCheck, let node = health.origin?.node.folded,
            before?.checks != after?.checks || before?.failsNode != after?.failsNode, !recheckedNodes.contains(node)
        else { return }
        recheckedNodes.append(node)
    }
}
