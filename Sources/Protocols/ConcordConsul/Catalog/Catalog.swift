import ConcordAPI
import ConcordBytes
import ConcordModel
package import ConcordState
import ConcordText

/// The instances, nodes and members of one state, as Consul's catalog has them.
package struct Catalog {
    private let state: StateMachine
    private let datacenter: [UInt8]
    /// The nodes that were read so far, by their names in lower case.
    private var known: [Key: CatalogNode] = [:]
    /// The memory that the instances which were read so far leave for a reply.
    private(set) var bytesLeft = ConsulCallLimits.catalogReadBytesMax

    package init(_ state: StateMachine, datacenter: String) {
        self.state = state
        self.datacenter = Array(datacenter.utf8)
    }

    // MARK: Nodes

    /// Whether a node is known without a look at the native instances.
    func hasNode(_ name: [UInt8]) -> Bool {
        state.consulNode(name) != nil || state.consulInstancesCount(on: name) > 0 || member(named: name) != nil
            || state.machine(named: name) != nil
    }

    /// Any address is the node of a caller that may have registered nothing.
    func mayHaveNode(_ name: [UInt8]) -> Bool { hasNode(name) || AddressLiteral.addressBytes(name.text) != nil }

    private func member(named name: [UInt8]) -> ClusterMember? {
        state.members.members.first { $0.name.utf8.elementsEqual(name) { $0.asciiLowercased == $1.asciiLowercased } }
    }

    func node(_ name: [UInt8], _ budget: inout StepBudget) throws -> CatalogNode {
        try node(name, stored: state.consulNode(name), &budget)
    }

    private func node(_ name: [UInt8], stored: ConsulNode?, _ budget: inout StepBudget) throws -> CatalogNode {
        let (machine, member) = (state.machine(named: name), member(named: name))
        try budget.spend(ConsulCallLimits.stepsPerRecord)
        try budget.spend(scanning: name.count + (machine?.machine.metadata.count ?? 0) + (stored?.document?.count ?? 0))
        let node =
            machine.map { CatalogNode($0, datacenter: datacenter) }
            ?? member.map { CatalogNode($0, datacenter: datacenter) }
            ?? CatalogNode(agentAt: name, datacenter: datacenter)
        if let stored {
            node.adopt(stored, hasAgent: member != nil || machine != nil, isAgentPresent: machine?.isPresent == true)
        }
        for (health, created, modified) in try state.nodeChecks(on: name, &budget) {
            node.adopt(checkOf: health, CatalogIndexes(created: created, modified: modified))
        }
        return node
    }

    /// Returns the node if the list of all nodes has it.
    func listedNode(_ name: [UInt8], _ budget: inout StepBudget) throws -> CatalogNode? {
        if let stored = state.consulNode(name) { return try node(stored.name, stored: stored, &budget) }
        let spelled = state.spelling(ofNode: name) ?? (hasNode(name) ? name : nil)
        return try spelled.map { try node($0, stored: nil, &budget) }
    }

    /// All nodes, in the order of their names.
    func nodes(_ budget: inout StepBudget) throws -> [CatalogNode] {
        let stored = try state.consulNodes(&budget)
        var all = try stored.map { try node($0.name, stored: $0, &budget) }
        var seen = Set(stored.map(\.name))
        let others =
            try state.machines(&budget).map(\.machine.name) + state.members.members.map { Array($0.name.utf8) }
            + state.nodesWithInstances(&budget)
        for name in others where seen.insert(name.folded).inserted { all.append(try node(name, stored: nil, &budget)) }
        return try budget.sorted(all, by: \.name.folded)
    }

    /// The nodes with a check of their own that does not pass.
    func troubledNodes(_ budget: inout StepBudget) throws -> [CatalogNode] {
        var seen: Set<[UInt8]> = []
        return try state.troubledNodes(&budget).filter { seen.insert($0).inserted }.map { try node($0, &budget) }
    }

    // MARK: Services

    /// Some instances and the members among them, in the order of their nodes and ids.
    mutating func services(_ selection: ConsulSelection, _ budget: inout StepBudget) throws -> [CatalogService] {
        var all = members(in: selection).map {
            CatalogService(
                named: ConsulLimits.memberService, port: $0.hostAndPort.port,
                on: CatalogNode($0, datacenter: datacenter))
        }
        try state.forEachConsulInstance(of: selection, &budget) { registered, created, budget in
            if let found = try service(registered, created: created, &budget) { all.append(found) }
        }
        // These keep the order of the bytes of their ids.
        if case .registered = selection { return all }
        return try all.sortedByNode(\.node.name, \.id, &budget)
    }

    private func members(in selection: ConsulSelection) -> [ClusterMember] {
        switch selection {
        case .all, .distinctTags: state.members.members
        case .service(let name):
            name.folded == ConsulLimits.memberService
                && state.consulServices(named: name).contains(ConsulLimits.memberService) ? state.members.members : []
        case .node(let name): member(named: name).map { [$0] } ?? []
        case .registered, .troubled: []
        }
    }

    private mutating func service(_ registered: RegisteredInstance, created: Revision, _ budget: inout StepBudget)
        throws -> CatalogService?
    {
        let bytes = registered.instance.document.count + registered.instance.encodedHealth.count
        bytesLeft -= bytes
        guard bytesLeft >= 0 else { throw ConsulReply.replyTooLarge }
        try budget.spend(scanning: bytes)
        let (fields, health) = (InstanceFields(registered.instance.document), registered.instance.health)
        guard let address = fields.address.string else { return nil }
        let node =
            try health?.origin.map { try sharedNode($0.node, &budget) }
            ?? CatalogNode(agentAt: address, datacenter: datacenter)
        return try CatalogService(registered, fields, health, created: created, on: node, &budget)
    }

    private mutating func sharedNode(_ name: [UInt8], _ budget: inout StepBudget) throws -> CatalogNode {
        let key = Key(name.folded)
        if let node = known[key] { return node }
        let node = try node(name, &budget)
        known[key] = node
        return node
    }

    // MARK: DNS

    package typealias Address = (host: ArraySlice<UInt8>, port: UInt16, weight: UInt32)

    /// Where to reach the instances that have no critical check, or that panic lists.
    /// - Parameter tag: empty for any.
    package mutating func addresses(ofService name: [UInt8], tag: [UInt8], _ budget: inout StepBudget) throws
        -> [Address]
    {
        let tags: Set<[UInt8]> = tag.isEmpty ? [] : [tag.folded]
        return try services(.service(name.escaping("/")), &budget).compactMap { service in
            let status = service.status
            guard status.isGood || service.isInPanic, try service.has(tags: tags, &budget) else { return nil }
            let weight = status == .warning ? service.weights.warning : service.weights.passing
            return ((service.address.isEmpty ? service.node.address : service.address)[...], service.port, weight)
        }
    }

    package func addresses(ofNode name: [UInt8], _ budget: inout StepBudget) throws -> [Address] {
        mayHaveNode(name) ? [(try node(name, &budget).address[...], 0, 1)] : []
    }
}

extension Array {
    /// Consul lists services and checks in this order.
    func sortedByNode(_ node: (Element) -> [UInt8], _ id: (Element) -> [UInt8], _ budget: inout StepBudget) throws
        -> [Element]
    {
        count < 2 ? self : try budget.sorted(self) { node($0).folded + [0] + id($0).folded }
    }
}

extension ClusterMember {
    var hostAndPort: HostAndPort { HostAndPort(address) ?? HostAndPort(host: address, port: 0) }
}
