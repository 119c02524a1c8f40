import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let serviceName = Argument("NAME", .text.named("NAME"), help: "The service name.")
    static let optionalServiceName = OptionalArgument(
        "NAME", .text, help: "The service name. If omitted, all services are listed.")
    static let tag = OptionalFlag("tag", .text.named("TAG"), help: "List only instances with this tag.")
    static let zone = OptionalFlag("zone", .text.named("ZONE"), help: "List only instances in this zone.")
    static let draining = Switch("draining", help: "List only draining instances, which are normally hidden.")

    static let service = CommandDeclaration(
        "service", summary: "Discovers and registers service instances.",
        subcommands: [
            CommandDeclaration(
                "list", summary: "Lists the services, or the instances of one.",
                arguments: [optionalServiceName], flags: [tag, zone, draining],
                examples: [
                    .init("service list", "List the services"),
                    .init("service list web --zone a", "List the instances of 'web' in zone a"),
                    .init("service list web --draining", "List draining instances and their leases"),
                ]),
            CommandDeclaration(
                "watch", summary: "Prints a service's instances now and after each change.",
                discussion:
                    "Each line lists all instances as HOST:PORT, separated by spaces. An empty line means none.",
                arguments: [serviceName],
                examples: [.init("service watch web | ./reload-proxy.sh", "Reload a proxy on each change")]),
            register,
        ])
}

extension Tool {
    func service() async throws(ConcordError) -> ExitCode {
        switch parsed.command.last {
        case "list": try await listServices()
        case "watch": try await watchService()
        default: preconditionFailure("a declared command has no implementation")
        }
        return .success
    }

    private func listServices() async throws(ConcordError) {
        guard let name = parsed[ToolDeclaration.optionalServiceName] else {
            let list = try await request(ServiceListDocument.self, "GET", "/v1/services")
            if isJSON { return console.print(ToolJSON.text(of: list)) }
            var table = TextTable([("NAME", .left), ("INSTANCES", .right)])
            for service in list.services { table.append([Tool.sanitized(service.name), "\(service.instances)"]) }
            return console.write([UInt8](table.text(console.style).utf8))
        }
        var query: [String] = []
        if let tag = parsed[ToolDeclaration.tag] { query.append("tag=" + Tool.queryText(tag)) }
        if let zone = parsed[ToolDeclaration.zone] { query.append("zone=" + Tool.queryText(zone)) }
        if parsed[ToolDeclaration.draining] { query.append("draining") }
        let target = "/v1/services/\(Tool.encoded(name))" + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
        let service = try await request(ServiceDocument.self, "GET", target)
        if isJSON { return console.print(ToolJSON.text(of: service)) }
        var table = TextTable([
            ("ID", .left), ("ADDRESS", .left), ("ZONE", .left), ("WEIGHT", .right), ("TAGS", .left), ("LEASE", .left),
        ])
        for instance in service.instances {
            table.append([
                Tool.sanitized(instance.id), AuthorityText.text(address: instance.address, port: instance.port),
                Tool.sanitized(instance.zone ?? "-"), "\(instance.weight)",
                instance.tags.isEmpty ? "-" : Tool.sanitized(instance.tags.joined(separator: ",")), instance.lease,
            ])
        }
        console.write([UInt8](table.text(console.style).utf8))
    }

    private func watchService() async throws(ConcordError) {
        for try await instances in client.instances(of: parsed[ToolDeclaration.serviceName]) {
            if isJSON {
                console.print(ToolJSON.text(of: instances.map(InstanceOutput.init)))
            } else {
                console.print(instances.map(\.authority).joined(separator: " "))
            }
            if console.hasOutputFailed() { return }
        }
    }

    /// Percent-encodes a query value, including `&`, `=` and `+`.
    private static func queryText(_ text: String) -> String {
        encoded(text).replacing("&", with: "%26").replacing("=", with: "%3D").replacing("+", with: "%2B")
    }
}

private struct InstanceOutput: Encodable {
    var id: String
    var address: String
    var port: Int
    var zone: String?

    init(_ instance: ServiceInstance) {
        id = instance.id
        address = instance.address
        port = instance.port
        zone = instance.zone
    }
}
