import ConcordModel
import ConcordScripted

// The model of the catalog, and the documents that show it.

extension ConsulScenario {
    struct Directory {
        var datacenter = ""
        var members: [String] = []
        /// The node of the one who reads, which exists before anything is registered on it.
        var caller = ""
        /// The ids that the member has given to addresses.
        var ids: [String: String] = [:]
        /// The nodes that were registered or are in maintenance, by their names in lower case.
        var nodes: [String: Machine] = [:]
        var services: [Service] = []
    }

    struct Machine: Equatable {
        var id = ""
        var name: String
        var address: String
        var tagged: [String: String] = [:]
        var meta: [String: String] = [:]
        var hasAgent = true
        var isRegistered = false
        var maintenance: String?
        var created: UInt64 = 1
        var modified: UInt64 = 1
    }

    struct Service: Equatable {
        enum Origin { case consul, native, member }

        var origin = Origin.consul
        /// In lower case.
        var node: String
        var id: String
        var name: String
        var address = ""
        /// The address that Concord's own API shows.
        var host = ""
        var port = 0
        var tags: [String] = []
        var meta: [String: String]?
        var tagged: [String: Document] = [:]
        var weights = [1, 1]
        var overridesTags = false
        /// In the order of their ids.
        var checks: [Check] = []
        var removeAfter: UInt64?
        var maintenance: String?
        var isDraining = false
        var created: UInt64 = 1
        var modified: UInt64 = 1

        var escapedName: String { name.replacing("/", with: "%2F") }
        var subject: String { "catalog " + name.lowercased() }
        var nodeSubject: String { "node " + node.lowercased() }
        var right: String { "services:write:/\(escapedName)/" }

        var key: ServiceInstanceKey {
            let escaped = id.replacing("%", with: "%25").replacing("/", with: "%2F") + "@" + node
            let own = origin == .native ? String(id.dropFirst(name.count + 1)) : escaped
            return ServiceInstanceKey(service: Array(escapedName.utf8), id: Array(own.utf8))
        }
    }

    struct Check: Equatable {
        var id: String
        var title: String
        var type = ""
        var status = "passing"
        var notes = ""
        /// What the registration has stated, and what the last change of status has brought.
        var output = ""
        var result: String?
        var source = CheckDefinition.Source.reported(ttlMilliseconds: nil)

        var isFallback: Bool { id.hasSuffix(":reachable") }
    }

    /// A service on its node.
    struct Listing {
        let machine: Machine
        let service: Service
    }

    /// A check of a node, or of a service on it.
    struct CheckListing {
        let machine: Machine
        let service: Service?
        let check: Check

        var order: String { (machine.name + " " + check.id).lowercased() }

        var document: Document {
            [
                "Node": machine.name, "CheckID": check.id, "Name": check.title, "Status": check.status,
                "Notes": check.notes, "Output": check.result ?? check.output, "ServiceID": service?.id ?? "",
                "ServiceName": service?.name ?? "", "ServiceTags": service?.tags ?? [], "Type": check.type,
                "Definition": Document([]), "CreateIndex": service?.created ?? machine.created,
                "ModifyIndex": service?.modified ?? machine.modified,
            ]
        }
    }
}

extension ConsulScenario.Directory {
    static let memberIDs = [
        "00000000-0000-0001-0000-000000000007", "00000000-0000-0002-8000-000000000000",
        "00000000-0000-0003-0000-000000000005",
    ]

    func has(_ node: String) -> Bool {
        let name = node.lowercased()
        return nodes[name] != nil || members.contains(name) || !services(on: name).isEmpty
    }

    func node(_ name: String) -> ConsulScenario.Machine { nodes[name.lowercased()] ?? bareNode(name.lowercased()) }

    /// - Parameter name: in lower case.
    func visibleNode(_ name: String) -> ConsulScenario.Machine? {
        machines.first { $0.name.lowercased() == name } ?? (name == caller ? node(name) : nil)
    }

    /// What is known without a registration. Members and addresses count as having an agent.
    func bareNode(_ name: String) -> ConsulScenario.Machine {
        let family = name.contains(":") ? "_ipv6" : "_ipv4"
        return ConsulScenario.Machine(
            id: members.firstIndex(of: name).map { Self.memberIDs[$0] } ?? ids[name] ?? "", name: name, address: name,
            tagged: ["lan": name, "lan" + family: name, "wan": name, "wan" + family: name],
            meta: ["consul-network-segment": ""], hasAgent: name != "ext")
    }

    /// Those that were registered through Consul's API.
    func services(on node: String) -> [ConsulScenario.Service] {
        services.filter { $0.origin == .consul && $0.node == node.lowercased() }.sorted { $0.id < $1.id }
    }

    /// All services, with the members, in the order of their nodes and ids.
    var listings: [ConsulScenario.Listing] {
        let own = members.map {
            ConsulScenario.Service(origin: .member, node: $0, id: "consul", name: "consul", port: 2)
        }
        return (own + services).map { (order: $0.node + " " + $0.id.lowercased(), service: $0) }
            .sorted { $0.order < $1.order }.map { _, service in
                .init(
                    machine: service.origin == .consul ? node(service.node) : bareNode(service.node), service: service)
            }
    }

    var machines: [ConsulScenario.Machine] { Set(nodes.keys + members + services.map(\.node)).sorted().map(node) }
}

extension ConsulScenario.Check {
    fileprivate init(maintenanceOf id: String?, reason: String) {
        let standard =
            "Maintenance mode is enabled for this \(id == nil ? "node" : "service"), but no reason was provided. "
            + "This is a default message."
        self.init(
            id: id.map { "_service_maintenance:" + $0 } ?? "_node_maintenance",
            title: (id == nil ? "Node" : "Service") + " Maintenance Mode", type: "maintenance", status: "critical",
            notes: reason.isEmpty ? standard : reason)
    }
}

extension ConsulScenario.Machine {
    typealias Document = ConsulScenario.Document

    var checks: [ConsulScenario.CheckListing] {
        let serf = ConsulScenario.Check(
            id: "serfHealth", title: "Serf Health Status", output: "Agent alive and reachable")
        return [maintenance.map { .init(maintenanceOf: nil, reason: $0) }, hasAgent ? serf : nil].compactMap { check in
            check.map { .init(machine: self, service: nil, check: $0) }
        }
    }

    func fields(in datacenter: String, metaName: String) -> Document {
        [
            "ID": id, "Node": name, "Address": address, "Datacenter": datacenter,
            "TaggedAddresses": Document(sorting: tagged).nullIfEmpty, metaName: Document(sorting: meta).nullIfEmpty,
        ]
    }

    func document(in datacenter: String) -> Document {
        fields(in: datacenter, metaName: "Meta") + ["CreateIndex": created, "ModifyIndex": modified]
    }
}

extension ConsulScenario.Listing {
    typealias Document = ConsulScenario.Document

    /// A native instance without checks shows one that passes, and the node's maintenance stands for its services'.
    var checks: [ConsulScenario.CheckListing] {
        var all = service.checks
        if all.isEmpty, service.origin == .native { all = [.init(id: "service:" + service.id, title: "Registered")] }
        if service.isDraining, service.maintenance != nil || machine.maintenance == nil {
            all.append(.init(maintenanceOf: service.id, reason: service.maintenance ?? ""))
        }
        return all.map { .init(machine: machine, service: service, check: $0) }.sorted { $0.order < $1.order }
    }

    var statuses: [String] { (machine.checks + checks).map(\.check.status) }

    private var weights: Document { ["Passing": service.weights[0], "Warning": service.weights[1]] }
    private var proxy: Document { ["MeshGateway": Document([]), "Expose": Document([])] }
    private var indexes: Document { ["CreateIndex": service.created, "ModifyIndex": service.modified] }
    private var tagged: Document? { service.tagged.isEmpty ? nil : Document(sorting: service.tagged) }

    private func fields(meta: Document) -> Document {
        [
            "ID": service.id, "Service": service.name, "Tags": service.tags, "Address": service.address,
            "TaggedAddresses": tagged, "Meta": meta, "Port": service.port, "Weights": weights,
            "EnableTagOverride": service.overridesTags,
        ]
    }

    var agentDocument: Document { fields(meta: Document(sorting: service.meta ?? [:])) }

    var document: Document {
        let mesh: Document = ["Proxy": proxy, "Connect": Document([])]
        return fields(meta: service.meta.map { Document(sorting: $0) } ?? .null) + mesh + indexes
    }

    func healthDocument(in datacenter: String) -> Document {
        [
            "Node": machine.document(in: datacenter), "Service": document,
            "Checks": (machine.checks + checks).map(\.document),
        ]
    }

    func flatDocument(in datacenter: String) -> Document {
        let own: Document = [
            "ServiceKind": "", "ServiceID": service.id, "ServiceName": service.name, "ServiceTags": service.tags,
            "ServiceAddress": service.address, "ServiceTaggedAddresses": tagged, "ServiceWeights": weights,
            "ServiceMeta": Document(sorting: service.meta ?? [:]), "ServicePort": service.port,
            "ServiceEnableTagOverride": service.overridesTags, "ServiceProxy": proxy, "ServiceConnect": Document([]),
        ]
        return machine.fields(in: datacenter, metaName: "NodeMeta") + own + indexes
    }
}
