import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordState
import ConcordText

/// An instance as Consul's catalog shows it. Its tags and metadata stay encoded, and are copied to a reply as they are.
final class CatalogService {
    let node: CatalogNode
    let id: [UInt8]
    private(set) var name: [UInt8]
    /// Empty stands for the node's.
    private(set) var address: [UInt8] = []
    let port: UInt16
    private(set) var weights: (passing: UInt32, warning: UInt32) = (1, 1)
    /// In the order of their ids.
    private(set) var checks: [CatalogCheck] = []
    /// Whether the instance is to be used although it is unreachable, because the members doubt their own view.
    private(set) var isInPanic = false
    private var tagList = TrustedJSON()
    private var meta = TrustedJSON()
    /// Whether the registration had metadata, if only an empty map.
    private var hasMeta = false
    private var taggedAddresses = TrustedJSON()
    private var overridesTags = TrustedJSON()
    private var indexes = CatalogIndexes()

    init(named name: [UInt8], port: UInt16, on node: CatalogNode) {
        self.node = node
        id = name
        self.name = name
        self.port = port
    }

    /// A native instance has the id `NAME:ID`.
    init(
        _ registered: RegisteredInstance, _ fields: InstanceFields, _ health: InstanceHealth?, created: Revision,
        on node: CatalogNode, _ budget: inout StepBudget
    ) throws {
        try budget.spend(ConsulCallLimits.stepsPerRecord * (1 + (health?.checks.count ?? 0)))
        let (view, own) = (registered.instance, health?.origin == nil ? TrustedJSON() : fields.consul)
        self.node = node
        id = health?.origin?.serviceID ?? registered.service + ":".utf8 + view.id
        name = registered.service
        port = fields.port.integer() ?? 0
        tagList = fields.tags
        meta = fields.metadata
        weights.passing = fields.weight.integer() ?? 1
        indexes = CatalogIndexes(created: created, modified: view.revision)
        isInPanic = view.isInPanic
        var ownAddress: [UInt8]?
        own.forEachMember { member, value in
            switch member {
            case _ where own.bytes.matches("Service", in: member): name = value.string ?? name
            case _ where own.bytes.matches("Address", in: member): ownAddress = value.string
            case _ where own.bytes.matches("TaggedAddresses", in: member): taggedAddresses = value
            case _ where own.bytes.matches("Warning", in: member): weights.warning = value.integer() ?? 1
            case _ where own.bytes.matches("EnableTagOverride", in: member): overridesTags = value
            case _ where own.bytes.matches("HasMeta", in: member): hasMeta = !value.isNull
            default: break
            }
        }
        address = ownAddress ?? fields.address.string ?? node.address
        checks = try makeChecks(view, health, isNative: own.isNull).sortedByNode(\.node, \.id, &budget)
    }

    private func makeChecks(_ view: ServiceInstanceView, _ health: InstanceHealth?, isNative: Bool) -> [CatalogCheck] {
        var found = (health?.checks ?? []).map { CatalogCheck($0, of: id, node: node.name, indexes) }
        // Fabio skips a service without a check.
        if found.isEmpty, isNative {
            found = [CatalogCheck(id: "service:".utf8 + id, title: "Registered", node: node.name, indexes)]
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
        return found
    }

    /// The worst status of its own checks and its node's.
    var status: CheckStatus { checks.reduce(node.status) { max($0, $1.status) } }

    func tags(_ budget: inout StepBudget) throws -> [[UInt8]] {
        // The callers also hash them.
        try budget.spend(parsing: 2 * tagList.range.count)
        return tagList.elements.compactMap(\.string)
    }

    /// - Parameter wanted: in lower case.
    func has(tags wanted: Set<[UInt8]>, _ budget: inout StepBudget) throws -> Bool {
        guard let first = wanted.first else { return true }
        let own = try tags(&budget).map(\.folded)
        return wanted.count == 1 ? own.contains(first) : wanted.isSubset(of: own)
    }

    // MARK: Documents

    /// Writes the service as `/v1/agent/services` has it.
    func writeForAgent(into writer: inout ByteWriter) {
        writeCommon(hasMeta: true, into: &writer)
        writer.writeRaw("}")
    }

    /// Writes the service as `/v1/catalog/node` has it.
    func write(into writer: inout ByteWriter) {
        writeCommon(hasMeta: hasMeta, into: &writer)
        writer.writeRaw(#","Proxy":{"MeshGateway":{},"Expose":{}},"Connect":{}"#)
        indexes.writeEnd(into: &writer)
    }

    private func writeCommon(hasMeta: Bool, into writer: inout ByteWriter) {
        writer.write(#"{"ID":"#, string: id)
        writer.write(#","Service":"#, string: name)
        writer.writeRaw(#","Tags":"#)
        writer.write(tagList, or: "[]")
        writer.write(#","Address":"#, string: address)
        if !taggedAddresses.isEmpty {
            writer.writeRaw(#","TaggedAddresses":"#)
            writer.write(taggedAddresses)
        }
        writer.writeRaw(#","Meta":"#)
        if hasMeta { writer.write(meta, or: "{}") } else { writer.write(map: meta) }
        writer.writeRaw(#","Port":"#)
        writer.writeDecimal(UInt64(port))
        writeWeights(as: #","Weights":{"Passing":"#, into: &writer)
        writer.writeRaw(#","EnableTagOverride":"#)
        writer.write(overridesTags, or: "false")
    }

    private func writeWeights(as start: StaticString, into writer: inout ByteWriter) {
        writer.writeRaw(start)
        writer.writeDecimal(UInt64(weights.passing))
        writer.writeRaw(#","Warning":"#)
        writer.writeDecimal(UInt64(weights.warning))
        writer.writeRaw("}")
    }

    /// Writes the service with its node and their checks, as `/v1/health/service` has it.
    func writeHealth(into writer: inout ByteWriter) {
        writer.writeRaw(#"{"Node":"#)
        node.write(into: &writer)
        writer.writeRaw(#","Service":"#)
        write(into: &writer)
        writer.writeRaw(#","Checks":"#)
        writer.writeList(node.checks + checks) { $1.write(into: &$0) }
        writer.writeRaw("}")
    }

    /// Writes the service with its node, as `/v1/catalog/service` has it.
    func writeFlat(into writer: inout ByteWriter) {
        node.writeIdentity(into: &writer)
        writer.writeRaw(#","NodeMeta":"#)
        writer.write(map: node.meta)
        writer.write(#","ServiceKind":"","ServiceID":"#, string: id)
        writer.write(#","ServiceName":"#, string: name)
        writer.writeRaw(#","ServiceTags":"#)
        writer.write(tagList, or: "[]")
        writer.write(#","ServiceAddress":"#, string: address)
        if !taggedAddresses.isEmpty {
            writer.writeRaw(#","ServiceTaggedAddresses":"#)
            writer.write(taggedAddresses)
        }
        writeWeights(as: #","ServiceWeights":{"Passing":"#, into: &writer)
        writer.writeRaw(#","ServiceMeta":"#)
        writer.write(meta, or: "{}")
        writer.writeRaw(#","ServicePort":"#)
        writer.writeDecimal(UInt64(port))
        writer.writeRaw(#","ServiceEnableTagOverride":"#)
        writer.write(overridesTags, or: "false")
        writer.writeRaw(#","ServiceProxy":{"MeshGateway":{},"Expose":{}},"ServiceConnect":{}"#)
        indexes.writeEnd(into: &writer)
    }

    /// Has an entry in every list and map, so that it shows what a filter may select.
    static var example: CatalogService {
        let service = CatalogService(named: [], port: 0, on: CatalogNode(agentAt: [], datacenter: []))
        service.tagList = TrustedJSON(#"[""]"#)
        service.meta = CatalogNode.agentMeta
        service.taggedAddresses = TrustedJSON(#"{"lan":{"Address":"","Port":0}}"#)
        service.checks = service.node.checks
        service.checks[0].service.tags = service.tagList
        return service
    }

    /// Each document of the example.
    static let examples = (
        agent: GoJSON(example: example.writeForAgent), plain: GoJSON(example: example.write),
        health: GoJSON(example: example.writeHealth), flat: GoJSON(example: example.writeFlat),
        node: GoJSON(example: example.node.write)
    )
}
