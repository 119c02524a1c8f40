import ConcordBytes
import ConcordModel
import ConcordState

/// The reads under /v1/catalog and /v1/health.
enum CatalogList: Sendable {
    case health, service, checksOfService
    case services, nodes, node, servicesOfNode, checksOfNode, checksInState

    fileprivate var isOfOneService: Bool { [.health, .service, .checksOfService].contains(self) }

    fileprivate var isOfOneNode: Bool { [.node, .servicesOfNode, .checksOfNode].contains(self) }

    fileprivate var example: JSON {
        let service = CatalogService.example
        return switch self {
        case .health: service.healthJSON
        case .service, .services: service.flatJSON
        case .node, .servicesOfNode: service.json
        case .nodes: service.node.json
        case .checksOfService, .checksOfNode, .checksInState: service.checks[0].json
        }
    }
}

extension Right {
    init(toRead service: [UInt8]) { self.init(.services, .read, Key([Key.separator] + service)) }
}

struct CatalogQuery: Sendable {
    private let list: CatalogList
    /// The service, node or state in the path.
    private let name: [UInt8]
    private let datacenter: String
    private let tags: Set<[UInt8]>
    private let nodeMeta: [(name: String, value: [UInt8])]
    private let isPassingOnly: Bool
    private let filter: Filter
    /// The caller's own node, if the path names it. It exists even if nothing is registered on it.
    private let ownNode: [UInt8]?

    init(_ list: CatalogList, name: [UInt8], _ target: Target, caller: String, datacenter: String) throws(Reply) {
        ownNode = list.isOfOneNode && name.folded == Array(caller.utf8).folded ? Array(caller.utf8) : nil
        self.list = list
        self.name = name
        self.datacenter = datacenter
        tags = Set(target.all("tag").map(\.folded))
        nodeMeta = (list.isOfOneNode ? [] : target.all("node-meta")).map { pair in
            let name = pair.prefix { $0 != UInt8(ascii: ":") }
            return (name.text, Array(pair.dropFirst(name.count + 1)))
        }
        filter = try Filter(target["filter"], example: list.example)
        let passing = list == .health ? target["passing"] : nil
        guard let flag = passing.map({ $0.isEmpty ? true : Target.flag($0) }) ?? false else {
            throw Reply(400, "Invalid value for ?passing")
        }
        isPassingOnly = flag
    }

    var read: IndexedRead {
        let service = name.escaping("/")
        return IndexedRead(
            subject: list.isOfOneService ? .service(service) : .catalog,
            right: list.isOfOneService ? Right(toRead: service) : Right(.services, .read),
            isOfCaller: ownNode != nil, render: render)
    }

    private func render(_ state: StateMachine) -> Reply {
        var catalog = Catalog(state, datacenter: datacenter)
        let services = catalog.services(named: list.isOfOneService ? name : nil).filter { selects($0.node) }
        var tagged: [CatalogService] { services.filter { $0.has(tags: tags) } }
        var nodes: [CatalogNode] { catalog.nodes(of: services).filter(selects) }
        var named: CatalogNode? {
            nodes.first { $0.name.folded == name.folded } ?? ownNode.map { catalog.node($0) }
        }
        var onNode: [CatalogService] { services.filter { $0.node.name.folded == name.folded } }
        switch list {
        case .health:
            return reply(tagged.filter { !isPassingOnly || $0.status == .passing || $0.isInPanic }, \.healthJSON)
        case .service: return reply(tagged, \.flatJSON)
        case .checksOfService: return reply(checks: services.flatMap(\.checks))
        case .nodes: return reply(nodes, \.json)
        case .checksOfNode: return reply(checks: (named?.checks ?? []) + onNode.flatMap(\.checks))
        case .checksInState:
            let all = nodes.flatMap(\.checks) + services.flatMap(\.checks)
            let state = name.text
            return reply(checks: all.filter { state == "any" || state == $0.status.consulName })
        case .node:
            let listed = onNode.compactMap { service in
                filter.select(service.json).map { (name: service.id.text, value: $0) }
            }
            return Reply(named.map { ["Node": $0.json, "Services": .map(listed)] } ?? .null)
        case .servicesOfNode:
            let listed = onNode.compactMap { filter.select($0.json) }
            return Reply(["Node": named?.json ?? .null, "Services": named == nil ? .null : .array(listed)])
        case .services:
            let chosen = filter.isEmpty ? services : services.filter { filter.holds(for: $0.flatJSON) }
            let names = Dictionary(grouping: chosen, by: \.name).sorted { $0.key.lexicographicallyPrecedes($1.key) }
            let members = names.map { name, instances in
                let tags = instances.reduce(into: Set<[UInt8]>()) { $0.formUnion($1.tags) }
                return (name.text, JSON(strings: tags.sorted { $0.lexicographicallyPrecedes($1) }).compact)
            }
            return Reply(.map(members))
        }
    }

    private func selects(_ node: CatalogNode) -> Bool { nodeMeta.allSatisfy { node.meta[$0.name].string == $0.value } }

    private func reply(checks: [CatalogCheck]) -> Reply { reply(checks.sortedByNode(\.node, \.id), \.json) }

    private func reply<Element>(_ elements: [Element], _ json: @escaping (Element) -> JSON) -> Reply {
        var writer = ByteWriter()
        writer.writeList(elements.lazy.map(json).filter(filter.holds)) { writer, element in
            if writer.count <= CallLimits.replyBytesMax { element.write(into: &writer) }
        }
        return writer.count <= CallLimits.replyBytesMax ? Reply(json: writer.bytes) : .replyTooLarge
    }
}
