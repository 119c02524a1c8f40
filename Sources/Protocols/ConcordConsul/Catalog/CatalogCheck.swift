import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordState
import ConcordText

/// A check of a node or a service, as Consul's catalog shows it.
struct CatalogCheck {
    static let serfID = "serfHealth"

    let id: [UInt8]
    let node: [UInt8]
    var status = CheckStatus.passing
    var service: (id: [UInt8], name: [UInt8], tags: TrustedJSON) = ([], [], TrustedJSON())
    private var title: TrustedJSON
    private var notes = TrustedJSON()
    private var output = TrustedJSON()
    private var type = TrustedJSON.emptyString
    private let indexes: CatalogIndexes

    private static let serf = (
        id: Array(serfID.utf8), title: TrustedJSON(#""Serf Health Status""#),
        alive: TrustedJSON(#""Agent alive and reachable""#), silent: TrustedJSON(#""Agent not live or unreachable""#)
    )

    init(id: [UInt8], title: String, node: [UInt8], _ indexes: CatalogIndexes) {
        self.init(id: id, title: TrustedJSON(quoting: Array(title.utf8)), node: node, indexes)
    }

    private init(id: [UInt8], title: TrustedJSON, node: [UInt8], _ indexes: CatalogIndexes) {
        self.id = id
        self.title = title
        self.node = node
        self.indexes = indexes
    }

    init(serfOf node: [UInt8], isSilent: Bool, _ indexes: CatalogIndexes) {
        self.init(id: Self.serf.id, title: Self.serf.title, node: node, indexes)
        output = isSilent ? Self.serf.silent : Self.serf.alive
        if isSilent { status = .unreachable }
    }

    init(_ check: HealthCheck, of serviceID: [UInt8], node: [UInt8], _ indexes: CatalogIndexes) {
        let (definition, label) = (check.definition, check.definition.label)
        var (id, title, type, notes, output) = (
            [UInt8]?.none, TrustedJSON(), TrustedJSON(), TrustedJSON(), TrustedJSON()
        )
        TrustedJSON(label).forEachMember { member, value in
            switch member {
            case _ where label.matches("ID", in: member): id = value.string
            case _ where label.matches("Name", in: member): title = value
            case _ where label.matches("Type", in: member): type = value
            case _ where label.matches("Notes", in: member): notes = value
            case _ where label.matches("Output", in: member): output = value
            default: break
            }
        }
        if label.isEmpty {
            title = TrustedJSON(quoting: Array(definition.name.utf8))
            type = TrustedJSON(quoting: Array((definition.probe?.kindName ?? "ttl").utf8))
        }
        self.init(
            id: id ?? "service:".utf8 + serviceID + (":" + definition.name).utf8, title: title, node: node, indexes)
        status = check.status
        self.type = type
        self.notes = notes
        self.output = check.hasResult ? TrustedJSON(quoting: Array(check.reason.utf8)) : output
    }

    /// - Parameter serviceID: `nil` for the node.
    init(maintenanceOf serviceID: [UInt8]?, reason: [UInt8], node: [UInt8], _ indexes: CatalogIndexes) {
        self.init(
            id: serviceID.map { "_service_maintenance:".utf8 + $0 } ?? Array("_node_maintenance".utf8),
            title: serviceID == nil ? "Node Maintenance Mode" : "Service Maintenance Mode", node: node, indexes)
        let subject = serviceID == nil ? "node" : "service"
        let standard =
            "Maintenance mode is enabled for this \(subject), but no reason was provided. This is a default message."
        status = .failing
        notes = TrustedJSON(quoting: reason.isEmpty ? Array(standard.utf8) : reason)
        type = TrustedJSON(#""maintenance""#)
    }

    func write(into writer: inout ByteWriter) {
        writer.write(#"{"Node":"#, string: node)
        writer.write(#","CheckID":"#, string: id)
        writer.writeRaw(#","Name":"#)
        writer.write(title)
        writer.writeRaw(#","Status":""#)
        writer.bytes += status.consulName.utf8
        writer.writeRaw(#"","Notes":"#)
        writer.write(notes, or: #""""#)
        writer.writeRaw(#","Output":"#)
        writer.write(output, or: #""""#)
        writer.write(#","ServiceID":"#, string: service.id)
        writer.write(#","ServiceName":"#, string: service.name)
        writer.writeRaw(#","ServiceTags":"#)
        writer.write(service.tags, or: "[]")
        writer.writeRaw(#","Type":"#)
        writer.write(type)
        writer.writeRaw(#","Definition":{}"#)
        indexes.writeEnd(into: &writer)
    }

    /// Shows what a filter may select.
    static let example = GoJSON(example: CatalogService.example.checks[0].write)
}
