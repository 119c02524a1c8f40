import ConcordConsul
import ConcordModel

/// Fuzzes what an agent reads: a service file, and a member's view of its machine. A refusal names a line of the file,
/// and whatever is accepted becomes a request.
func fuzz(_ input: [UInt8]) {
    if let view = try? MachineView(decoding: input) {
        precondition(input.starts(with: view.encoded), "a view has two encodings")
    }
    do throws(ServiceFile.Failure) {
        for service in try ServiceFile(input, machine: Array("box".utf8), address: "10.0.0.1").services {
            precondition(service.key.isWellFormed && service.target.allSatisfy { $0 > 0x20 }, "a request is broken")
            precondition(service.commands.allSatisfy { !$0.arguments.isEmpty }, "a command has no program")
        }
    } catch {
        precondition((1...1 + input.count { $0 == 0x0A }).contains(error.line), "a refusal names no line")
    }
}
