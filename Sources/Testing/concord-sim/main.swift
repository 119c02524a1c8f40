import ConcordCommandLine
import ConcordSimulator
import ConcordSimulator
import Foundation

let arguments = Program.arguments
let environment = ProcessInfo.processInfo.environment
if arguments.contains("--explore") {
    end(explore(arguments.filter { $0 != "--explore" }, environment: environment))
}
if arguments.contains("--distances") {
    end(distances(arguments.filter { $0 != "--distances" }, environment: environment))
}
switch Program.start(SimulatorFlags.program, arguments: arguments, environment: environment) {
case .run(let parsed): end(run(parsed))
case .exit(let code): end(code)
}

func end(_ code: ExitCode) -> Never {
    exit(Program.finish("concord-sim", code: code.rawValue))
}

/// Runs one seed or a range of seeds, depending on the flags.
func run(_ parsed: ParsedArguments) -> ExitCode {
    let (seed, seeds) = (parsed[SimulatorFlags.seed].map { UInt64($0) }, parsed[SimulatorFlags.seeds])
    let kind = parsed[SimulatorFlags.kind].flatMap(SeedKind.init(rawValue:))
    guard kind == nil || seed ?? seeds?.upperBound ?? 0 < SeedKind.seedsCount else {
        return refuse("a seed of a billion or more has its own kind, so leave --kind out")
    }
    let first = kind?.seeds.lowerBound ?? 0
    return switch (seed, seeds) {
    case (let seed?, nil): OneSeed(parsed, seed: first + seed).run()
    case (nil, let seeds?):
        hasSingleSeedFlags(parsed)
            ? refuse("--trace, --history, --faults, --without, --clients and --faulty require --seed N")
            : Swarm(parsed, seeds: first + seeds.lowerBound...first + seeds.upperBound).run()
    default: refuse("give either --seed N or --seeds A..B")
    }
}

func hasSingleSeedFlags(_ parsed: ParsedArguments) -> Bool {
    parsed[SimulatorFlags.trace] || parsed[SimulatorFlags.history] != nil || parsed[SimulatorFlags.faults] != nil
        || parsed[SimulatorFlags.without] != nil || parsed[SimulatorFlags.clients] != nil
        || parsed[SimulatorFlags.faulty] != nil
}

func refuse(_ what: String) -> ExitCode {
    StandardStream.error.write("concord-sim: \(what); see concord-sim --help\n")
    return .usage
}
