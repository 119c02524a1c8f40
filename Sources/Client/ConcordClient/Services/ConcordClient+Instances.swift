package import ConcordAPI
import ConcordModel

extension ConcordClient {
    /// Registers an instance until it is removed, without a lease. Adding it again replaces the registration, and
    /// keeps the status of the checks that are unchanged.
    /// - Parameters:
    ///   - checks: up to eight, none of them local.
    ///   - removeAfter: the cluster removes the instance once a check has been `failing` for this long.
    /// - Throws: `invalidRequest` if the members may not probe a target; `conflict` if a lease owns the instance;
    ///   `invalidArgument`; or a common error (see `ConcordClient`).
    @discardableResult
    public func addInstance(
        _ instance: ServiceInstance, to service: String, checks: [ServiceCheck] = [], removeAfter: Duration? = nil
    ) async throws(ConcordError) -> ServiceRegistration {
        ServiceRegistration(try await add(instance, to: service, checks: checks, removeAfter: removeAfter))
    }

    /// Removes a permanent instance.
    /// - Throws: `notFound`; `conflict` if a lease owns the instance; or a common error.
    public func removeInstance(_ id: String, from service: String) async throws(ConcordError) {
        var target = try RequestTarget(service: service, instance: id)
        target.add("lease", RegistrationRequest.noLease)
        let request = TransportRequest(method: "DELETE", target: target.text)
        _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: true))
    }

    /// Takes an instance out of the list, or puts it back. A leased instance drains until it has a new lease.
    /// - Throws: `notFound`; `conflict` if the instance has just been replaced; or a common error.
    public func setDraining(_ isDraining: Bool, instance id: String, of service: String) async throws(ConcordError) {
        let target = try RequestTarget(service: service, instance: id).text
        guard let instance = try await executor.allInstances(of: service).instances.first(where: { $0.id == id }) else {
            throw ConcordError(.notFound, detail: "\(service) has no instance \(id)")
        }
        let body = JSONDocument.encode(DrainRequest(draining: isDraining))
        _ = try await send(.json("PUT", "\(target)/drain?lease=\(instance.lease)", body))
    }

    /// Sets the status of a check that was registered as `ServiceCheck.reported`, and restarts its TTL.
    /// - Parameters:
    ///   - status: any but `unreachable`.
    ///   - reason: its first 256 bytes are stored if the status changes.
    /// - Throws: `notFound` if there is no such check; `conflict` if the members probe it; or a common error.
    public func report(
        _ status: HealthStatus, reason: String = "", check: String, instance id: String, of service: String
    ) async throws(ConcordError) {
        guard status != .unreachable, CheckDefinition.isName(check) else {
            throw ConcordError(
                .invalidArgument, detail: "a report needs a valid check name, and a status other than unreachable")
        }
        let target = try RequestTarget(service: service, instance: id).text + "/checks/" + check
        let request = TransportRequest.json("PUT", target, CheckResult(status, reason: reason).body)
        _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: true))
    }

    /// Returns all instances of a service with their health, including those that `resolve` hides.
    /// - Throws: a common error.
    public func registrations(of service: String) async throws(ConcordError) -> [ServiceRegistration] {
        try await executor.allInstances(of: service).instances.map(ServiceRegistration.init)
    }

    package func allInstances(of service: String, tag: String?, zone: String?) async throws(ConcordError)
        -> ServiceDocument
    {
        try await executor.allInstances(of: service, tag: tag, zone: zone)
    }

    package func add(_ instance: ServiceInstance, to service: String, checks: [ServiceCheck], removeAfter: Duration?)
        async throws(ConcordError) -> InstanceDocument
    {
        try instance.check()
        try ServiceCheck.validate(checks)
        guard !checks.contains(where: \.isLocal) else {
            throw ConcordError(.invalidArgument, detail: "only withRegistration can run a local check")
        }
        var document = instance.request(lease: RegistrationRequest.noLease, checks: checks)
        document.removeAfter = removeAfter?.requestText
        let target = try RequestTarget(service: service, instance: instance.id).text
        let call = RequestExecutor.Call(request: .json("PUT", target, JSONDocument.encode(document)), isWrite: true)
        return try await executor.run(call).decode(InstanceDocument.self)
    }
}

extension RequestExecutor {
    /// Reads a service's instances, whether they are listed or not.
    func allInstances(of service: String, tag: String? = nil, zone: String? = nil) async throws(ConcordError)
        -> ServiceDocument
    {
        var target = try RequestTarget(service: service)
        if let tag { target.add("tag", tag) }
        if let zone { target.add("zone", zone) }
        target.add("all")
        let request = TransportRequest(method: "GET", target: target.text)
        return try await run(Call(request: request, isWrite: false)).decode(ServiceDocument.self)
    }
}
