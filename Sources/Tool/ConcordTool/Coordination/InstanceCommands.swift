import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

extension ToolDeclaration {
    static let givenAddress = Flag(
        required: "address", .text.named("ADDRESS"), help: "The instance's IP address or host name.")
    static let removeAfter = OptionalFlag(
        "remove-after", duration(in: HealthLimits.removeAfterMilliseconds),
        help: "Remove the instance once a check has been failing for this long.")
    static let instance = Argument("ID", .text.named("ID"), help: "The instance id, as shown by 'service list --all'.")
    static let undo = Switch("undo", help: "End the drain, so that the instance is listed again.")

    static let addInstance = CommandDeclaration(
        "add", summary: "Registers an instance until it is removed, with checks that the members run.",
        discussion: """
            The instance is listed while all its checks pass. The members probe only addresses that their \
            --probe-allow permits. Each of the first three --check flags can be repeated. Adding an instance again \
            replaces it, and keeps the status of unchanged checks.
            """,
        arguments: [serviceName],
        flags: [givenAddress, Flag(required: "port", short: "p", .port(), help: "The instance's port.")]
            + instanceFlags + probeFlags + scheduleFlags + [removeAfter],
        examples: [
            .init("service add db --address 10.0.0.7 --port 5432 --check-tcp 5432", "Add a database"),
            .init("service add web --address 10.0.0.8 --port 80 --check-http /health", "Add a web server"),
        ],
        advice: [
            "--check-command": "members never run commands, but 'concord service register' does",
            "--ttl": "an added instance has no lease, but one of 'concord service register' has",
        ])

    static let drainInstance = CommandDeclaration(
        "drain", summary: "Takes an instance out of the list, but keeps it registered.",
        discussion: "An instance under a lease is listed again once it registers under a new one, as after a restart.",
        arguments: [serviceName, instance], flags: [undo],
        examples: [
            .init("service drain db 10.0.0.7:5432", "Unlist it for maintenance"),
            .init("service drain db 10.0.0.7:5432 --undo", "List it again"),
        ])

    static let removeInstance = CommandDeclaration(
        "remove", summary: "Removes an instance that was added.",
        discussion: "An instance under a lease would register again. Drain it, or stop its process.",
        arguments: [serviceName, instance], examples: [.init("service remove db 10.0.0.7:5432", "Remove it")])
}

extension Tool {
    func addInstance() async throws(ConcordError) -> ExitCode {
        if let mistake = mistakeInChecks(hasCommands: false) { return failUsage(mistake) }
        let service = parsed[ToolDeclaration.serviceName]
        let instance = try instance(at: parsed[ToolDeclaration.givenAddress])
        let added: InstanceDocument
        do {
            added = try await client.add(
                instance, to: service, checks: probedChecks(of: instance),
                removeAfter: parsed[ToolDeclaration.removeAfter])
        } catch {
            guard error.code == .invalidArgument else { throw error }
            return failUsage(error.detail)
        }
        let isWaiting = added.status.flatMap(HealthStatus.init)?.isGood == false
        let remark = added.draining ? "; it is still draining" : isWaiting ? "; it is listed once its checks pass" : ""
        console.print(
            isJSON ? ToolJSON.inertText(of: added) : Tool.sanitized("added \(instance.id) to \(service)\(remark)"))
        return .success
    }

    func drainInstance() async throws(ConcordError) {
        let isDraining = !parsed[ToolDeclaration.undo]
        try await client.setDraining(
            isDraining, instance: parsed[ToolDeclaration.instance], of: parsed[ToolDeclaration.serviceName])
        confirm(isDraining ? "draining" : "undrained")
    }

    func removeInstance() async throws(ConcordError) {
        let (service, id) = (parsed[ToolDeclaration.serviceName], parsed[ToolDeclaration.instance])
        do {
            try await client.removeInstance(id, from: service)
        } catch {
            if error.code == .notFound {
                throw ConcordError(.notFound, status: error.status, detail: "\(service) has no instance \(id)")
            }
            guard error.code == .conflict,
                let lease = try? await client.registrations(of: service).first(where: { $0.instance.id == id })?.lease
            else { throw error }
            throw ConcordError(
                .conflict, status: error.status,
                detail: "\(id) belongs to a running process: drain it, or stop the process that "
                    + "'concord lease show \(lease)' names")
        }
        confirm("removed")
    }

    private func confirm(_ change: String) {
        let (service, id) = (parsed[ToolDeclaration.serviceName], parsed[ToolDeclaration.instance])
        console.print(
            isJSON
                ? ToolJSON.inertText(of: ["service": service, "instance": id, "change": change])
                : Tool.sanitized("\(id) of \(service): \(change)"))
    }
}
