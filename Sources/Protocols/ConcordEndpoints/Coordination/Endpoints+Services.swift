import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers for /v1/services.

extension Endpoints {
    func register(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let instance = try instance(of: request)
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.registrationBytesMax)
        let document = try JSONDocument.decodeRequest(RegistrationRequest.self, from: request.body)
        guard AddressLiteral.isHost([UInt8](document.address.utf8)[...]) else {
            throw Problem(.invalidRequest, "an instance's address is an IP address without brackets, or a host's name")
        }
        guard document.port > 0, document.weight.map(EndpointLimits.instanceWeights.contains) ?? true else {
            throw Problem(.invalidRequest, "an instance has a port from 1 to 65535 and a weight from 1 to 1000000")
        }
        let lease = try LeaseID(document.lease)
        let content = InstanceContent(document)
        return try write(
            .service(.register(instance, lease, document: JSONDocument.encode(content))),
            .coordination(.instance(instance, content, lease)), instance.key, request, parameters)
    }

    func drain(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let instance = try instance(of: request)
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(DrainRequest.self, from: request.body)
        let lease = try lease(of: parameters)
        return try write(
            .service(.setDraining(instance, lease, document.draining)),
            .coordination(.instance(instance, nil, lease)), instance.key, request, parameters)
    }

    func deregister(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let instance = try instance(of: request)
        let lease = try lease(of: parameters)
        return try write(
            .service(.deregister(instance, lease)), .coordination(.instance(instance, nil, lease)), instance.key,
            request, parameters)
    }

    func readService(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let name = try names(of: request)[0]
        let filter = InstanceFilter(
            tag: parameters.tag, zone: parameters.zone, isDraining: parameters.flags.contains(.draining))
        let key = Key(ServiceInstanceKey.prefix(of: name).dropLast())
        let reply = CoordinationReply.service(
            name: name, filter, ifNoneMatch: try EntityTags.opaque(request.headers))
        if parameters.flags.contains(.watch) {
            return try watchState(
                .coordination(.instances(service: name)), .children(key), reply, key, request, parameters)
        }
        return try read(
            .coordination(.instances(service: name)), .children(key), parameters,
            PendingReply(.coordination(reply), key, request))
    }

    func listServices(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let format: ServicesFormat
        switch parameters.format.map({ String(decoding: $0, as: UTF8.self) }) {
        case nil: format = .names
        case "prometheus": format = .prometheus
        case "traefik": format = .traefik
        default: throw Problem(.invalidRequest, "the parameter format must be prometheus or traefik")
        }
        return try read(
            .coordination(parameters.format == nil ? .services : .registry),
            .subtree(Key(ServiceInstanceKey.root.dropLast())), parameters,
            PendingReply(.coordination(.services(format)), .root, request))
    }

    private func lease(of parameters: QueryParameters) throws(Problem) -> LeaseID {
        guard case .lease(let lease) = parameters.owner else {
            throw Problem(.invalidRequest, "only the owning lease can change an instance: send ?lease=ID")
        }
        return lease
    }

    private func instance(of request: HTTPRequest) throws(Problem) -> ServiceInstanceKey {
        let names = try names(of: request)
        return ServiceInstanceKey(service: names[0], id: names[1])
    }

    /// Decodes the names that follow `/v1/services/`. They must obey the rules for node path components.
    private func names(of request: HTTPRequest) throws(Problem) -> [[UInt8]] {
        var names: [[UInt8]] = []
        for name in request.path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).dropFirst(3) {
            do throws(PathError) {
                let decoded = try NodePath(percentEncoded: [UInt8(ascii: "/")] + name).bytes.dropFirst()
                guard !decoded.contains(Key.separator) else { throw PathError.slashInName }
                guard decoded.count <= NodePath.nameBytesMax else { throw PathError.nameTooLong }
                names.append(Array(decoded))
            } catch {
                throw Problem(.invalidPath, error.detail)
            }
        }
        return names
    }
}
