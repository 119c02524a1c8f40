import ConcordModel
import ConcordServiceFiles

/// Fuzzes what an agent reads: a member's view of its machine, and a service file, as JSON and as HCL. A refusal names a
/// line of the file, and whatever is accepted becomes a request. The rules of Consul's policies have the same readers.
func fuzz(_ input: [UInt8]) {
    do { _ = try ConsulRule.parse(input) } catch {
        precondition(error.reason.hasPrefix("line "), "a fault names no line")
    }
    if let view = try? MachineView(decoding: input) {
        precondition(input.starts(with: view.encoded), "a view has two encodings")
    }
    var view = MachineView(cluster: 0, secret: 0, lease: nil)
    view.address = "10.0.0.1"
    // These get the input's separate checks.
    let others = #"{"services": [{"name": "first"}, {"service": "second", "port": 1}]}"#
    let text = String(decoding: input, as: UTF8.self)
    // Only a view with a fleet gives the machine checks of its own.
    let fleet = MachineView.Fleet(condition: [], machinesCount: 1, isInDoubt: false)
    for (path, fleet) in [("b.json", fleet), ("b.hcl", fleet), ("b.hcl", nil)] {
        view.fleet = fleet
        var filed = FiledServices()
        let files = [SavedFile(path: "a.json", text: others), SavedFile(path: path, text: text)]
        for complaint in filed.load(files, machine: Array("box".utf8), view: view) {
            precondition((1...1 + input.count { $0 == 0x0A }).contains(complaint.line), "a refusal names no line")
        }
        for service in filed.services {
            precondition(service.key.isWellFormed && service.target.allSatisfy { $0 > 0x20 }, "a request is broken")
            precondition(service.commands.allSatisfy { service.checks.contains($0.check) }, "a command has no check")
        }
    }
}
