import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordState
import ConcordText

/// The reads under /v1/catalog and /v1/health.
enum CatalogList: Sendable {
    case health, service, checksOfService
    case services, nodes, node, servicesOfNode, checksOfNode, checksInState

    fileprivate var isOfOneService: Bool { [.health, .service, .checksOfService].contains(self) }

    fileprivate var isOfOneNode: Bool { [.node, .servicesOfNode, .checksOfNode].contains(self) }

    fileprivate var example: GoJSON {
        switch self {
        case .health: CatalogService.examples.health
        case .service, .services: CatalogService.examples.flat
        case .node, .servicesOfNode: CatalogService.examples.plain
        case .nodes: CatalogService.examples.node
        case .checksOfService, .checksOfNode, .checksInState: CatalogCheck.example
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
    private let nodeMeta: [(name: [UInt8], value: [UInt8])]
    private let isPassingOnly: Bool
    private let filter: Filter
    /// The caller's own node, if the path names it. It exists even if nothing is registered on it.
    private let ownNode: [UInt8]?

    init(_ list: CatalogList, name: [UInt8], _ target: ConsulTarget, caller: String, datacenter: String)
        throws(ConsulReply)
    {
        ownNode = list.isOfOneNode && name.folded == Array(caller.utf8).folded ? Array(caller.utf8) : nil
        self.list = list
        self.name = name
        self.datacenter = datacenter
        tags = Set(target.all("tag").map(\.folded))
        nodeMeta = (list.isOfOneNode ? [] : target.all("node-meta")).map { pair in
            let name = pair.prefix { $0 != UInt8(ascii: ":") }
            return (Array(name), Array(pair.dropFirst(name.count + 1)))
        }
        filter = try Filter(target["filter"], example: list.example)
        let passing = list == .health ? target["passing"] : nil
        guard let flag = passing.map({ $0.isEmpty ? true : ConsulTarget.flag($0) }) ?? false else {
            throw ConsulReply(400, "Invalid value for ?passing")
        }
        isPassingOnly = flag
    }

    var read: IndexedRead {
        let service = name.escaping("/")
        let subject: ConsulSubject =
            list.isOfOneService
            ? .service(service) : list.isOfOneNode ? .node(name) : list == .nodes ? .nodes : .catalog
        return IndexedRead(
            subject: subject, right: list.isOfOneService ? Right(toRead: service) : Right(.services, .read),
            scope: ownNode == nil ? [] : [1], render: render)
    }

    private func render(_ state: StateMachine, _ budget: inout StepBudget) throws -> ConsulReply {
        var catalog = Catalog(state, datacenter: datacenter)
        do {
            let services = try selection.map { try selected(catalog.services($0, &budget), by: \.node, &budget) }
            return try reply(from: services ?? [], of: catalog, &budget)
        } catch let refusal as ConsulReply {
            return refusal
        }
    }

    /// Whether a list of the checks in a state shows those that pass.
    private var showsPassing: Bool { ["any", CheckStatus.passing.consulName].contains(name.text) }

    /// The instances that the reply is made from.
    private var selection: ConsulSelection? {
        switch list {
        case .health, .service, .checksOfService: .service(name.escaping("/"))
        case .node, .servicesOfNode, .checksOfNode: .node(name)
        case .services: filter.isEmpty && nodeMeta.isEmpty ? .distinctTags : .all
        case .checksInState: showsPassing ? .all : .troubled
        case .nodes: nil
        }
    }

    private func reply(from services: [CatalogService], of catalog: Catalog, _ budget: inout StepBudget) throws
        -> ConsulReply
    {
        let bytesMax = catalog.bytesLeft
        var checks: [CatalogCheck]
        switch list {
        case .health:
            let tagged = try services.filter { try $0.has(tags: tags, &budget) }
            let listed = tagged.filter { !isPassingOnly || $0.status == .passing || $0.isInPanic }
            return try filter.reply(listed, bytesMax: bytesMax, &budget) { $0.writeHealth(into: &$1) }
        case .service:
            let tagged = try services.filter { try $0.has(tags: tags, &budget) }
            return try filter.reply(tagged, bytesMax: bytesMax, &budget) { $0.writeFlat(into: &$1) }
        case .nodes:
            let nodes = try selected(catalog.nodes(&budget), by: \.self, &budget)
            return try filter.reply(nodes, bytesMax: bytesMax, &budget) { $0.write(into: &$1) }
        case .node, .servicesOfNode:
            return try reply(about: node(in: catalog, &budget), services, bytesMax: bytesMax, &budget)
        case .services: return try reply(namesOf: services, bytesMax: bytesMax, &budget)
        case .checksOfService: checks = services.flatMap(\.checks)
        case .checksOfNode: checks = try (node(in: catalog, &budget)?.checks ?? []) + services.flatMap(\.checks)
        case .checksInState:
            let nodes = try showsPassing ? catalog.nodes(&budget) : catalog.troubledNodes(&budget)
            checks = try selected(nodes, by: \.self, &budget).flatMap(\.checks) + services.flatMap(\.checks)
            if case let state = name.text, state != "any" { checks.removeAll { $0.status.consulName != state } }
        }
        checks = try checks.sortedByNode(\.node, \.id, &budget)
        return try filter.reply(checks, bytesMax: bytesMax, &budget) { $0.write(into: &$1) }
    }

    private func node(in catalog: Catalog, _ budget: inout StepBudget) throws -> CatalogNode? {
        try catalog.listedNode(name, &budget) ?? ownNode.map { try catalog.node($0, &budget) }
    }

    /// Keeps the elements whose node has the metadata that the query asks for.
    private func selected<Element>(_ elements: [Element], by node: (Element) -> CatalogNode, _ budget: inout StepBudget)
        throws -> [Element]
    {
        guard !nodeMeta.isEmpty else { return elements }
        return try elements.filter { element in
            let meta = node(element).meta
            return try nodeMeta.allSatisfy { name, value in
                try budget.spend(scanning: meta.range.count)
                return meta[name].string == value
            }
        }
    }

    private func reply(
        about node: CatalogNode?, _ services: [CatalogService], bytesMax: Int, _ budget: inout StepBudget
    ) throws -> ConsulReply {
        guard let node else { return ConsulReply(list == .node ? .null : ["Node": .null, "Services": .null]) }
        var writer = ByteWriter()
        writer.writeRaw(#"{"Node":"#)
        node.write(into: &writer)
        writer.writeRaw(#","Services":"#)
        try filter.write(services, named: list == .node ? { $0.id } : nil, bytesMax: bytesMax, into: &writer, &budget) {
            $0.write(into: &$1)
        }
        writer.writeRaw("}")
        return ConsulReply(list: writer)
    }

    /// Lists each name with the tags of all its instances.
    private func reply(namesOf services: [CatalogService], bytesMax: Int, _ budget: inout StepBudget) throws
        -> ConsulReply
    {
        var groups: [[CatalogService]] = []
        let chosen = try services.filter { try filter.selects($0.writeFlat, &budget) }
        for service in try budget.sorted(chosen, by: \.name) {
            if groups.last?.first?.name != service.name { groups.append([]) }
            groups[groups.count - 1].append(service)
        }
        let members = try groups.map { instances in
            var (tags, seen) = ([[UInt8]](), Set<[UInt8]>())
            for instance in instances { tags += try instance.tags(&budget).filter { seen.insert($0).inserted } }
            return (name: instances[0].name, tags: GoJSON(strings: try budget.sorted(tags, by: \.self)).encoded)
        }
        return try Filter.none.reply(members, named: { $0.name }, bytesMax: bytesMax, &budget) { $1.writeRaw($0.tags) }
    }
}
