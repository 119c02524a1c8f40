import ConcordCommandLine

/// The command line of `concord-jepsen run`.
enum RunDeclaration {
    static let workload = Flag(
        "workload", short: "w", .name(of: Workloads.names), default: "register",
        help: "The client operations to run and check.")
    static let nemesis = Flag(
        "nemesis", short: "n", .list(of: .name(of: ["none"] + NemesisKind.names)), default: "none",
        help: "The faults to inject; separate several kinds with commas.")
    static let time = Flag(
        "time", short: "t", .duration(in: .seconds(1)...(.seconds(86_400))), default: "60s",
        help: "How long clients work and faults happen.")
    static let seed = OptionalFlag(
        "seed", .integer(in: 0...Int.max),
        help: "Seeds the choice of requests and faults; random by default.")
    static let store = OptionalFlag(
        "store", .path("DIR"), help: "A new or empty directory for the results; by default a new one below ./store.")
    static let target = Flag(
        "target", .path("NAME"), default: "concord",
        help: "The system to test: concord, etcd, consul or the path of an adapter.")
    static let oldProgram = OptionalFlag(
        "old-concordd", .path("PATH"), help: "The older server that the 'upgrade' fault starts from.")
    static let members = Flag("members", .integer(in: 1...9), default: "3", help: "How many members.")
    static let program = OptionalFlag(
        "concordd", .path("PATH"), help: "The server to test; by default the one beside this program.")
    static let tool = OptionalFlag(
        "concord", .path("PATH"),
        help: "The tool that runs the workloads 'jobs' and 'schedule'; by default the one beside this program.")
    static let shapes = OptionalFlag(
        "shapes", .list(of: .name(of: JobShape.ofJobs.map(\.rawValue))),
        help: "The shapes of job in the workload 'jobs', such as timeout,python; by default all.")
    static let library = OptionalFlag(
        "library", .path("NAME"),
        help: "The client library to drive: swift, python, python-asyncio, go or the path of a program.")
    static let clients = OptionalFlag(
        "clients", .integer(in: 1...200),
        help: "How many clients; by default 10, 22 for jobs, 5 for schedule, 30 for mix, or 3 to 12 for a library.")
    static let rate = Flag(
        "rate", .integer(in: 1...100_000), default: "400",
        help: "Operations per second, across all clients.")
    static let operationsMin = Flag(
        "operations-min", .integer(in: 0...Int.max), default: "0",
        help: "A run goes on, for up to four times --time, until it has completed this many operations.")

    static let endpoints = OptionalFlag(
        "endpoints", .list(of: .url),
        help: "Tests this running cluster instead of starting one; one URL for each member.")
    static let prefix = Flag(
        "prefix", nodePath, default: "/", help: "With --endpoints: the existing node in which the run creates its own.")
    static let neededToken =
        "a token with kv:write below --prefix; lock also needs kv:admin, locks:write and leases:write"
    static let tokenFile = OptionalFlag(
        "token-file", environment: "CONCORD_TOKEN_FILE", .path(), help: "With --endpoints: \(neededToken).")
    static let caFile = OptionalFlag(
        "ca-file", environment: "CONCORD_CA_FILE", .path(), help: "With --endpoints: the authorities that verify https."
    )
    static let fault = OptionalFlag(
        "fault", .path("COMMAND"),
        help: "With --endpoints: a shell command that harms the member in $MEMBER_INDEX, $MEMBER_HOST and $MEMBER_URL.")
    static let heal = OptionalFlag("heal", .path("COMMAND"), help: "A shell command that undoes --fault.")

    static let localFlags: [any FlagProtocol] = [nemesis, target, members, program, oldProgram, tool, shapes, library]
    static let remoteFlags: [any FlagProtocol] = [endpoints, prefix, tokenFile, caFile, fault, heal]

    /// Workloads put paths into URLs without encoding them.
    private static let nodePath = ValueParser<String>(
        placeholder: "PATH", expectation: "a path of ASCII letters, digits, '-' and '_', such as /tests"
    ) { text in
        let isPlain = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/-_".contains($0)) }
        return isPlain && text.hasPrefix("/") ? "/" + text.split(separator: "/").joined(separator: "/") : nil
    }

    static let command = CommandDeclaration(
        "run", summary: "Runs a cluster, injects faults and checks what clients saw.",
        discussion: """
            Starts members on this machine, which reach each other through a proxy. \
            Finally, all faults are healed and everything is read again. DIR/history.jsonl holds what clients saw and \
            what was done to the members; 'concord-jepsen check --workload' checks it again.

            'concord-jepsen list' shows the workloads and faults. Faults that this machine cannot do are skipped.
            """,
        flags: [
            workload, nemesis, time, seed, store, target, members, program, oldProgram, tool, shapes, library, clients,
            rate, operationsMin,
            JepsenDeclaration.seconds,
        ] + remoteFlags,
        examples: [
            .init("run --store /tmp/run1", "Registers for a minute, without faults"),
            .init("run --endpoints http://10.0.0.1:7400,http://10.0.0.2:7400", "The same on a cluster that is running"),
            .init(
                "run --nemesis kill,partition --time 5m --seed 7 --store /tmp/run2",
                "Members die while the network fails"),
            .init(
                "run --workload lock --nemesis pause --store /tmp/run3", "Locks with stalled holders and paused members"
            ),
        ])
}

extension ValueParser where Value == String {
    /// A choice among too many words to show in the help's flag column.
    static func name(of words: [String]) -> ValueParser<String> {
        ValueParser(placeholder: "NAME", expectation: "one of " + words.joined(separator: ", ")) {
            words.contains($0) ? $0 : nil
        }
    }
}
