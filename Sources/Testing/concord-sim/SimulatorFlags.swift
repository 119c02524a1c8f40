import ConcordCommandLine
import ConcordSimulator

/// The command line of `concord-sim`.
enum SimulatorFlags {
    static let seed = OptionalFlag("seed", .integer(in: 0...Int.max), help: "Replays this seed.")
    static let seeds = OptionalFlag("seeds", .seedRange, help: "Runs these seeds; a number N means 1..N.")

    static let kind = OptionalFlag(
        "kind", .choice(of: SeedKind.allCases.map(\.rawValue)).named("KIND"),
        help: "Counts --seed and --seeds from the first seed of this kind.")
    static let trace = Switch("trace", help: "With --seed: prints what happens, one event per line.")
    static let history = OptionalFlag(
        "history", .pathOrStream, help: "With --seed: writes what the clients saw, for concord-jepsen check.")
    static let faults = OptionalFlag(
        "faults", .anyText, help: "With --seed: keeps only the planned faults with these numbers, or none.")
    static let without = OptionalFlag(
        "without", .list(of: .choice(of: FaultClass.allCases.map(\.rawValue)).named("CLASS")),
        help: "With --seed: disables these fault classes.")
    static let clients = OptionalFlag(
        "clients", .integer(in: 1...1000), help: "With --seed: at most this many clients.")
    static let faulty = OptionalFlag("faulty", .duration(), help: "With --seed: limits the fault phase to this.")

    static let jobs = Flag("jobs", short: "j", .integer(in: 1...64), default: "2", help: "Seeds to run in parallel.")
    static let append = OptionalFlag("append", .pathOrStream, help: "Appends the totals to this CSV file.")
    static let shapes = Switch("shapes", help: "Prints how often each route had each parameter, header and member.")
    static let stop = Switch("stop-at-first", help: "Stops at the first seed that fails, and does not shrink it.")

    static let program = CommandDeclaration(
        "concord-sim",
        summary: "Simulates whole clusters in virtual time under random faults, one run per seed.",
        discussion: """
            Members run the production Raft, storage and state code. Each seed picks the cluster size, the \
            clients and up to eight fault classes. At the end, a quorum is healed and must serve requests. \
            A seed always gives the same run. A failing run is shrunk and printed as a command. Exit codes: \
            0 success; 1 a seed failed, or coverage was too low; 2 invalid command line. \
            Kinds of seeds, a billion each: \(SeedKind.allCases.map(\.rawValue).joined(separator: ", ")). \
            Classes of faults: \(FaultClass.allCases.map(\.rawValue).joined(separator: ", ")).
            """,
        version: Release.version,
        flags: [seed, seeds, kind, trace, history, faults, without, clients, faulty, jobs, append, shapes, stop],
        examples: [
            .init("--seeds 2000", "The first two thousand seeds"),
            .init("--seeds 10000..19999 --jobs 4 --append totals.csv", "Ten thousand others, on four cores"),
            .init("--kind mixed --seeds 1000", "Clients of all protocols on the same members, with tokens"),
            .init("--kind bad-world --seeds 1000", "Links are narrow and disks slow"),
            .init("--seed 4711 --trace", "What happens in one of them"),
            .init("--seed 4711 --faults 3,8 --faulty 900ms", "The same with two of its faults"),
        ])
}

extension ValueParser where Value == ClosedRange<UInt64> {
    static var seedRange: ValueParser<ClosedRange<UInt64>> {
        let seedsMax: UInt64 = 1_000_000_000
        return ValueParser(
            placeholder: "A..B",
            expectation: "a number of seeds or a range such as 1..2000, with at most a billion seeds"
        ) { text in
            let ends = text.split(separator: ".", omittingEmptySubsequences: false).map { UInt64($0) }
            switch ends.count {
            case 1: if let last = ends[0], 1...seedsMax ~= last { return 1...last }
            case 3:
                if text.contains(".."), let first = ends[0], let last = ends[2], first <= last,
                    last - first < seedsMax
                {
                    return first...last
                }
            default: break
            }
            return nil
        }
    }
}
