import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

// Handlers for /v1/services.

extension Endpoints {
    func register(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let instance = try instance(of: request)
        guard !instance.isNodeCheck else { throw Problem(.invalidRequest, "the name \(NodeChecks.name) is reserved") }
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.registrationBytesMax)
        let document = try JSONDocument.decodeRequest(RegistrationRequest.self, from: request.body)
        guard AddressLiteral.isHost([UInt8](document.address.utf8)[...]) else {
            throw Problem(.invalidRequest, "an instance's address is an IP address without brackets, or a host's name")
        }
        guard document.port > 0, document.weight.map(EndpointLimits.instanceWeights.contains) ?? true else {
            throw Problem(.invalidRequest, "an instance has a port from 1 to 65535 and a weight from 1 to 1000000")
        }
        let content = InstanceContent(document)
        var registration = InstanceRegistration(
            lease: document.lease == RegistrationRequest.noLease ? nil : try LeaseID(document.lease),
            document: JSONDocument.encode(content), checks: try document.checkDefinitions(),
            removeAfterMilliseconds: try document.removeAfterMilliseconds())
        registration.machine = try claim(of: request)
        if registration.machine != nil { registration.checks = registration.checks.map(\.localized) }
        let allowList = registration.machine == nil ? settings.probeAllowList : .ofAgents
        for check in registration.checks {
            guard let probe = check.probe, let refusal = allowList.refusal(ofHost: probe.host, port: probe.port) else {
                continue
            }
            let target = AuthorityText.text(address: probe.host, port: probe.port)
            let cause = allowList.isEmpty ? "concordd was started without --probe-allow" : refusal
            throw Problem(.invalidRequest, "the check '\(check.name)' may not probe \(target): \(cause)")
        }
        var operation = ServiceOperation.registerWithHealth(instance, registration)
        if let lease = registration.lease, registration.checks.isEmpty {
            operation = .register(instance, lease, document: registration.document)
        }
        return try write(
            .service(operation), .coordination(.instance(instance, content, registration.lease)), instance.key, request,
            parameters)
    }

    func report(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let names = try names(of: request)
        let instance = ServiceInstanceKey(service: names[0], id: names[1])
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.registrationBytesMax)
        let document = try JSONDocument.decodeRequest(ReportRequest.self, from: request.body)
        let check = String(decoding: names[3], as: UTF8.self)
        guard CheckDefinition.isName(check) else { throw Problem(ServiceRule.noSuchCheck, path: instance.key.text) }
        var report = CheckReport(
            check: check, status: try CheckStatus(reported: document.status), reason: document.reason ?? "",
            lease: parameters.owner == .unspecified ? nil : try lease(of: parameters))
        report.machine = try claim(of: request)
        return try write(
            .service(.report(instance, report)), .coordination(.instance(instance, nil, report.lease)), instance.key,
            request, parameters)
    }

    func drain(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let instance = try instance(of: request)
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(DrainRequest.self, from: request.body)
        let lease = try lease(of: parameters)
        return try write(
            .service(.setDraining(instance, lease, document.draining, by: try claim(of: request))),
            .coordination(.instance(instance, nil, lease)), instance.key, request, parameters)
    }

    func deregister(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let instance = try instance(of: request)
        let lease = try lease(of: parameters)
        return try write(
            .service(.deregister(instance, lease, by: try claim(of: request))),
            .coordination(.instance(instance, nil, lease)), instance.key,
            request, parameters)
    }

    func readService(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let name = try names(of: request)[0]
        let filter = InstanceFilter(
            tag: parameters.tag, zone: parameters.zone, isDraining: parameters.flags.contains(.draining),
            includesUnlisted: parameters.flags.contains(.all))
        let key = Key(ServiceInstanceKey.prefix(of: name).dropLast())
        if parameters.flags.contains(.changes) { return try readChanges(of: name, key, request, parameters) }
        guard parameters.limit == nil else { throw Problem(.invalidRequest, "the parameter limit needs changes") }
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

    private func readChanges(
        of name: [UInt8], _ key: Key, _ request: HTTPRequest, _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        guard parameters.present.isDisjoint(with: [.tag, .zone, .draining, .all, .watch, .progress]) else {
            throw Problem(.invalidRequest, "changes covers all instances; leave out tag, zone, draining, all and watch")
        }
        let limit = parameters.limit == nil ? EndpointLimits.serviceChangesDefault : try pageLimit(parameters)
        return try read(
            .coordination(.serviceChanges(service: name, limit: limit)), .children(key), parameters,
            PendingReply(.coordination(.serviceChanges(name: name)), key, request))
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

    /// Returns `nil` for `?lease=none`.
    private func lease(of parameters: QueryParameters) throws(Problem) -> LeaseID? {
        if parameters.owner == .permanent { return nil }
        guard case .lease(let lease) = parameters.owner else {
            throw Problem(
                .invalidRequest,
                "only the owning lease can change an instance: send ?lease=ID, or ?lease=none for a permanent one")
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
