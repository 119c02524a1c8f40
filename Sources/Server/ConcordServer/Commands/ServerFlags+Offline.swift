internal import ConcordCommandLine
internal import ConcordLinux
internal import ConcordText

// The offline commands of `concordd`: `restore` and `verify`.

extension ServerFlags {
    static let from = Flag(
        required: "from", .pathOrStream,
        help:
            "the backup: a file written by 'concord snapshot save', '-' for standard input, or the data directory of "
            + "a stopped member")
    static let oldData = OptionalFlag(
        "old-data", .path(),
        help: "the data directory of a stopped member of the old cluster; what its tokens have lost since the backup "
            + "stays lost")
    static let oldTokens = OptionalFlag(
        "old-tokens", .choice(of: ["revoke", "revive"]),
        help: "whether tokens and roles lose what they lack in --old-data; by default they do, and a restore asks if "
            + "that directory is of another restore")
    static let newName = Flag(
        "name", environment: "CONCORD_NAME", memberName, default: "concord",
        help: "the new member's name; kept in the data directory")
    static let takeOver = Switch("take-over", help: "replace the old cluster, whose members then stop for good")
    static let drill = Switch("drill", help: "make a copy that stops no member, and turns no client away")
    static let leaseWait = OptionalFlag(
        "lease-wait", .duration(),
        help: "how long a takeover waits for the old cluster's leases to end; by default the longest TTL in the "
            + "backup that is at most 3m, and at least 15s")
    static let raiseRevision = OptionalFlag(
        "raise", .integer(in: 1...(1 << 52)),
        help: "begin revisions and fencing tokens at least this far above the backup's; needed only if the old "
            + "cluster's were raised after the backup, by this flag or by an import")
    static let raiseEpoch = OptionalFlag(
        "raise-epoch", .integer(in: 1...(1 << 52)), help: "the same for the epoch (Raft's term)")
    static let dumpLog = Switch(
        "dump-log",
        help: "print the log entries to standard output as JSON lines, and the report to standard error")
    static let json = Switch("json", help: "print the report as one JSON document")

    static let restore = CommandDeclaration(
        "restore", summary: "Creates the data directory of a new cluster from a backup.",
        discussion: """
            The new cluster has one member, with a new id. Start it with 'concordd serve --data DIR', then let others \
            join it. It contains all client data, and still deduplicates retries of requests made before the backup. \
            Its revision and epoch follow from the clock, and are above those of the old cluster and of earlier \
            restores. It has no earlier history.

            If the old cluster has lost its majority and no backup is recent enough, pass a surviving member's data \
            directory to --from. It may lack the latest acknowledged writes and include some unacknowledged ones. If \
            several survive, choose the one with the highest epoch at the log's end, then the highest index; 'concordd \
            verify' shows both.

            DIR must be empty or missing. Give either --take-over or --drill. A takeover is refused while the old \
            cluster answers with a quorum. Old members that return later stop as soon as they meet the new cluster.
            """,
        flags: [
            from, oldData, oldTokens, takeOver, drill, leaseWait, data, newName, peerListen, advertisePeer,
            raiseRevision,
            raiseEpoch,
        ],
        examples: [
            .init("restore --drill --from monday.snapshot --data ./drill", "a copy on this machine"),
            .init(
                "restore --take-over --from monday.snapshot --data ./a --name a --advertise-peer 10.0.0.1:7401",
                "member a, which others will reach at 10.0.0.1:7401"),
            .init("restore --take-over --from ./old/a --data ./a --name a", "restore from the last surviving member"),
        ])

    static let verify = CommandDeclaration(
        "verify", summary: "Checks the data directory of a stopped member.",
        discussion: """
            Verifies every checksum in the member record, votes, log and snapshots, and rebuilds the state from the \
            newest snapshot and the log. Nothing is changed.

            Exit codes: 0 no damage; 65 damage found, reported with file and offset; 73 a member is running on the \
            directory; 78 the directory is missing or cannot be read.

            An offline check cannot tell whether the entries after the newest snapshot were committed, so --dump-log \
            shows them as "committed": null.
            """,
        flags: [data, json, dumpLog],
        examples: [
            .init("verify --data /var/lib/concord", "check for corruption and summarize the contents"),
            .init("verify --data /var/lib/concord --dump-log", "also print every log entry"),
        ])

    static func restoreOptions(from arguments: ParsedArguments) throws(UsageError) -> RestoreCommand.Options {
        guard arguments[takeOver] != arguments[drill] else {
            throw UsageError(
                command: "concordd restore",
                .rule(
                    "give either --take-over, which replaces the old cluster for good, or --drill, which leaves it alone"
                ))
        }
        let listen = arguments[peerListen]
        let address = arguments[advertisePeer] ?? listen
        guard arguments[advertisePeer] != nil || !isWildcard(listen.host) && listen.port > 0 else {
            throw UsageError(
                command: "concordd restore",
                .rule(
                    "--peer-listen \(listen) is not an address that other members can dial: add --advertise-peer "
                        + "HOST:PORT"))
        }
        guard SocketAddress.literal(listen) != nil else {
            throw UsageError(
                command: "concordd restore",
                .rule(
                    "--peer-listen '\(listen)' is not an IP address: a member listens on an address of its own "
                        + "machine; to advertise a host name, use --advertise-peer HOST:PORT"))
        }
        try checkExpanded(arguments[data], flag: "data", command: "restore")
        let start = RestoredStart(
            listen: listen, advertised: arguments[advertisePeer], name: arguments[newName], data: arguments[data])
        return RestoreCommand.Options(
            file: arguments[from], oldData: arguments[oldData], revokes: arguments[oldTokens].map { $0 == "revoke" },
            directory: arguments[data], name: arguments[newName],
            peerAddress: "\(address)",
            takesOver: arguments[takeOver], leaseWait: arguments[leaseWait],
            revisionRaise: UInt64(arguments[raiseRevision] ?? 0), epochRaise: UInt64(arguments[raiseEpoch] ?? 0),
            start: start)
    }

    static func verifyOptions(from arguments: ParsedArguments) -> VerifyCommand.Options {
        VerifyCommand.Options(
            directory: arguments[data], isJSON: arguments[json], dumpsLog: arguments[dumpLog])
    }

    private static func isWildcard(_ host: String) -> Bool { host == "0.0.0.0" || host == "::" }
}
