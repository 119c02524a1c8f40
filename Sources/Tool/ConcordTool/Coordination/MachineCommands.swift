import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let machineName = Argument("NAME", .text.named("NAME"), help: "The machine's name.")

    static let machines = CommandDeclaration(
        "machines", summary: "Shows the machines with agents, and says that one is gone.",
        subcommands: [
            CommandDeclaration(
                "list", summary: "Lists the machines, and whether each is alive, silent, stopped or has left.",
                examples: [.init("machines list", "See which agents are missing")]),
            CommandDeclaration(
                "leave", summary: "Unlists a machine's instances at once, even in panic.",
                discussion: """
                    Its sessions end when its lease runs out. If its agent still runs, the machine joins again.
                    """,
                arguments: [machineName], examples: [.init("machines leave web7", "Give up a machine that has died")]),
        ])
}

extension Tool {
    func manageMachines() async throws(ConcordError) -> ExitCode {
        guard parsed.command.last == "list" else {
            let target = "/v1/machines/\(URLComponent.encoded(parsed[ToolDeclaration.machineName]))/leave"
            let reply = try await client.send(TransportRequest(method: "POST", target: target))
            if isJSON { console.print(ToolJSON.text(of: try Tool.decode(MachineChangeDocument.self, reply))) }
            return .success
        }
        let list = try await request(MachineListDocument.self, "GET", "/v1/machines")
        guard !isJSON else {
            console.print(ToolJSON.text(of: list))
            return .success
        }
        var table = TextTable([
            ("NAME", .left), ("ADDRESS", .left), ("STATE", .left), ("SINCE", .left), ("INSTANCES", .right),
            ("BUILD", .left),
        ])
        for machine in list.machines {
            table.append(
                [
                    machine.name, machine.address, machine.departure ?? machine.status,
                    Tool.time(machine.sinceMilliseconds), "\(machine.instances)", machine.agent?.build ?? "-",
                ].map(Tool.sanitized))
        }
        console.write([UInt8](table.text(console.style).utf8))
        for machine in list.machines {
            for fault in machine.agent?.faults ?? [] { console.print(Tool.sanitized("\(machine.name): \(fault)")) }
        }
        return .success
    }
}
