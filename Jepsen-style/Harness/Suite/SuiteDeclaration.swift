import ConcordCommandLine

/// The command lines of `concord-jepsen suite` and `list`.
enum SuiteDeclaration {
    static let name = Argument("SUITE", .choice(of: ["quick", "full"]), help: "quick or full.")
    static let jobs = Flag("jobs", short: "j", .integer(in: 1...64), default: "1", help: "How many runs at a time.")
    static let only = OptionalFlag(
        "only", .list(of: .text),
        help: "Selects runs by number (7), range (1-39), workload, fault or name (lock-pause).")
    static let time = OptionalFlag(
        "time", short: "t", .duration(in: .seconds(1)...(.seconds(86_400))),
        help: "The length of each run; by default up to 10s for quick and 60s for full.")
    static let rate = Flag(
        "rate", .integer(in: 1...100_000), default: "150", help: "Operations per second in each run.")
    static let dryRun = Switch("dry-run", help: "Only print the command of each run.")

    static let command = CommandDeclaration(
        "suite", summary: "Runs every workload and every fault.",
        discussion: """
            'quick' has a short run of each workload but 'grpc'. 'full' runs each with several faults in turn, 40 random \
            pairs of faults, 'jobs' with each of its faults, slow syncs, poor links, rollbacks and the faults of agents. \
            With --library, both have the workloads and faults of that client library instead. \
            Each result is printed with the command that repeats it.
            """,
        arguments: [name],
        flags: [
            jobs, only, time, rate, RunDeclaration.operationsMin, dryRun, RunDeclaration.seed, RunDeclaration.store,
            RunDeclaration.target, RunDeclaration.library,
            RunDeclaration.program, RunDeclaration.oldProgram, RunDeclaration.tool, JepsenDeclaration.seconds,
        ],
        examples: [
            .init("suite quick", "Everything once"),
            .init("suite full --jobs 4 --seed 1", "Runs of a minute, four at a time"),
            .init("suite full --only lock,power-all", "The runs with locks or power cuts"),
            .init("suite quick --library python", "The Python library in each of its workloads"),
        ])

    static let list = CommandDeclaration(
        "list", summary: "Lists the workloads and faults, and what this machine cannot do.",
        flags: [RunDeclaration.target], examples: [.init("list --target etcd", "What works with etcd")])
}
