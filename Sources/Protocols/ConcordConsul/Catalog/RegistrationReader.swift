import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordState
import ConcordText

/// Turns the bodies of registrations into operations.
struct RegistrationReader: Sendable {
    /// The caller's node.
    let node: String
    let address: String
    /// Set if the node has an agent, which runs its checks.
    let machine: MachineClaim?
    private let allowList: ProbeAllowList

    /// For a caller without an agent, whose node is its address.
    init(address: String, allowList: ProbeAllowList) {
        node = address
        self.address = address
        machine = nil
        self.allowList = allowList
    }

    init(_ header: MachineHeader) {
        node = header.claim.name.text
        address = header.address
        machine = header.claim
        allowList = .ofAgents
    }

    private var emptyRegistration: ConsulRegistration {
        var registration = ConsulRegistration(node: Array(node.utf8))
        registration.machine = machine
        return registration
    }

    /// Reads `PUT /v1/agent/service/register`.
    func agentService(_ fields: Fields) throws(ConsulReply) -> ConsulRegistration {
        var service = try ServiceReader(fields, nameMember: "Name")
        // Consul takes this from a file, though not from a request. Its author means the machine.
        if machine?.isFromFile == true, service.hasWildcardAddress { service.address = [] }
        guard !service.name.isEmpty else { throw ConsulReply(400, "Missing service name") }
        var registration = emptyRegistration
        try service.add(to: &registration, nodeAddress: Array(address.utf8), byAgent: true)
        try fields.refuseMembers(beyond: .service)
        for check in try checks(of: fields) { try check.addAgentCheck(to: &registration, self) }
        guard machine != nil || !allowList.isEmpty || !registration.checks.isEmpty else {
            throw .unwatched("this service would pass for ever", cure: "give it a check with a TTL")
        }
        // Without an agent, nothing else would notice that the machine has died.
        let host = service.address.isEmpty ? address : service.address.text
        if machine == nil, service.port > 0, refusal(ofHost: host, port: service.port) == nil {
            registration.fallback = CheckReader.fallback(for: service.id, host: host, port: service.port)
        }
        return registration
    }

    /// Returns the checks in the registration of a service.
    func checks(of fields: Fields) throws(ConsulReply) -> [CheckReader] {
        let service = try ServiceReader(fields, nameMember: "Name")
        let given = try ([fields["Check"]] + fields.list("Checks")).map { json throws(ConsulReply) in
            try Fields(json, named: "a check")
        }
        let checks = given.dropFirst(given[0].isEmpty ? 1 : 0)
        return try checks.enumerated().map { position, check throws(ConsulReply) in
            let suffix = checks.count > 1 ? ":\(position + 1)" : ""
            let id = try check.first("CheckID", "ID") ?? "service:".utf8 + service.id + suffix.utf8
            let title = try check.first("Name") ?? "Service '".utf8 + service.name + "' check".utf8
            return try CheckReader(check, id: id, title: title)
        }
    }

    /// Reads `PUT /v1/agent/check/register`.
    func agentCheck(_ fields: Fields) throws(ConsulReply) -> ConsulRegistration {
        guard let title = try fields.first("Name") else { throw ConsulReply(400, "Missing check name") }
        var registration = emptyRegistration
        try CheckReader(fields, id: try fields.first("ID") ?? title, title: title).addAgentCheck(
            to: &registration, self)
        guard let serviceID = try fields.first("ServiceID") else { return try registration.ofWholeNode() }
        registration.serviceID = try serviceID.asName("ServiceID")
        return registration
    }

    /// Checks the types in the body of `PUT /v1/catalog/register`. A wrong one gets 400, and any other fault 500.
    static func catalogFields(_ json: GoJSON) throws(ConsulReply) -> Fields {
        let fields = try Fields(json)
        _ = try (fields.first("ID", "Node", "Address"), fields.flag("SkipNodeUpdate"))
        _ = try (fields.stringMap("TaggedAddresses"), fields.stringMap("NodeMeta"))
        let service = try Fields(fields["Service"], named: "Service")
        _ = try (ServiceReader(service, nameMember: "Service"), service.flag("EnableTagOverride"))
        try fields.refuseMembers(beyond: .catalogNode)
        try service.refuseMembers(beyond: .catalogService)
        for json in try fields.list("Checks") + [fields["Check"]] {
            let check = try Fields(json, named: "a check")
            _ = try check.first("Node", "CheckID", "Name", "Status", "Notes", "ServiceID")
            try check.refuseMembers(beyond: .catalogCheck)
        }
        return fields
    }

    /// Reads `PUT /v1/catalog/register`.
    /// - Parameter kept: the address of the node, if it exists and is to stay as it is.
    /// - Parameter prober: says what the members may probe.
    /// - Returns: one registration for each check of the node, and then one for the rest.
    static func catalog(
        _ fields: Fields, node: [UInt8], keeping kept: [UInt8]?, prober: RegistrationReader? = nil,
        isOfMove: Bool = false
    )
        throws(ConsulReply)
        -> [ConsulRegistration]
    {
        try fields.refuseOtherScopes()
        var registration = ConsulRegistration(node: try node.asName("Node"))
        let given = try fields.first("Address")
        guard let address = kept ?? given else {
            throw ConsulReply(500, "Must provide address if SkipNodeUpdate is not set or the node is new")
        }
        try address.checkHost()
        let id = try fields.bytes("ID")
        guard id.isEmpty || ConsulSessionID(id) != nil else { throw ConsulReply(500, "Bad node ID: it must be a UUID") }
        if kept == nil {
            let (tagged, meta) = (try fields.stringMap("TaggedAddresses"), try fields.stringMap("NodeMeta"))
            let document: GoJSON = [
                "ID": GoJSON(id), "Node": GoJSON(node), "Address": GoJSON(address),
                "TaggedAddresses": tagged.isEmpty ? .null : .map(tagged), "Meta": meta.isEmpty ? .null : .map(meta),
            ]
            registration.nodeDocument = try document.stored(as: "the node")
        }
        let isMonitored = fields["NodeMeta"]["external-node"].string?.text == "true"
        let use: CheckReader.DefinitionUse =
            prober.map { isOfMove ? .whole($0) : isMonitored ? .probe($0) : .none } ?? .none
        let ofNode = registration
        var nodeChecks: [ConsulRegistration] = []
        if !fields["Service"].isNull {
            let service = try ServiceReader(Fields(fields["Service"], named: "Service"), nameMember: "Service")
            guard !service.name.isEmpty else { throw ConsulReply(500, "Must provide service name") }
            try service.add(to: &registration, nodeAddress: address, byAgent: false)
        }
        for json in try fields.list("Checks") + (fields["Check"].isNull ? [] : [fields["Check"]]) {
            let check = try Fields(json, named: "a check")
            guard let id = try check.first("CheckID", "Name") else {
                throw ConsulReply(500, "Must provide check ID or name")
            }
            guard (try check.first("Node") ?? node).folded == node.folded else {
                throw ConsulReply(500, "a check's Node does not match the registration's")
            }
            let reader = try CheckReader(check, id: id, title: try check.bytes("Name"))
            guard let serviceID = try check.first("ServiceID") else {
                guard nodeChecks.count < NodeChecks.countMax else {
                    throw ConsulReply(400, "a node may have \(NodeChecks.countMax) checks of its own")
                }
                var single = ofNode
                try reader.addStatedCheck(to: &single, use)
                nodeChecks.append(try single.ofWholeNode())
                continue
            }
            guard serviceID == registration.serviceID ?? serviceID else {
                throw .unsupported("checks of several services in one registration")
            }
            registration.serviceID = try serviceID.asName("ServiceID")
            try reader.addStatedCheck(to: &registration, use)
        }
        return nodeChecks + [registration]
    }

    /// Returns why a target must not be probed, if it must not.
    func refusal(ofHost host: String, port: UInt16) -> String? {
        allowList.isEmpty ? "concordd was started without --probe-allow" : allowList.refusal(ofHost: host, port: port)
    }
}

extension ConsulRegistration {
    /// Gives the only check of the registration to the node. As in Consul, it removes no service.
    fileprivate func ofWholeNode() throws(ConsulReply) -> ConsulRegistration {
        let name = Array(checks[0].name.utf8)
        let key = ServiceInstanceKey(nodeCheck: name, on: node)
        guard key.id.count <= NodePath.nameBytesMax else {
            throw ConsulReply(400, "a check's ID with its node may have \(NodePath.nameBytesMax) bytes at most")
        }
        var registration = self
        registration.serviceID = [NodeChecks.idMark] + name
        registration.instance = .init(key, document: [])
        registration.removeAfterMilliseconds = nil
        return registration
    }
}

extension ServiceInstanceKey {
    /// The hidden instance of a node's check. Its id differs from that of a service with the check's name.
    package init(nodeCheck name: [UInt8], on node: [UInt8]) {
        self.init(service: NodeChecks.service, id: ([UInt8(ascii: "@")] + name).asInstanceID(on: node))
    }
}

extension ConsulReply {
    /// Refuses what should end with the caller's machine, if neither an agent nor a probe could tell when that is.
    static func unwatched(_ outcome: String, cure: String) -> ConsulReply {
        ConsulReply(
            400,
            "Without an agent and without --probe-allow, nothing notices that a machine has died, so \(outcome): "
                + "\(cure), or run concordd agent on the machine")
    }
}

/// A service in a registration.
private struct ServiceReader {
    let name: [UInt8]
    let id: [UInt8]
    var address: [UInt8]
    let port: UInt16
    private let tags: [[UInt8]]
    private let meta: GoJSON.Members
    private let weights: (passing: UInt16, warning: UInt16)
    private let fields: Fields

    init(_ fields: Fields, nameMember: String) throws(ConsulReply) {
        self.fields = fields
        name = try fields.bytes(nameMember)
        id = try fields.first("ID") ?? name
        address = try fields.bytes("Address")
        port = try fields.number("Port")
        tags = try fields.strings("Tags")
        meta = try fields.stringMap("Meta")
        let given = try Fields(
            fields["Weights"].isNull ? ["Passing": 1, "Warning": 1] : fields["Weights"], named: "Weights")
        weights = (try given.number("Passing"), try given.number("Warning"))
    }

    var hasWildcardAddress: Bool { ["0.0.0.0", "::", "[::]"].contains(address.text) }

    /// The document is that of a native instance, with one more member for what only Consul's API shows.
    func add(to registration: inout ConsulRegistration, nodeAddress: [UInt8], byAgent: Bool) throws(ConsulReply) {
        let hasSidecar = !(try Fields(fields["Connect"], named: "Connect")["SidecarService"].isNull)
        guard !hasSidecar, !["Kind", "Proxy", "Connect"].contains(where: fields.isSet) else {
            throw .unsupported("the service mesh")
        }
        try fields.refuseOtherScopes()
        guard !fields.isSet("SocketPath") else { throw .unsupported("services on a Unix socket") }
        guard !fields.isSet("Ports") else { throw .unsupported("services with several ports") }
        guard !hasWildcardAddress else {
            throw ConsulReply(byAgent ? 400 : 500, "Invalid service address")
        }
        if !address.isEmpty { try address.checkHost() }
        try ServiceReader.check(meta: meta, status: byAgent ? 400 : 500)
        guard weights.passing > 0 else { throw ConsulReply(400, "Invalid Weights: Passing must be greater than 0") }

        let own: GoJSON = [
            "Service": GoJSON(name), "Address": GoJSON(address),
            "TaggedAddresses": try taggedAddresses(byAgent: byAgent),
            "Warning": GoJSON(weights.warning), "EnableTagOverride": .bool(try fields.flag("EnableTagOverride")),
            "HasMeta": fields["Meta"].isNull ? .null : .bool(true),
        ]
        let document: GoJSON = [
            "address": GoJSON(address.isEmpty ? nodeAddress : address), "consul": own, "metadata": .map(meta),
            "port": GoJSON(port), "tags": GoJSON(strings: tags), "weight": GoJSON(weights.passing),
        ]
        let key = ServiceInstanceKey(
            service: try name.asName("the service's name").escaping("/"),
            id: try id.asName("ID").asInstanceID(on: registration.node))
        guard !key.isNodeCheck else { throw ConsulReply(400, "the name \(NodeChecks.name) is reserved") }
        guard max(key.service.count, key.id.count) <= NodePath.nameBytesMax else {
            throw ConsulReply(
                400, "a service's name, and its ID with its node, may have \(NodePath.nameBytesMax) bytes at most")
        }
        registration.serviceID = id
        registration.instance = .init(key, document: try document.stored(as: "the service"))
    }

    /// An agent adds the service's own address under two tags.
    private func taggedAddresses(byAgent: Bool) throws(ConsulReply) -> GoJSON {
        var tagged = try fields.map("TaggedAddresses").map {
            member throws(ConsulReply) -> (name: String, value: GoJSON) in
            let given = try Fields(member.value, named: "a tagged address")
            return (
                member.name,
                ["Address": GoJSON(try given.bytes("Address")), "Port": GoJSON(try given.number("Port") as UInt16)]
            )
        }
        if byAgent, let count = AddressLiteral.addressBytes(address.text)?.count {
            for name in ["lan", "wan"].map({ $0 + (count == 4 ? "_ipv4" : "_ipv6") })
            where !tagged.contains(where: { $0.name == name }) {
                tagged.append((name, ["Address": GoJSON(address), "Port": GoJSON(port)]))
            }
        }
        return tagged.isEmpty ? .null : .map(tagged)
    }

    private static func check(meta: GoJSON.Members, status: Int) throws(ConsulReply) {
        let isValid = meta.allSatisfy { name, value in
            (1...128).contains(name.utf8.count) && !name.hasPrefix("consul-") && value.string?.count ?? 0 <= 512
                && name.utf8.allSatisfy {
                    $0.isASCIIDigit || (0x61...0x7A).contains($0 | 0x20) || "-_".utf8.contains($0)
                }
        }
        guard !isValid || meta.count > 64 else { return }
        throw ConsulReply(
            status,
            "Invalid Service Meta: there may be 64 pairs, each with a value of up to 512 bytes and a key of 1 to 128 "
                + "letters, digits, - and _ that does not start with consul-")
    }
}

extension [UInt8] {
    /// Returns the bytes if they can name a node, a service or a check.
    func asName(_ what: String) throws(ConsulReply) -> [UInt8] {
        guard ConsulLimits.isName(self), UTF8Text.isValid(self), !contains(where: { $0 < 0x20 || $0 == 0x7F }) else {
            throw ConsulReply(
                400, "\(what) must be a text of at most \(ConsulLimits.textBytesMax) bytes without control characters")
        }
        return self
    }

    /// Returns the id that Concord's own API shows for a service with this id.
    func asInstanceID(on node: [UInt8]) -> [UInt8] { escaping("%/") + "@".utf8 + node.folded.escaping("%/@") }

    func escaping(_ characters: String) -> [UInt8] {
        guard contains(where: characters.utf8.contains) else { return self }
        return flatMap {
            characters.utf8.contains($0) ? Array(("%" + String($0, radix: 16, uppercase: true)).utf8) : [$0]
        }
    }

    /// Addresses end up in URLs and in the configurations of proxies.
    func checkHost() throws(ConsulReply) {
        guard !AddressLiteral.isHost(self[...]) else { return }
        throw ConsulReply(400, "Invalid address \(quoted): it must be an IP address without brackets, or a host's name")
    }
}

extension GoJSON {
    func stored(as what: String, bytesMax: Int = ConsulLimits.documentBytesMax) throws(ConsulReply) -> [UInt8] {
        let bytes = encoded
        guard bytes.count <= bytesMax else {
            throw ConsulReply(413, "\(what) is too large, max size: \(bytesMax) bytes")
        }
        return bytes
    }
}
