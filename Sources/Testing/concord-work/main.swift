import ConcordCommandLine
import Foundation

let arguments = Array(CommandLine.arguments.dropFirst())
switch Program.start(WorkFlags.program, arguments: arguments, environment: [:]) {
case .run(let parsed): end(run(parsed))
case .exit(let code): end(code)
}

func end(_ code: ExitCode) -> Never {
    exit(Program.finish("concord-work", code: code.rawValue))
}

func run(_ parsed: ParsedArguments) -> ExitCode {
    guard let workload = FixedWork(rawValue: parsed[WorkFlags.workload]) else { return .usage }
    do throws(WorkFailure) {
        let operations = try workload.run(
            count: parsed[WorkFlags.count], keys: parsed[WorkFlags.keys] ?? workload.defaultKeys,
            observers: parsed[WorkFlags.observers])
        StandardStream.output.write("\(operations) operations\n")
        return .success
    } catch {
        StandardStream.error.write("concord-work: \(workload.rawValue): \(error.reason)\n")
        return .failure
    }
}

enum WorkFlags {
    static let workload = Argument(
        "workload", .choice(of: FixedWork.allCases.map(\.rawValue)), help: "The kind of work.")
    static let count = Argument(
        "count", .integer(in: 0...10_000_000), help: "Operations after the setup, rounded up to whole turns or images.")
    static let keys = OptionalFlag(
        "keys", .integer(in: 1...100_000), help: "Keys in the state; by default 1,000, or 10,000 in an image.")
    static let observers = Flag(
        "observers", .integer(in: 0...61), default: "0", help: "Observers beside the three voters.")

    static let program = CommandDeclaration(
        "concord-work",
        summary: "Does a fixed amount of a member's work on one thread, for counting instructions and for profiling.",
        discussion: """
            Requests pass through the production front end, gateway and three replicas, without clocks, sockets \
            or disks. An operation is one request or, for an image, one node with its history. The setup does not \
            depend on the count, so the difference between two runs is the cost of the additional operations.
            """,
        arguments: [workload, count], flags: [keys, observers],
        examples: [.init("put 6400", "A hundred turns of 64 writes"), .init("image-read 20000", "Two images")])
}
