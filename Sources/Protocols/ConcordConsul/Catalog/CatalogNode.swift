import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordState
import ConcordText

/// A node as Consul's catalog shows it. Its instances share it.
final class CatalogNode {
    private(set) var name: [UInt8]
    private(set) var address: [UInt8]
    private(set) var meta = CatalogNode.agentMeta
    /// Whether the node stands for a machine that talks to the cluster, rather than for an external one.
    private(set) var hasAgent = true
    private(set) var maintenance: [UInt8]?
    private(set) var isSilent = false
    private let datacenter: [UInt8]
    /// `nil` if it follows from the name.
    private var id: TrustedJSON?
    /// `nil` if they follow from the address.
    private var taggedAddresses: TrustedJSON?
    private var indexes = CatalogIndexes()
    private var registeredChecks: [CatalogCheck] = []
    /// What they mean for the node's services.
    private var registeredStatus = CheckStatus.passing

    static let agentMeta = TrustedJSON(#"{"consul-network-segment":""}"#)

    static func id(of name: [UInt8]) -> String { SipHash128.hash(name).uuid }

    static func meta(of machine: Machine?) -> TrustedJSON {
        guard let metadata = machine?.metadata, !TrustedJSON(metadata).isEmpty else { return agentMeta }
        return TrustedJSON(agentMeta.bytes.dropLast() + ",".utf8 + metadata.dropFirst())
    }

    init(agentAt address: [UInt8], datacenter: [UInt8]) {
        name = address
        self.address = address
        self.datacenter = datacenter
    }

    convenience init(_ member: ClusterMember, datacenter: [UInt8]) {
        self.init(agentAt: Array(member.hostAndPort.host.utf8), datacenter: datacenter)
        name = Array(member.name.utf8)
        id = TrustedJSON(quoting: Array(member.id.uuid.utf8))
    }

    convenience init(_ stored: StoredMachine, datacenter: [UInt8]) {
        self.init(agentAt: stored.machine.address, datacenter: datacenter)
        name = stored.machine.name
        isSilent = !stored.isPresent
        meta = CatalogNode.meta(of: stored.machine)
    }

    /// Takes over what was registered about the node.
    /// - Parameter isAgentPresent: a registration may be older than the machine's last move, so the address that its
    ///   agent states comes first.
    func adopt(_ stored: ConsulNode, hasAgent: Bool, isAgentPresent: Bool) {
        indexes = CatalogIndexes(created: stored.created, modified: stored.modified)
        maintenance = stored.maintenance
        guard let document = stored.document else { return }
        self.hasAgent = hasAgent || AddressLiteral.addressBytes(name[...]) != nil
        let stated = address
        id = .emptyString
        taggedAddresses = TrustedJSON()
        meta = TrustedJSON()
        TrustedJSON(document).forEachMember { member, value in
            switch member {
            case _ where document.matches("ID", in: member): id = value
            case _ where document.matches("Node", in: member): name = value.string ?? name
            case _ where document.matches("Address", in: member): address = value.string ?? address
            case _ where document.matches("TaggedAddresses", in: member): taggedAddresses = value
            case _ where document.matches("Meta", in: member): meta = value
            default: break
            }
        }
        guard isAgentPresent, address != stated else { return }
        address = stated
        taggedAddresses = nil
    }

    /// Takes over the check of a hidden instance.
    func adopt(checkOf health: InstanceHealth, _ indexes: CatalogIndexes) {
        for check in health.checks {
            registeredChecks.append(CatalogCheck(check, of: [], node: name, indexes))
            if check.status.isGood || health.failsNode { registeredStatus = max(registeredStatus, check.status) }
        }
    }

    /// The worst status of its own checks.
    var status: CheckStatus {
        max(maintenance == nil ? registeredStatus : .failing, hasAgent && isSilent ? .unreachable : .passing)
    }

    var checks: [CatalogCheck] {
        var checks = maintenance.map { [CatalogCheck(maintenanceOf: nil, reason: $0, node: name, indexes)] } ?? []
        if hasAgent { checks.append(CatalogCheck(serfOf: name, isSilent: isSilent, indexes)) }
        guard !registeredChecks.isEmpty else { return checks }
        return (checks + registeredChecks).sorted { $0.id.folded.lexicographicallyPrecedes($1.id.folded) }
    }

    func write(into writer: inout ByteWriter) {
        writeIdentity(into: &writer)
        writer.writeRaw(#","Meta":"#)
        writer.write(map: meta)
        indexes.writeEnd(into: &writer)
    }

    /// Begins an object with the members that come before the metadata.
    func writeIdentity(into writer: inout ByteWriter) {
        let id = id ?? TrustedJSON(quoting: Array(CatalogNode.id(of: name).utf8))
        self.id = id
        writer.writeRaw(#"{"ID":"#)
        writer.write(id, or: #""""#)
        writer.write(#","Node":"#, string: name)
        writer.write(#","Address":"#, string: address)
        writer.write(#","Datacenter":"#, string: datacenter)
        writer.writeRaw(#","TaggedAddresses":"#)
        if let taggedAddresses { return writer.write(map: taggedAddresses) }
        let isVersion6 = address.contains(UInt8(ascii: ":"))
        writer.write(#"{"lan":"#, string: address)
        writer.write(isVersion6 ? #","lan_ipv6":"# : #","lan_ipv4":"#, string: address)
        writer.write(#","wan":"#, string: address)
        writer.write(isVersion6 ? #","wan_ipv6":"# : #","wan_ipv4":"#, string: address)
        writer.writeRaw("}")
    }
}

struct CatalogIndexes {
    var created = Revision.zero
    var modified = Revision.zero

    /// Writes the last members of an object, and ends it.
    func writeEnd(into writer: inout ByteWriter) {
        writer.write(atMost: 32 + 2 * ReservedBytes.digitsMax) {
            $0.writeRaw(#","CreateIndex":"#)
            $0.writeDecimal(created.consulIndex)
            $0.writeRaw(#","ModifyIndex":"#)
            $0.writeDecimal(modified.consulIndex)
            $0.write(UInt8(ascii: "}"))
        }
    }
}

extension TrustedJSON {
    static let emptyString = TrustedJSON(#""""#)

    init(quoting text: [UInt8]) {
        var writer = ByteWriter()
        writer.writeJSONStringLossy(text)
        self.init(writer.bytes)
    }
}

extension ByteWriter {
    /// - Parameter start: what precedes the string, such as the name of a member.
    mutating func write(_ start: StaticString, string: [UInt8]) {
        writeRaw(start)
        writeJSONStringLossy(string)
    }

    /// Go writes an empty map as `null`.
    mutating func write(map: TrustedJSON) { if map.isEmpty { writeRaw("null") } else { write(map) } }
}
