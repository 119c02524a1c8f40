import ConcordAPI

extension ConcordClient {
    /// Keeps the instance registered while `body` runs. The instance is registered once its address and port accept
    /// connections, and re-registered if its lease is lost.
    ///
    /// If the calling task is cancelled, the instance is first marked as draining. `body` then runs for another
    /// `drain`, to serve callers with stale instance lists, before it is cancelled. When `body` exits, the instance is
    /// removed immediately.
    /// - Parameters:
    ///   - ttl: how long the instance stays registered after a crash.
    ///   - drain: the drain period, which should exceed the time callers take to refresh their instance lists.
    /// - Throws: `conflict` if another process has taken over the instance; any error thrown by `body`; or the error
    ///   with which the cluster rejected the registration.
    @discardableResult
    public func withRegistration<Result>(
        of instance: ServiceInstance, as service: String, ttl: Duration = .seconds(15), drain: Duration = .seconds(7),
        isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> sending Result
    ) async throws -> sending Result {
        try await withRegistration(
            of: instance, as: service, checks: [], ttl: ttl, drain: drain, isolation: isolation, body)
    }

    /// Keeps the instance registered while `body` runs, as the method without `checks` does, but listed only while its
    /// checks pass. Local checks start once the instance's port accepts connections, and the lease covers their silence.
    /// - Parameter checks: up to eight, of any kind.
    @discardableResult
    public func withRegistration<Result>(
        of instance: ServiceInstance, as service: String, checks: [ServiceCheck], ttl: Duration = .seconds(15),
        drain: Duration = .seconds(7), isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> sending Result
    ) async throws -> sending Result {
        try await withRegistration(
            of: instance, as: service, checks: checks, ttl: ttl, drain: drain, waitsForPort: true, isolation: isolation,
            body)
    }

    /// Keeps the instance registered as the other methods do, and passes the registration to `body`. Use this if a
    /// framework stops the server without cancelling the task: drain the registration first.
    ///
    /// ```swift
    /// let me = ServiceInstance(address: "10.0.0.7", port: 80)
    /// try await concord.withRegistration(of: me, as: "web") { registration in
    ///     try await gracefulShutdown()
    ///     await registration.drain()
    /// }
    /// ```
    @discardableResult
    public func withRegistration<Result>(
        of instance: ServiceInstance, as service: String, checks: [ServiceCheck] = [], ttl: Duration = .seconds(15),
        drain: Duration = .seconds(7), isolation: isolated (any Actor)? = #isolation,
        _ body: (ConcordRegistration) async throws -> sending Result
    ) async throws -> sending Result {
        let registrar = try registrar(of: instance, as: service, checks: checks, ttl: ttl, waitsForPort: true) { _ in }
        let registration = ConcordRegistration(registrar: registrar, drainPeriod: drain)
        return try await keep(registration, isolation: isolation) { try await body(registration) }
    }

    /// - Parameter notify: is told why the instance cannot be kept registered, and when that has ended.
    package func withRegistration<Result>(
        of instance: ServiceInstance, as service: String, checks: [ServiceCheck], ttl: Duration, drain: Duration,
        waitsForPort: Bool, notify: @escaping @Sendable (String) -> Void = { _ in },
        isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> sending Result
    ) async throws -> sending Result {
        let registrar = try registrar(
            of: instance, as: service, checks: checks, ttl: ttl, waitsForPort: waitsForPort, notify: notify)
        return try await keep(ConcordRegistration(registrar: registrar, drainPeriod: drain), isolation: isolation, body)
    }

    private func registrar(
        of instance: ServiceInstance, as service: String, checks: [ServiceCheck], ttl: Duration, waitsForPort: Bool,
        notify: @escaping @Sendable (String) -> Void
    ) throws -> Registrar {
        try instance.check()
        try ServiceCheck.validate(checks)
        return Registrar(
            leases: leases, instance: instance, service: service, checks: checks, ttl: ttl, waitsForPort: waitsForPort,
            target: try RequestTarget(service: service, instance: instance.id).text, notify: notify)
    }

    private func keep<Result>(
        _ handle: ConcordRegistration, isolation: isolated (any Actor)?, _ body: () async throws -> sending Result
    ) async throws -> sending Result {
        let registrar = handle.registrar
        defer { registrar.progress.advance(to: .ended) }
        let handover = try await withoutActuallyEscaping(body) { body in
            let task = Task {
                // The task inherits the actor's isolation only if it captures `isolation`.
                defer { _ = isolation }
                return TransferBox(try await body())
            }
            let registration = Task.detached { () async -> ConcordError? in
                let error = await registrar.run()
                if error != nil { task.cancel() }
                return error
            }
            let outcome = await withTaskCancellationHandler {
                await task.result
            } onCancel: {
                Task.detached {
                    await handle.drain()
                    task.cancel()
                }
            }
            registration.cancel()
            if let error = await registration.value { throw error.withBodyOutcome(outcome) }
            return try outcome.get()
        }
        return handover.take()
    }
}

extension ConcordError {
    fileprivate func withBodyOutcome<Value>(_ outcome: Result<Value, any Error>) -> ConcordError {
        let bodyOutcome: BodyOutcome =
            switch outcome {
            case .success: .returned
            case .failure(let error): .threw(error)
            }
        return ConcordError(
            code, status: status, detail: detail, node: node, path: path, outcomeUnknown: outcomeUnknown,
            position: position, bodyOutcome: bodyOutcome)
    }
}
