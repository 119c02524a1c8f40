import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordState
import ConcordText

struct CatalogNode: Sendable {
    var id: [UInt8]
    var name: [UInt8]
    private(set) var address: [UInt8]
    private let datacenter: String
    private var taggedAddresses: GoJSON
    private(set) var meta = CatalogNode.agentMeta
    private var indexes = Indexes()
    /// Whether the node stands for a machine that talks to the cluster, rather than for an external one.
    private(set) var hasAgent = true
    private(set) var maintenance: [UInt8]?
    private(set) var isSilent = false

    static let agentMeta = GoJSON.map([("consul-network-segment", "")])

    static func id(of address: [UInt8]) -> String { SipHash128.hash(address).uuid }

    init(agentAt address: [UInt8], datacenter: String) {
        id = Array(CatalogNode.id(of: address).utf8)
        name = address
        self.address = address
        self.datacenter = datacenter
        let family = address.contains(UInt8(ascii: ":")) ? "_ipv6" : "_ipv4"
        taggedAddresses = .map(["lan", "lan" + family, "wan", "wan" + family].map { ($0, GoJSON(address)) })
    }

    static func meta(of machine: Machine?) -> GoJSON {
        guard let metadata = machine?.metadata, !metadata.isEmpty else { return agentMeta }
        return GoJSON.map(agentMeta.members + GoJSON(stored: metadata).members).compact
    }

    init(_ stored: StoredMachine, datacenter: String) {
        self.init(agentAt: stored.machine.address, datacenter: datacenter)
        id = Array(CatalogNode.id(of: stored.machine.name).utf8)
        name = stored.machine.name
        isSilent = !stored.isPresent
        meta = CatalogNode.meta(of: stored.machine)
    }

    /// Takes over what was registered about the node.
    mutating func adopt(_ stored: ConsulNode, hasAgent: Bool, _ budget: inout StepBudget) throws {
        indexes = Indexes(created: stored.created, modified: stored.modified)
        maintenance = stored.maintenance
        guard let document = try stored.document.map({ try GoJSON(stored: $0, &budget) }) else { return }
        self.hasAgent = hasAgent || AddressLiteral.addressBytes(name.text) != nil
        id = document["ID"].string ?? []
        name = document["Node"].string ?? name
        address = document["Address"].string ?? address
        taggedAddresses = document["TaggedAddresses"].asMap.compact
        meta = document["Meta"].asMap.compact
    }

    /// A registration may be older than the machine's last move, so the address that its agent states comes first.
    mutating func prefer(agentsWord stated: CatalogNode) {
        guard address != stated.address else { return }
        address = stated.address
        taggedAddresses = stated.taggedAddresses
    }

    var checks: [CatalogCheck] {
        var serf = CatalogCheck(id: Array(CatalogCheck.serfID.utf8), title: "Serf Health Status", node: name, indexes)
        serf.output = isSilent ? "Agent not live or unreachable" : "Agent alive and reachable"
        if isSilent { serf.status = .unreachable }
        let draining = maintenance.map { CatalogCheck(maintenanceOf: nil, reason: $0, node: name, indexes) }
        return [draining, hasAgent ? serf : nil].compactMap { $0 }
    }

    func json(metaName: String = "Meta") -> GoJSON {
        [
            "ID": GoJSON(id), "Node": GoJSON(name), "Address": GoJSON(address), "Datacenter": GoJSON(datacenter),
            "TaggedAddresses": taggedAddresses, metaName: meta,
        ]
    }

    var json: GoJSON { json().adding(indexes.json) }
}

struct CatalogService: Sendable {
    let node: CatalogNode
    let id: [UInt8]
    let name: [UInt8]
    /// Empty stands for the node's.
    private(set) var address: [UInt8] = []
    let port: UInt16
    private var tagList = GoJSON.array([])
    private(set) var weights: (passing: UInt32, warning: UInt32) = (1, 1)
    /// In the order of their ids.
    private(set) var checks: [CatalogCheck] = []
    /// Whether the instance is to be used although it is unreachable, because the members doubt their own view.
    private(set) var isInPanic = false
    private var meta = GoJSON.null
    private var taggedAddresses = GoJSON.null
    private var overridesTags = GoJSON.bool(false)
    private var indexes = Indexes()

    init(named name: [UInt8], port: UInt16, on node: CatalogNode) {
        self.node = node
        id = name
        self.name = name
        self.port = port
    }

    /// A native instance has the id `NAME:ID`.
    init(
        _ registered: RegisteredInstance, _ document: GoJSON, _ health: InstanceHealth?, created: Revision,
        on node: CatalogNode, _ budget: inout StepBudget
    ) throws {
        try budget.spend(ConsulCallLimits.stepsPerRecord * (1 + (health?.checks.count ?? 0)))
        let (view, own) = (registered.instance, health?.origin == nil ? .null : document["consul"])
        self.node = node
        id = health?.origin?.serviceID ?? registered.service + ":".utf8 + view.id
        name = own["Service"].string ?? registered.service
        address = own["Address"].string ?? document["address"].string ?? node.address
        port = document["port"].integer() ?? 0
        tagList = GoJSON(strings: document["tags"].elements.compactMap(\.string)).compact
        weights = (document["weight"].integer() ?? 1, own["Warning"].integer() ?? 1)
        meta = (own["HasMeta"].isNull ? document["metadata"].asMap : .map(document["metadata"].members)).compact
        taggedAddresses = own["TaggedAddresses"].asMap.compact
        if !own.isNull { overridesTags = own["EnableTagOverride"] }
        indexes = Indexes(created: created, modified: view.revision)
        isInPanic = view.isInPanic

        let prefix = Array("service:".utf8) + id
        var found = try (health?.checks ?? []).map {
            try CatalogCheck($0, prefix: prefix, node: node.name, indexes, &budget)
        }
        // Fabio skips a service without a check.
        if found.isEmpty, own.isNull {
            found = [CatalogCheck(id: prefix, title: "Registered", node: node.name, indexes)]
        }
        if view.isDraining, health?.origin?.maintenance != nil || node.maintenance == nil {
            found.append(
                CatalogCheck(maintenanceOf: id, reason: health?.origin?.maintenance ?? [], node: node.name, indexes))
        }
        if health?.silentSince != nil, !node.isSilent {
            var awaited = CatalogCheck(id: "_unchecked:".utf8 + id, title: "Not Checked Yet", node: node.name, indexes)
            awaited.status = .unreachable
            found.append(awaited)
        }
        for position in found.indices { found[position].service = (id, name, tagList) }
        checks = try found.sortedByNode(\.node, \.id, &budget)
    }

    /// The worst status of its own checks and its node's.
    var status: CheckStatus { (node.checks + checks).reduce(.passing) { max($0, $1.status) } }

    func tags(_ budget: inout StepBudget) throws -> [[UInt8]] {
        let tags = try tagList.unpacked(&budget).elements.compactMap(\.string)
        // The callers hash them.
        for tag in tags { try budget.spend(scanning: 16 + tag.count) }
        return tags
    }

    /// - Parameter wanted: in lower case.
    func has(tags wanted: Set<[UInt8]>, _ budget: inout StepBudget) throws -> Bool {
        guard !wanted.isEmpty else { return true }
        return try Set(tags(&budget).map(\.folded).filter(wanted.contains)).count == wanted.count
    }

    private var metaMap: GoJSON { meta.isNull ? .map([]) : meta }

    private var weightsJSON: GoJSON { ["Passing": GoJSON(weights.passing), "Warning": GoJSON(weights.warning)] }

    private static let noProxy: GoJSON = ["MeshGateway": [:], "Expose": [:]]

    /// The service as `/v1/agent/services` has it.
    var agentJSON: GoJSON { common(meta: metaMap) }

    /// The service as `/v1/catalog/node` has it.
    var json: GoJSON {
        common(meta: meta).adding(["Proxy": CatalogService.noProxy, "Connect": [:]]).adding(indexes.json)
    }

    private func common(meta: GoJSON) -> GoJSON {
        let all: GoJSON = [
            "ID": GoJSON(id), "Service": GoJSON(name), "Tags": tagList, "Address": GoJSON(address),
            "TaggedAddresses": taggedAddresses, "Meta": meta, "Port": GoJSON(port), "Weights": weightsJSON,
            "EnableTagOverride": overridesTags,
        ]
        return all.omittingNull("TaggedAddresses")
    }

    var healthJSON: GoJSON {
        ["Node": node.json, "Service": json, "Checks": .array((node.checks + checks).map(\.json))]
    }

    /// The service with its node, as `/v1/catalog/service` has it.
    var flatJSON: GoJSON {
        let own: GoJSON = [
            "ServiceKind": "", "ServiceID": GoJSON(id), "ServiceName": GoJSON(name), "ServiceTags": tagList,
            "ServiceAddress": GoJSON(address), "ServiceTaggedAddresses": taggedAddresses,
            "ServiceWeights": weightsJSON,
            "ServiceMeta": metaMap, "ServicePort": GoJSON(port),
            "ServiceEnableTagOverride": overridesTags,
            "ServiceProxy": CatalogService.noProxy, "ServiceConnect": [:],
        ]
        return node.json(metaName: "NodeMeta").adding(own.omittingNull("ServiceTaggedAddresses")).adding(indexes.json)
    }

    /// Has an entry in every list and map, so that it shows what a filter may select.
    static let example = {
        var service = CatalogService(named: [], port: 0, on: CatalogNode(agentAt: [], datacenter: ""))
        service.tagList = .array([""])
        service.meta = CatalogNode.agentMeta
        service.taggedAddresses = .map([("lan", ["Address": "", "Port": 0])])
        service.checks = service.node.checks
        service.checks[0].service.tags = service.tagList
        return service
    }()
}

struct CatalogCheck: Sendable {
    static let serfID = "serfHealth"

    let id: [UInt8]
    fileprivate(set) var status = CheckStatus.passing
    fileprivate var service: (id: [UInt8], name: [UInt8], tags: GoJSON) = ([], [], .array([]))
    fileprivate var output: GoJSON = ""
    private let title: GoJSON
    let node: [UInt8]
    private let indexes: Indexes
    private var notes: GoJSON = ""
    private var type: GoJSON = ""

    fileprivate init(id: [UInt8], title: GoJSON, node: [UInt8], _ indexes: Indexes) {
        self.id = id
        self.title = title
        self.node = node
        self.indexes = indexes
    }

    /// - Parameter prefix: the start of a native check's id.
    fileprivate init(
        _ check: HealthCheck, prefix: [UInt8], node: [UInt8], _ indexes: Indexes, _ budget: inout StepBudget
    ) throws {
        let definition = check.definition
        let label = try GoJSON(stored: definition.label, &budget)
        self.init(
            id: label["ID"].string ?? prefix + ":".utf8 + definition.name.utf8,
            title: label.isNull ? GoJSON(definition.name) : label["Name"], node: node, indexes)
        status = check.status
        notes = GoJSON(label["Notes"].string ?? [])
        output = check.hasResult ? GoJSON(check.reason) : GoJSON(label["Output"].string ?? [])
        type = label.isNull ? GoJSON(definition.probe?.kindName ?? "ttl") : label["Type"]
    }

    /// - Parameter serviceID: `nil` for the node.
    fileprivate init(maintenanceOf serviceID: [UInt8]?, reason: [UInt8], node: [UInt8], _ indexes: Indexes) {
        self.init(
            id: serviceID.map { "_service_maintenance:".utf8 + $0 } ?? Array("_node_maintenance".utf8),
            title: serviceID == nil ? "Node Maintenance Mode" : "Service Maintenance Mode", node: node, indexes)
        let subject = serviceID == nil ? "node" : "service"
        let standard =
            "Maintenance mode is enabled for this \(subject), but no reason was provided. This is a default message."
        status = .failing
        notes = reason.isEmpty ? GoJSON(standard) : GoJSON(reason)
        type = "maintenance"
    }

    var json: GoJSON {
        let own: GoJSON = [
            "Node": GoJSON(node), "CheckID": GoJSON(id), "Name": title, "Status": GoJSON(status.consulName),
            "Notes": notes,
            "Output": output, "ServiceID": GoJSON(service.id), "ServiceName": GoJSON(service.name),
            "ServiceTags": service.tags, "Type": type, "Definition": [:],
        ]
        return own.adding(indexes.json)
    }
}

private struct Indexes {
    var created = Revision.zero
    var modified = Revision.zero

    var json: GoJSON { ["CreateIndex": GoJSON(created.consulIndex), "ModifyIndex": GoJSON(modified.consulIndex)] }
}

extension GoJSON {
    /// Go writes an empty map as `null`.
    fileprivate var asMap: GoJSON { members.isEmpty ? .null : .map(members) }
}
