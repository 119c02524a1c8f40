import ConcordHTTP
import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordText

// The routes under /v1/agent and /v1/status, and the catalog's writes. Any member acts as the agent of any caller.

/// What a caller may read about its own node.
enum AgentList: Sendable { case services, service, checks }

extension ConsulCall {
    private var reader: RegistrationReader {
        machine.map(RegistrationReader.init)
            ?? RegistrationReader(address: callerAddress, allowList: settings.probeAllowList)
    }

    // MARK: Writes

    func register(_ read: @escaping @Sendable (RegistrationReader, Fields) throws(ConsulReply) -> ConsulRegistration)
        throws(ConsulReply)
    {
        let replaces = target["replace-existing-checks"].map { $0.isEmpty || $0.text == "true" } ?? false
        try withBody { [reader] json throws(ConsulReply) in
            var registration = try read(reader, Fields(json))
            registration.replacesChecks = replaces && registration.instance != nil
            return registration
        } then: { [self] (registration: ConsulRegistration) in
            let missing = ConsulReply(500, "ServiceID \((registration.serviceID ?? []).quoted) does not exist")
            write(.register(registration), notFound: missing, answering: .ok)
        }
    }

    func registerInCatalog() throws(ConsulReply) {
        try withBody(RegistrationReader.catalogFields) { [self] fields throws(ConsulReply) in
            if let refusal = refusal(ofDatacenter: try fields.bytes("Datacenter")) { throw refusal }
            guard let name = try fields.first("Node") else { throw ConsulReply(500, "Must provide node") }
            guard try fields.flag("SkipNodeUpdate") else { return try registerInCatalog(fields, name, keeping: nil) }
            afterBarrier { [self] state throws(ConsulReply) in
                try require(nil, in: state)
                let catalog = Catalog(state, datacenter: settings.datacenter)
                let kept = catalog.hasNode(name) ? StepBudget.without { try catalog.node(name, &$0).address } : nil
                try registerInCatalog(fields, name, keeping: kept)
            }
        }
    }

    private func registerInCatalog(_ fields: Fields, _ name: [UInt8], keeping address: [UInt8]?) throws(ConsulReply) {
        let prober = RegistrationReader(address: callerAddress, allowList: settings.probeAllowList)
        let work: @Sendable () throws(ConsulReply) -> [ConsulRegistration] = { [isOfMove] () throws(ConsulReply) in
            try RegistrationReader.catalog(fields, node: name, keeping: address, prober: prober, isOfMove: isOfMove)
        }
        try compute(isLarge: request.body.count > ConsulCallLimits.inlineBodyBytes, work) { [self] registrations in
            unlessForeign(node: name) { [self] in writeInTurn(registrations[...]) }
        }
    }

    private func writeInTurn(_ registrations: ArraySlice<ConsulRegistration>) {
        guard let first = registrations.first else { return respond(ConsulReply(.bool(true))) }
        let missing = ConsulReply(
            500, "failed inserting check: Missing service registration on node \(first.node.quoted)")
        submit(.write(.consul(.register(first)), .none), notFound: missing) { [self] _ in
            writeInTurn(registrations.dropFirst())
        }
    }

    func deregisterInCatalog() throws(ConsulReply) {
        try withBody(Fields.init(body:)) { [self] fields throws(ConsulReply) in
            let check = try fields.first("CheckID").map { ConsulPart.check(CheckReader.name(of: $0)) }
            let service = try fields.first("ServiceID").map { id throws(ConsulReply) in
                ConsulPart.service(id: try id.asName("ServiceID"))
            }
            if let refusal = refusal(ofDatacenter: try fields.bytes("Datacenter")) { throw refusal }
            try fields.refuseOtherScopes()
            guard let node = try fields.first("Node") else { throw ConsulReply(500, "Must provide node") }
            let operation = ConsulOperation.deregister(node: try node.asName("Node"), service ?? check)
            unlessForeign(node: node) { [self] in write(operation, answering: ConsulReply(.bool(true))) }
        }
    }

    func deregister(_ part: ConsulPart, orRefuse missing: String) throws(ConsulReply) {
        guard !name.isEmpty else { throw ConsulReply(500, missing) }
        _ = try name.asName("the id")
        asOwnMachine(
            unless: { [self] in refusal(toRemove: part, in: $0) },
            { [self] in write(.deregister(node: Array(node.utf8), part), answering: .ok) })
    }

    /// The agent would put a file's check back as failing, and so unlist all services of its machine.
    private func refusal(toRemove part: ConsulPart, in state: StateMachine) -> ConsulReply? {
        guard case .check(let check) = part else { return nil }
        let checks = StepBudget.without { try state.nodeChecks(on: Array(node.utf8), &$0) }.map(\.health)
        guard checks.contains(where: { $0.source == .file && $0.checks.first?.definition.name == check.text }) else {
            return nil
        }
        return ConsulReply(400, "This check of the whole machine is from a service file: remove it there, and reload")
    }

    func maintain(serviceID: [UInt8]?) throws(ConsulReply) {
        guard let text = target["enable"] else { throw ConsulReply(400, "Missing value for enable") }
        guard let isOn = ConsulTarget.flag(text) else {
            throw ConsulReply(400, "Invalid value for enable: \(text.quoted)")
        }
        let reason = Array((target["reason"] ?? []).prefix(ConsulLimits.textBytesMax))
        let operation = ConsulOperation.maintain(
            node: Array(node.utf8), serviceID: try serviceID?.asName("the id"), reason: isOn ? reason : nil)
        let missing = ConsulReply(404, "No service registered with ID \(name.quoted)")
        asOwnMachine { [self] in write(operation, notFound: missing, answering: .ok) }
    }

    /// - Parameter status: `nil` if the body has it.
    func report(_ status: CheckStatus?) throws(ConsulReply) {
        if let status { return report(status, output: target["note"] ?? []) }
        try withBody(Fields.init(body:)) { [self] fields throws(ConsulReply) in
            let (name, output) = (try fields.bytes("Status"), try fields.bytes("Output"))
            guard let status = CheckStatus(consul: name) else {
                throw ConsulReply(400, "Invalid check status: '\(name.prefix(64).text)'")
            }
            report(status, output: output)
        }
    }

    private func report(_ status: CheckStatus, output: [UInt8]) {
        let check = CheckReader.name(of: name)
        let missing = ConsulReply(500, "CheckID \(name.quoted) does not have associated TTL")
        afterBarrier { [self] state throws(ConsulReply) in
            try require(nil, in: state)
            try checkOwnMachine(in: state)
            guard let instance = state.consulInstance(with: .check(check), on: Array(node.utf8)),
                let found = state.health(of: instance)?.checks.first(where: { $0.definition.name == check.text }),
                found.definition.ttlMilliseconds != nil
            else { throw missing }
            let report = CheckReport(check: check.text, status: status, reason: output.prefix(1024).text)
            submit(.write(.service(.report(instance, report)), .none), notFound: missing) { [self] _ in respond(.ok) }
        }
    }

    // MARK: Reads

    func readAgent(_ list: AgentList) throws(ConsulReply) {
        let (node, id, datacenter) = (Array(node.utf8), name, settings.datacenter)
        let filter = try Filter(
            list == .service ? nil : target["filter"],
            example: list == .checks ? CatalogCheck.example : CatalogService.examples.agent)
        afterBarrier { [self] state throws(ConsulReply) in
            let service = state.consulInstance(with: .service(id: id), on: node)?.service
            try require(list == .service ? service.map(Right.init(toRead:)) : Right(.services, .read), in: state)
            let render: Rendering = { state, budget in
                var catalog = Catalog(state, datacenter: datacenter)
                let services = try catalog.services(.registered(on: node), &budget)
                switch list {
                case .service:
                    guard let found = services.first(where: { $0.id == id }) else {
                        return ConsulReply(404, "unknown service ID: \(id.text)")
                    }
                    return ConsulReply(hashing: found.writeForAgent)
                case .services:
                    return try filter.reply(services, named: { $0.id }, bytesMax: catalog.bytesLeft, &budget) {
                        $0.writeForAgent(into: &$1)
                    }
                case .checks:
                    let own = try catalog.node(node, &budget).checks.filter { $0.id.text != CatalogCheck.serfID }
                    let checks = own + services.flatMap(\.checks)
                    return try filter.reply(checks, named: { $0.id }, bytesMax: catalog.bytesLeft, &budget) {
                        $0.write(into: &$1)
                    }
                }
            }
            guard knownHash != nil, let service else { return try respond(from: state, render) }
            // The id may pass to another service meanwhile, which is a change of this one too.
            let waiting = IndexedRead(
                subject: .service(service), right: Right(toRead: service), scope: node + [0] + service,
                shown: { $0.consulInstance(with: .service(id: id), on: node).map { [$0.service] } ?? [] },
                render: render)
            frontEnd.queries.add(self, waiting, state)
        }
    }

    /// Answers with what this member knows, even without a leader.
    func describe(_ render: @escaping (StateMachine) -> GoJSON) {
        withOwnState { [self] in respond(ConsulReply(render($0))) }
    }

    /// - Parameter right: `nil` if any right will do.
    func withOwnState(needing right: Right? = nil, _ body: @escaping (StateMachine) throws(ConsulReply) -> Void) {
        if let datacenterRefusal { return respond(datacenterRefusal) }
        let answer = { [self] (state: StateMachine) throws(ConsulReply) in
            try requireOwnKeys(in: state)
            try require(right, in: state)
            try body(state)
        }
        frontEnd.barriers.appendReady(self) { [self] state in
            // This member may lag, so it denies nothing before a read barrier.
            guard !gateway.member.access.isCatchingUp, (try? answer(state)) != nil else { return afterBarrier(answer) }
        }
    }

    func leader(in state: StateMachine) -> ClusterMember? {
        state.members.members.first { $0.id == gateway.member.status.raftStatus.leader?.rawValue }
    }

    func agentDocument(in state: StateMachine) -> GoJSON {
        let id = GoJSON(CatalogNode.id(of: Array(node.utf8)))
        let configuration: GoJSON = [
            "Datacenter": GoJSON(settings.datacenter), "NodeName": GoJSON(node), "NodeID": id, "Revision": "",
            "Server": .bool(false), "Version": GoJSON(ConsulSettings.version),
        ]
        let member = GossipMember(name: node, host: callerAddress, tags: ["id": id, "role": "node"])
        let own = machine.flatMap { state.machine(named: $0.claim.name) }
        // Nomad looks here for a service mesh.
        let mesh: GoJSON = ["ConnectEnabled": .bool(false), "GRPCPort": -1, "GRPCTLSPort": -1]
        return [
            "Config": configuration, "DebugConfig": configuration.adding(mesh), "Coord": .null,
            "Member": member.json(in: settings.datacenter), "Stats": [:],
            "Meta": GoJSON(stored: CatalogNode.meta(of: own?.machine).bytes),
        ]
    }

    /// Lists the members and the machines with agents.
    func listMembers() throws(ConsulReply) {
        let datacenter = settings.datacenter
        let example = GossipMember(name: "", host: "", tags: [:])
        let filter = try Filter(target["filter"], example: example.json(in: datacenter))
        withOwnState { [self] state throws(ConsulReply) in
            try respond(from: state, isRead: false) { state, budget in
                let machines = try state.machines(&budget)
                try budget.spend(machines.count * ConsulCallLimits.stepsPerMember)
                let all = state.members.members.map(GossipMember.init) + machines.map(GossipMember.init)
                return try filter.reply(all, &budget) { $0.json(in: datacenter).write(into: &$1) }
            }
        }
    }
}

/// A member or a machine, as Consul's gossip would know it.
private struct GossipMember {
    var name: String
    var host: String
    var port: UInt16 = 0
    var tags: GoJSON
    /// Serf has 1 for alive, 3 for left and 4 for failed.
    var status = 1

    func json(in datacenter: String) -> GoJSON {
        let common: GoJSON = [
            "build": GoJSON(ConsulSettings.version + ":"), "dc": GoJSON(datacenter), "segment": "", "vsn": "2",
            "vsn_max": "3", "vsn_min": "2",
        ]
        return [
            "Name": GoJSON(name), "Addr": GoJSON(host), "Port": GoJSON(port),
            "Tags": .map(common.members + tags.members),
            "Status": GoJSON(status), "ProtocolMin": 1, "ProtocolMax": 5, "ProtocolCur": 2, "DelegateMin": 2,
            "DelegateMax": 5, "DelegateCur": 4,
        ]
    }
}

extension GossipMember {
    init(_ member: ClusterMember) {
        let (host, port) = (member.hostAndPort.host, member.hostAndPort.port)
        let tags: GoJSON = ["id": GoJSON(member.id.uuid), "role": "consul", "port": GoJSON("\(port)"), "raft_vsn": "3"]
        self.init(name: member.name, host: host, port: port, tags: tags)
    }

    init(_ stored: StoredMachine) {
        let tags: GoJSON = ["id": GoJSON(CatalogNode.id(of: stored.machine.name)), "role": "node"]
        self.init(
            name: stored.machine.name.text, host: stored.machine.address.text, tags: tags,
            status: stored.isPresent ? 1 : stored.departure == nil ? 4 : 3)
    }
}
