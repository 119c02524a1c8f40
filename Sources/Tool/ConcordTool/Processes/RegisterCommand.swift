import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension ToolDeclaration {
    static let port = Flag(
        required: "port", short: "p", environment: "PORT", .port(), help: "The port that the instance listens on.")
    static let address = OptionalFlag(
        "address", .text.named("ADDRESS"),
        help:
            "The address to advertise. Defaults to that of the agent's machine, or the local address used to reach the cluster."
    )
    static let instanceID = OptionalFlag(
        "id", .text.named("ID"), help: "The instance id, unique within the service. Defaults to ADDRESS:PORT.")
    static let tags = OptionalFlag("tag", .list(of: .text.named("TAG")), help: "Tags for filtering instances.")
    static let ownZone = OptionalFlag("zone", .text.named("ZONE"), help: "The zone that the instance runs in.")
    static let weight = Flag(
        "weight", .integer(in: 1...1_000_000), default: "1", help: "The instance's relative load-balancing weight."
    )
    static let metadata = OptionalFlag("meta", .assignments, help: "Data for callers. It can be repeated.")
    static let instanceFlags: [any FlagProtocol] = [instanceID, tags, ownZone, weight, metadata]
    static let registrationTTL = Flag(
        "ttl", .duration(in: .seconds(1)...(.seconds(86_400))), default: "15s",
        help: "How long the instance stays registered if this machine crashes.")
    static let drain = Flag(
        "drain", .duration(in: .zero...(.seconds(3600))), default: "7s",
        help: "How long to delay SIGTERM after unlisting the instance, so that callers can move away.")

    static let register = CommandDeclaration(
        "register", summary: "Keeps an instance registered while a command runs, and checks its health from here.",
        discussion: """
            The instance is registered once its port accepts connections, and deregistered when the command exits. On \
            SIGTERM, the instance is first removed from listings, and the signal is forwarded after --drain. A second \
            signal is forwarded immediately. Otherwise, exit codes and signals work as in 'concord lock'.

            With checks, the instance is listed only while all of them pass, and each change is printed to standard \
            error. Each of the first four --check flags can be repeated. With a check, the command is optional: \
            concord then registers at once, and runs until a signal arrives. To have the members check an instance \
            with nothing running beside it, use 'concord service add'.
            """,
        arguments: [
            serviceName,
            OptionalArgument(command.declaration.name, .text, help: "The command to run, and its arguments."),
        ],
        flags: [port, address] + instanceFlags + [registrationTTL, drain] + probeFlags + [checkCommand] + scheduleFlags,
        examples: [
            .init("service register web --port 8080 -- ./server", "Register a server while it runs"),
            .init("service register web --port 8080 --zone a --tag blue -- ./server", "Add a zone and a tag"),
            .init("service register web --port 8080 --check-http /health -- ./server", "List it only while it answers"),
            .init("service register db --port 5432 --check-command pg_isready", "Check a server that runs already"),
        ])
}

extension Tool {
    /// Runs the command in `words` and registers it as a service instance.
    /// - Returns: the exit code of this process.
    func register(_ words: [String]) async throws(ConcordError) -> Int32 {
        let service = parsed[ToolDeclaration.serviceName]
        let checks = try localChecks(of: try await instance())
        let nothing =
            words.isEmpty && checks.isEmpty ? "give a command after '--', or a check such as --check-tcp" : nil
        if let mistake = nothing ?? mistakeInChecks(hasCommands: parsed[ToolDeclaration.checkCommand] != nil) {
            _ = failUsage(mistake)
            return Tool.wrapperFailure
        }
        let process = try CommandProcess()
        if words.isEmpty { return try await keepListedAlone(service, process) }
        let work = Task { await keepListed(service, words, process) }
        process.onSignal { signal in
            // Only the first SIGTERM starts a drain. Once shutdown has begun, signals are forwarded immediately.
            guard signal == SIGTERM, !work.isCancelled, !process.isTerminated else { return false }
            work.cancel()
            return true
        }
        let failure = await work.value
        if let failure, !process.hasStarted { throw failure }
        let ending = await process.waitForEnd()
        await client.endUnusedLeases(within: .seconds(1))
        if let failure { throw failure }
        if let launchError = launchError(about: ending, words[0]) { _ = fail(launchError) }
        return ending.code
    }

    /// Starts the child and keeps it registered until it exits, re-registering when the local address changes.
    /// - Returns: the registration error, if any. Invalid arguments are rejected before the child starts.
    private func keepListed(_ service: String, _ words: [String], _ process: CommandProcess) async -> ConcordError? {
        let observer = Task {
            while (try? await Task.sleep(for: Tool.addressLookupInterval)) != nil { process.wakeWaiters() }
        }
        defer { observer.cancel() }
        do {
            var next = try await instance()
            while true {
                let listed = next
                let moved: ServiceInstance? = try await client.withRegistration(
                    of: listed, as: service, checks: try localChecks(of: listed),
                    ttl: parsed[ToolDeclaration.registrationTTL],
                    drain: parsed[ToolDeclaration.drain], waitsForPort: true, notify: { note($0) }
                ) {
                    if !process.hasStarted { process.start(words, variables: []) }
                    return await withTaskCancellationHandler {
                        while await process.wait() == nil {
                            // The address lookup fails while the network is down, so try again on the next wake-up.
                            if let seen = try? await instance(after: listed), seen.address != listed.address {
                                return seen
                            }
                        }
                        return nil
                    } onCancel: {
                        process.terminate()
                    }
                }
                guard let moved else { return nil }
                guard !Task.isCancelled else { break }
                // Use the address already found: the network may have gone down again during deregistration.
                next = moved
            }
            process.terminate()
            return nil
        } catch {
            process.terminate()
            return error as? ConcordError ?? ConcordError(.invalidArgument, detail: "\(error)")
        }
    }

    /// Keeps an instance that has no command registered until a signal arrives. Its checks alone decide on its listing.
    /// - Parameter signals: is never started, and only catches the signals.
    private func keepListedAlone(_ service: String, _ signals: CommandProcess) async throws(ConcordError) -> Int32 {
        let (lookups, timer) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        let observer = Task {
            while (try? await Task.sleep(for: Tool.addressLookupInterval)) != nil { timer.yield() }
        }
        defer { observer.cancel() }
        let work = Task {
            var next: ServiceInstance? = try await instance()
            while let listed = next, signals.interruption == nil {
                next = try await client.withRegistration(
                    of: listed, as: service, checks: try localChecks(of: listed),
                    ttl: parsed[ToolDeclaration.registrationTTL], drain: parsed[ToolDeclaration.drain],
                    waitsForPort: false, notify: { note($0) }
                ) {
                    for await _ in lookups {
                        if let seen = try? await instance(after: listed), seen.address != listed.address { return seen }
                    }
                    return nil
                }
            }
        }
        signals.onSignal { signal in
            if signal == SIGTERM, !work.isCancelled { work.cancel() } else { timer.finish() }
            return true
        }
        let result = await work.result
        await client.endUnusedLeases(within: .seconds(1))
        if case .failure(let error) = result {
            throw error as? ConcordError ?? ConcordError(.invalidArgument, detail: "\(error)")
        }
        return signals.interruption.flatMap { $0 == SIGTERM ? nil : CommandProcess.Ending.killed(signal: $0).code } ?? 0
    }

    private static let addressLookupInterval = Duration.seconds(5)

    private func instance(after listed: ServiceInstance? = nil) async throws(ConcordError) -> ServiceInstance {
        if let given = parsed[ToolDeclaration.address] { return try instance(at: given) }
        let (local, endpoint) = try route()
        guard local == "::1" || local.hasPrefix("127."), endpoint.scheme == "http" else {
            return try instance(at: local)
        }
        // An agent names the address at which others reach this machine. While it restarts, the last one stays.
        let request = TransportRequest(method: "GET", target: "/livez")
        guard let reply = try? await network.send(request, to: endpoint, timeout: .seconds(1)) else {
            return try instance(at: listed?.address ?? local)
        }
        guard let named = reply.header("Concord-Address") else { return try instance(at: local) }
        return try instance(at: named == "unknown" ? listed?.address ?? local : named)
    }

    /// Returns the instance that the flags describe.
    func instance(at address: String) throws(ConcordError) -> ServiceInstance {
        var instance = ServiceInstance(
            address: address, port: Int(parsed[ToolDeclaration.port]), zone: parsed[ToolDeclaration.ownZone],
            id: parsed[ToolDeclaration.instanceID])
        instance.tags = Set(parsed[ToolDeclaration.tags] ?? [])
        instance.weight = parsed[ToolDeclaration.weight]
        instance.metadata = parsed[ToolDeclaration.metadata] ?? [:]
        return instance
    }

    /// Returns the local address that routes to the first routable endpoint.
    private func route() throws(ConcordError) -> (local: String, to: ConcordEndpoint) {
        for endpoint in client.endpoints {
            if let address = CommandCalls.localAddress(towards: endpoint.host, endpoint.port) {
                return (address, endpoint)
            }
        }
        throw ConcordError(.unreachable, detail: "this machine has no route to the cluster; specify --address")
    }
}
