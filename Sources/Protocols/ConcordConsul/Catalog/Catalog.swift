import ConcordAPI
import ConcordBytes
import ConcordModel
package import ConcordState
import ConcordText

/// The instances, nodes and members of one state, as Consul's catalog has them.
package struct Catalog {
    private let state: StateMachine
    private let datacenter: String
    /// The nodes that were read so far, by their names in lower case.
    private var known: [[UInt8]: CatalogNode] = [:]
    /// The memory that the instances which were read so far leave for a reply.
    private(set) var bytesLeft = ConsulCallLimits.catalogReadBytesMax

    package init(_ state: StateMachine, datacenter: String) {
        self.state = state
        self.datacenter = datacenter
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
        state.members.members.first { Array($0.name.utf8).folded == name.folded }
    }

    func node(_ name: [UInt8], _ budget: inout StepBudget) throws -> CatalogNode {
        try budget.spend(ConsulCallLimits.stepsPerRecord + name.count)
        let (stored, member) = (state.consulNode(name), member(named: name))
        var node = member.map(node(of:)) ?? CatalogNode(agentAt: name, datacenter: datacenter)
        let machine = state.machine(named: name)
        if let machine {
            try budget.spend(parsing: machine.machine.metadata.count)
            node = CatalogNode(machine, datacenter: datacenter)
        }
        guard let stored else { return node }
        let stated = node
        try node.adopt(stored, hasAgent: member != nil || machine != nil, &budget)
        if machine?.isPresent == true { node.prefer(agentsWord: stated) }
        return node
    }

    private func node(of member: ClusterMember) -> CatalogNode {
        var node = CatalogNode(agentAt: Array(member.hostAndPort.host.utf8), datacenter: datacenter)
        node.name = Array(member.name.utf8)
        node.id = Array(member.id.uuid.utf8)
        return node
    }

    /// All nodes, in the order of their names.
    func nodes(of services: [CatalogService], _ budget: inout StepBudget) throws -> [CatalogNode] {
        let names = try state.consulNodes(&budget).map(\.name) + state.machines(&budget).map(\.machine.name)
        let all = try names.map { try node($0, &budget) } + services.map(\.node)
        var seen: Set<[UInt8]> = []
        return try budget.sorted(all.filter { seen.insert($0.name.folded).inserted }, by: \.name.folded)
    }

    // MARK: Services

    /// The instances of one service or of all, which include the members.
    mutating func services(named name: [UInt8]?, _ budget: inout StepBudget) throws -> [CatalogService] {
        let name = name?.escaping("/")
        let listsMembers = name.map { state.consulServices(named: $0).contains(ConsulLimits.memberService) } ?? true
        let members = listsMembers ? state.members.members : []
        var all = members.map {
            CatalogService(named: ConsulLimits.memberService, port: $0.hostAndPort.port, on: node(of: $0))
        }
        try state.forEachConsulInstance(of: name, &budget) { if let found = try service($0, &$1) { all.append(found) } }
        return try all.sortedByNode(\.node.name, \.id, &budget)
    }

    /// The instances that were registered on a node through Consul's API.
    mutating func services(on node: [UInt8], _ budget: inout StepBudget) throws -> [CatalogService] {
        let copies = try state.consulInstances(on: node, &budget)
        // These exist all at once, beside what is made of them.
        bytesLeft -= copies.reduce(0) { $0 + $1.instance.document.count + $1.instance.encodedHealth.count }
        return try copies.compactMap { try service($0, &budget) }
    }

    private mutating func service(_ registered: RegisteredInstance, _ budget: inout StepBudget) throws
        -> CatalogService?
    {
        bytesLeft -= registered.instance.document.count + registered.instance.encodedHealth.count
        guard bytesLeft >= 0 else { throw ConsulReply.replyTooLarge }
        let key = ServiceInstanceKey(service: registered.service, id: registered.instance.id).key
        let (document, health) = (try GoJSON(stored: registered.instance.document, &budget), registered.instance.health)
        guard let address = document["address"].string, let created = state.node(key)?.createRevision else {
            return nil
        }
        var node = CatalogNode(agentAt: address, datacenter: datacenter)
        if let name = health?.origin?.node {
            node = try known[name.folded] ?? self.node(name, &budget)
            known[name.folded] = node
        }
        return try CatalogService(registered, document, health, created: created, on: node, &budget)
    }

    // MARK: DNS

    package typealias Address = (host: ArraySlice<UInt8>, port: UInt16, weight: UInt32)

    /// Where to reach the instances that have no critical check, or that panic lists.
    /// - Parameter tag: empty for any.
    package mutating func addresses(ofService name: [UInt8], tag: [UInt8], _ budget: inout StepBudget) throws
        -> [Address]
    {
        let tags: Set<[UInt8]> = tag.isEmpty ? [] : [tag.folded]
        return try services(named: name, &budget).compactMap { service in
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
