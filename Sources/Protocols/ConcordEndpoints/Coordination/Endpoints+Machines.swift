import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

// Handlers for /v1/machines. Only agents use those of a single machine; see docs/internals/protocol.md#machines.

extension Endpoints {
    func listMachines(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        .submit(
            .read(.coordination(.machines), parameters.consistency, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.coordination(.machines), .root, request))
    }

    func leave(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let name = try machineName(of: request)
        return try write(
            .service(.machine(.depart(machine: name, .left))), .coordination(.changedMachine(name: name)), .root,
            request, parameters)
    }

    // MARK: Agents

    func readMachine(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let (name, asksNeighbours) = (try machineName(of: request), parameters.flags.contains(.neighbours))
        return .submit(
            .read(
                .coordination(asksNeighbours ? .neighbours(of: name) : .machine(name: name)), .linearizable,
                minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.coordination(.machine(datacenter: settings.datacenter, attachedAt: nil)), .root, request))
    }

    func attach(_ request: HTTPRequest, _ parameters: QueryParameters, _ caller: Caller, _ localMember: LocalMember)
        throws(Problem) -> EndpointDecision
    {
        func host(_ parameter: Parameter) throws(Problem) -> [UInt8]? {
            guard let text = try QueryParameters.value(of: parameter, in: request.query) else { return nil }
            guard AddressLiteral.isHost(text), text.count <= MachineLimits.nameBytesMax else {
                throw QueryParameters.malformed(parameter, "an IP address without brackets, or a host's name")
            }
            return Array(text)
        }
        let asked = try QueryParameters.value(of: .ttlMilliseconds, in: request.query).map(DecimalDigits.number)
        guard let ttl = asked ?? MachineLimits.defaultTTLMilliseconds, MachineLimits.ttlMilliseconds.contains(ttl)
        else {
            throw QueryParameters.malformed(
                .ttlMilliseconds, "from 1000 to \(MachineLimits.ttlMilliseconds.upperBound)")
        }
        var machine = Machine(
            name: try machineName(of: request), address: try host(.address) ?? [],
            secret: caller.randomBytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }, ttlMilliseconds: ttl)
        let former = try host(.from)
        try EndpointLimits.check(documentOf: request, bytesMax: 2 * MachineLimits.metadataBytesMax)
        let document =
            request.body.isEmpty ? nil : try JSONDocument.decodeRequest(AttachmentRequest.self, from: request.body)
        let (identity, metadata) = (try identity(in: request), try document?.storedMetadata() ?? [])
        guard identity != nil || former == nil && metadata.isEmpty else {
            throw Problem(.invalidRequest, "from and metadata need id and boot")
        }
        machine.identity = identity
        machine.metadata = metadata
        let reply = CoordinationReply.attachment(name: machine.name, datacenter: settings.datacenter)
        return submit(.attach(machine, former: former), reply, request, parameters)
    }

    func reportOfMachine(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let name = try machineName(of: request)
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.reportsBytesMax)
        let operation: MachineOperation
        switch try MachineReportDocument.read(request.body) {
        case .results(let reports, let instances):
            let checked =
                parameters.owner == .unspecified && instances.isEmpty
                ? nil : MachineOperation.Checked(instances, under: try machineLease(parameters))
            operation = .report(machine: name, reports, checked)
        case .condition(let condition):
            operation = .describe(machine: name, lease: try machineLease(parameters), condition: condition.stored)
        case .unreached(let silences): operation = .witness(machine: name, unreached: silences)
        }
        return submit(operation, .changedMachine(name: name), request, parameters)
    }

    func depart(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let (name, word) = (try machineName(of: request), try QueryParameters.value(of: .departure, in: request.query))
        guard let departure = MachineDeparture.allCases.first(where: { word?.elementsEqual($0.name.utf8) == true })
        else { throw Problem(.invalidRequest, "this route is for agents; use POST /v1/machines/NAME/leave") }
        let operation = MachineOperation.depart(machine: name, departure, lease: try machineLease(parameters))
        return submit(operation, .changedMachine(name: name), request, parameters)
    }

    /// An agent's writes are safe to repeat, so they take no retry id.
    private func submit(
        _ operation: MachineOperation, _ reply: CoordinationReply, _ request: HTTPRequest, _ parameters: QueryParameters
    ) -> EndpointDecision {
        .submit(
            .write(.service(.machine(operation)), .none), timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.coordination(reply), .root, request))
    }

    // MARK: Request parsing

    private func machineName(of request: HTTPRequest) throws(Problem) -> [UInt8] {
        let name = Array(request.path.split(separator: Key.separator, omittingEmptySubsequences: false)[3])
        guard Machine.isName(name) else {
            throw Problem(.invalidPath, "a machine's name has only letters, digits, '-', '_' and '.'")
        }
        return name
    }

    private func machineLease(_ parameters: QueryParameters) throws(Problem) -> LeaseID {
        guard case .lease(let lease) = parameters.owner else {
            throw QueryParameters.malformed(.lease, "the id of the machine's lease")
        }
        return lease
    }

    private func identity(in request: HTTPRequest) throws(Problem) -> MachineIdentity? {
        let (id, boot) = (
            try QueryParameters.value(of: .id, in: request.query),
            try QueryParameters.value(of: .boot, in: request.query)
        )
        guard id != nil || boot != nil else { return nil }
        guard let id = id.flatMap(HexadecimalText.number64), let boot = boot.flatMap(HexadecimalText.number64) else {
            throw Problem(.invalidRequest, "id and boot go together, and have 16 hexadecimal digits each")
        }
        return MachineIdentity(id: id, boot: boot)
    }

    /// Is set if the request has come through an agent.
    func claim(of request: HTTPRequest) throws(Problem) -> MachineClaim? {
        try request.headers.first("concord-machine").map(MachineHeader.init(parsing:))?.claim
    }
}
