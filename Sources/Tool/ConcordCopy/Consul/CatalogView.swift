internal import ConcordAPI
internal import ConcordConsul
internal import ConcordModel

/// One side's catalog. The names of nodes are in lower case.
struct CatalogView {
    struct Node {
        enum Kind {
            case agent(isAlive: Bool)
            case external
            /// The bridge has registered it: as a copy of an external node, or in place of a machine of the other side.
            case copy, standIn
        }

        let json: GoJSON
        var kind: Kind
        var isServer = false
        /// Its own checks.
        var checks: [GoJSON] = []
        /// The latest change of the node, or of anything on it.
        var index: UInt64

        var name: String { json["Node"].asText }
        var maintenance: String? { checks.maintenance(id: "_node_maintenance") }
        /// Whether `consul-esm` runs its checks.
        var isMonitored: Bool { json["Meta"]["external-node"].asText == "true" }
        var isExternal: Bool { if case .external = kind { true } else { false } }
        var isCopy: Bool { if case .copy = kind { true } else { false } }
        var isStandIn: Bool { if case .standIn = kind { true } else { false } }
        var hasAgent: Bool { if case .agent = kind { true } else { false } }
    }

    struct InstanceID: Hashable, Comparable {
        let node: String
        let id: String

        static func < (left: InstanceID, right: InstanceID) -> Bool { (left.node, left.id) < (right.node, right.id) }
    }

    struct Instance {
        let node: GoJSON
        let service: GoJSON
        /// Its own and its node's.
        let checks: [GoJSON]

        var status: String {
            let all = checks.map { $0["Status"].asText }
            return all.allSatisfy { $0 == "passing" }
                ? "passing" : all.allSatisfy(["passing", "warning"].contains) ? "warning" : "critical"
        }

        var isListed: Bool { status != "critical" }
        var maintenance: String? { checks.maintenance(id: "_service_maintenance:" + service["ID"].asText) }
        var isInMaintenance: Bool { maintenance != nil || checks.maintenance(id: "_node_maintenance") != nil }

        /// What a registration takes of it.
        var definition: GoJSON {
            let fields = service.selecting(
                "ID", "Service", "Tags", "Address", "TaggedAddresses", "Meta", "Port", "EnableTagOverride")
            return service["Weights"]["Passing"].asIndex > 0 ? fields.adding(service.selecting("Weights")) : fields
        }
    }

    /// The metadata of a node that the bridge has registered.
    static let markName = "concord_bridge"
    /// Begins the service id of an instance in Consul that stands for one of Concord's.
    static let mirrorPrefixInConsul = "via-concord:"

    var nodes: [String: Node] = [:]
    var instances: [InstanceID: Instance] = [:]
    /// The instances that stand for those of the other side.
    var mirrors: [InstanceID: Instance] = [:]
    /// The services of the mesh, which cannot come along.
    var proxies: Set<String> = []
    /// The agents that Consul's gossip remembers as left or failed.
    var formerAgents: [String] = []

    func isAlive(_ node: String) -> Bool { if case .agent(true) = nodes[node]?.kind { true } else { false } }
}

extension [GoJSON] {
    fileprivate func maintenance(id: String) -> String? { first { $0["CheckID"].asText == id }?["Notes"].asText }
}

/// Reads a catalog again whenever one of its indexes has moved.
final class CatalogReader {
    private let remote: any RemoteConsul
    private var last: (indexes: [UInt64], view: CatalogView)?

    init(_ remote: any RemoteConsul) { self.remote = remote }

    /// Consul's leader can miss an agent's arrival, and then gives its node no `serfHealth` for up to a minute.
    func read() throws(CopyFailure) -> CatalogView {
        var view = try readCatalog()
        guard !remote.isConcord else { return view }
        for member in try remote.json(for: .get("agent/members")).elements {
            let name = member["Name"].asText
            // These are Serf's numbers.
            switch member["Status"].asIndex {
            case 1 where view.nodes[name.lowercased()]?.hasAgent == false:
                view.nodes[name.lowercased()]?.kind = .agent(isAlive: true)
            case 3, 4: view.formerAgents.append(name)
            default: break
            }
        }
        return view
    }

    private func readCatalog() throws(CopyFailure) -> CatalogView {
        let heads = try remote.send(
            ["catalog/services", "health/state/warning", "catalog/nodes"].map(RemoteRequest.get))
        let names = try remote.json(in: heads[0]).members.map(\.name)
        if let last, last.indexes == heads.map(\.index) { return last.view }
        let entries = try remote.jsons(for: names.map { .get("health/service/\($0.inURL)") }).flatMap(\.elements)
        // The nodes come last, so that an instance which has gone with its node is never taken for one that was removed.
        let lists = try remote.jsons(for: [.get("health/state/any"), .get("catalog/nodes")])
        var view = CatalogView()
        for json in lists[1].elements {
            let mark = json["Meta"][CatalogView.markName].asText
            view.nodes[json["Node"].asText.lowercased()] = CatalogView.Node(
                json: json, kind: mark.isEmpty ? .external : mark == "copy" ? .copy : .standIn,
                index: json["ModifyIndex"].asIndex)
        }
        for check in lists[0].elements {
            let name = check["Node"].asText.lowercased()
            guard var node = view.nodes[name] else { continue }
            if check["CheckID"].asText == "serfHealth" {
                node.kind = .agent(isAlive: check["Status"].asText == "passing")
            }
            if check["ServiceID"].asText.isEmpty { node.checks.append(check) }
            node.index = max(node.index, check["ModifyIndex"].asIndex)
            view.nodes[name] = node
        }
        for entry in entries { add(entry, to: &view) }
        last = (heads.map(\.index), view)
        return view
    }

    private func add(_ entry: GoJSON, to view: inout CatalogView) {
        let instance = CatalogView.Instance(
            node: entry["Node"], service: entry["Service"], checks: entry["Checks"].elements)
        let id = CatalogView.InstanceID(
            node: instance.node["Node"].asText.lowercased(), id: instance.service["ID"].asText)
        guard let node = view.nodes[id.node] else { return }
        view.nodes[id.node]?.index = max(node.index, instance.service["ModifyIndex"].asIndex)
        if instance.service["Service"].asText == "consul" {
            view.nodes[id.node]?.isServer = true
        } else if !instance.service["Kind"].asText.isEmpty {
            view.proxies.insert(instance.service["Service"].asText)
        } else if id.id.hasPrefix(remote.isConcord ? BridgeNames.mirrorPrefix : CatalogView.mirrorPrefixInConsul) {
            view.mirrors[id] = instance
        } else {
            view.instances[id] = instance
        }
    }
}
