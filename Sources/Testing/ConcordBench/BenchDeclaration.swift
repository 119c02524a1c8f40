package import ConcordCommandLine

/// The command line of `concord-bench`.
package enum BenchDeclaration {
    static let json = Switch("json", help: "Print the output as JSON.")
    static let server = OptionalFlag(
        "concordd", .path(), help: "Server binary for temporary clusters. Defaults to the one next to this program.")
    static let directory = OptionalFlag(
        "directory", .path("DIR"),
        help: "Directory for cluster data and disk probes. Defaults to the temporary directory.")

    static let endpoints = OptionalFlag(
        "endpoints", short: "e", environment: "CONCORD_ENDPOINTS", .list(of: .url),
        help: "Member URLs of a running cluster. If omitted, a temporary cluster is started.")
    static let caFile = OptionalFlag(
        "ca-file", environment: "CONCORD_CA_FILE", .path(), help: "The authorities that verify https endpoints.")
    static let tokenFile = OptionalFlag(
        "token-file", environment: "CONCORD_TOKEN_FILE", .path(),
        help: "A file with a token for --endpoints. It needs kv:write:/bench/ and cluster:read.")
    static let clients = Flag(
        "clients", short: "c", .list(of: .integer(in: 1...10_000)), default: "1,64,256",
        help: "Number of concurrent clients, each on its own connection. Each value gets its own run.")
    static let seconds = Flag(
        "seconds", short: "s", .integer(in: 1...3600), default: "5", help: "Duration of each run, in seconds.")
    static let valueBytes = Flag("value-bytes", .size(in: 0...(1 << 20)), default: "64", help: "Size of each value.")
    static let keys = Flag(
        "keys", .integer(in: 1...1_000_000), default: "1000", help: "Number of nodes to write or read.")
    static let threads = Flag("threads", .integer(in: 1...64), default: "1", help: "Number of load generator threads.")
    static let target = Flag(
        "target", .choice(of: ["leader", "all"]), default: "leader",
        help: "Connect clients to the leader, or spread them over all members.")
    static let local = Switch("local", help: "Use local reads instead of linearizable reads.")
    static let serverProcesses = OptionalFlag(
        "server-pids", .list(of: .integer(in: 1...Int(Int32.max))),
        help: "Server PIDs for measuring CPU time. Defaults to the local processes on the endpoints' ports.")

    static let rounds = Flag("rounds", .integer(in: 1...100_000), default: "20", help: "Number of rounds.")
    static let stop = Switch("stop", help: "Send SIGTERM instead of SIGKILL, so that the leader can hand over.")
    static let freeze = Switch("freeze", help: "Send SIGSTOP instead of SIGKILL, so that no connection closes.")
    static let writers = Flag("writers", .integer(in: 1...1000), default: "16", help: "Number of concurrent writers.")
    static let minimumWrites = Flag(
        "writes", .integer(in: 1...1_000_000), default: "1000", help: "Minimum number of acknowledged writes per round."
    )
    static let powerCut = Switch(
        "power-cut", help: "Simulate power loss by also discarding unsynced writes. Requires root.")
    static let fault = Flag(
        "fault", .choice(of: ["full", "fsync", "hang"]), default: "full",
        help: "The fault to inject into the leader's disk.")
    static let diskRounds = Flag("rounds", .integer(in: 1...1000), default: "5", help: "Number of rounds.")
    static let diskWriters = Flag("writers", .integer(in: 1...100), default: "8", help: "Number of concurrent writers.")
    static let preload = OptionalFlag(
        "preload", .path(),
        help: "Library to LD_PRELOAD into the servers. Tests/Benchmarks/no-fdatasync.c disables syncing.")

    static let upgradeWriters = Flag(
        "writers", .integer(in: 1...1000), default: "8", help: "Number of concurrent writers.")
    static let writesBetween = Flag(
        "writes", .integer(in: 1...1_000_000), default: "500",
        help: "Minimum number of acknowledged writes between member restarts.")
    static let previousBuild = Flag(
        required: "old", .path("CONCORDD"), help: "Server binary of the previous build, which the cluster starts on.")

    static let compareRounds = Flag(
        "rounds", .integer(in: 1...1000), default: "5", help: "Number of rounds. The median is reported.")
    static let compareSeconds = Flag(
        "seconds", short: "s", .integer(in: 1...3600), default: "3", help: "Duration of each run, in seconds.")
    static let work = Flag(
        "work", .list(of: .choice(of: ["put", "get", "local-get", "txn"])), default: "put,get,local-get",
        help: "The workloads to compare. txn counts each of the 100 writes of a transaction.")
    static let plot = OptionalFlag("plot", .path("FILE.svg"), help: "Also draw the results into this SVG file.")
    static let manyMembers = Flag(
        "members", .integer(in: 1...9), default: "7", help: "Number of members to compare with three.")
    static let withToken = Switch("with-token", help: "Also require a token in the cluster with TLS.")
    static let productionClients = Flag(
        "clients", short: "c", .list(of: .integer(in: 1...10_000)), default: "64",
        help: "Number of concurrent clients, each on its own connection. Each value gets its own run.")
    static let productionSeconds = Flag(
        "seconds", short: "s", .integer(in: 1...3600), default: "2", help: "Duration of each run, in seconds.")
    static let retryID = Flag(
        "retry-id", .choice(of: ["key", "client"]), default: "key",
        help: "Send Idempotency-Key, or Concord-Client as the client library does.")
    static let comparedBuild = Flag(
        required: "old", .path("CONCORDD"), help: "Server binary to compare against.")
    static let baselines = Flag(
        "peers", .list(of: .choice(of: ["etcd", "zk"])), default: "etcd",
        help: "Services to compare against: etcd, zk (ZooKeeper).")
    static let baselineScript = Flag(
        "peers-script", .path(), default: "Tests/Benchmarks/peers.sh",
        help: "Script that starts the other services. Run it once with 'install' first.")
    static let baselinePrograms = Flag(
        "peers-bin", environment: "PEERS_BIN", .path("DIR"), default: "./peers-bin",
        help: "Directory with the other services' load drivers.")

    /// The program and its commands.
    package static let program = CommandDeclaration(
        "concord-bench",
        summary: "Benchmarks a Concord cluster and checks its guarantees under real faults.",
        discussion: """
            Performance results include disk and loopback latency probes from the same run. Only compare numbers \
            measured in the same run. Exit codes: 0 success; 1 failure or a violated guarantee; 2 usage error.
            """,
        version: Release.version, flags: [json, server, directory],
        examples: [
            .init("put", "Measure writes with 1, 64 and 256 clients on a temporary cluster"),
            .init("failover --rounds 200", "Measure how long writes stall when the leader crashes"),
            .init("durability", "Check that acknowledged writes survive a crash of all members"),
        ],
        subcommands: [
            put, get, transactions, latency, call, locks, watches, idleWatches, stalledWatcher, leases, leaseExpiry,
            nodes, limits, overload, compare, compareBuilds, compareTLS, compareProduction, compareMembers, failover,
            durability, frozenLeader, rollingUpgrade, disk, snapshot, followerCatchUp,
        ])

    private static let load: [any FlagProtocol] = [
        endpoints, caFile, tokenFile, clients, seconds, valueBytes, keys, threads, target, serverProcesses,
    ]

    private static let put = CommandDeclaration(
        "put", summary: "Writes values in a closed loop.",
        discussion: "Each client sends its next write as soon as the previous one completes.",
        flags: load,
        examples: [
            .init("put --clients 256 --seconds 10", "256 clients for ten seconds"),
            .init("put --endpoints http://127.0.0.1:7400 --clients 1", "Against a running cluster"),
        ])

    private static let get = CommandDeclaration(
        "get", summary: "Reads values in a closed loop.",
        flags: load + [local],
        examples: [
            .init("get --clients 64", "Linearizable reads"),
            .init("get --local --target all", "Local reads at every member"),
        ])

    private static let transactions = CommandDeclaration(
        "txn", summary: "Writes values in transactions of 100, in a closed loop.",
        discussion: "Rates and CPU time count each write. Latencies and errors are those of whole transactions.",
        flags: load,
        examples: [.init("txn --clients 4,16,64", "Three numbers of clients")])

    private static let compare = CommandDeclaration(
        "compare", summary: "Compares Concord with etcd or ZooKeeper in alternating rounds.",
        discussion: """
            Each service runs three local members with its default, durable settings and gets the same clients, values \
            and keys. Requests go to the leader, and the median of the rounds is reported. The other services come \
            from Debian packages and use their native clients. To fetch and build them, run: Tests/Benchmarks/peers.sh \
            install
            """,
        flags: [
            compareRounds, compareSeconds, clients, valueBytes, keys, threads, work, baselines, baselineScript,
            baselinePrograms, plot,
        ],
        examples: [.init("compare --peers etcd --clients 1,64,256", "Compare with etcd, as a Markdown table")])

    private static let compareBuilds = CommandDeclaration(
        "compare-builds", summary: "Compares this build with another in alternating rounds.",
        discussion: """
            Runs two local three-member clusters, one with --concordd and one with --old, using the same clients, \
            values and keys. Requests go to the leader, and the median of the rounds is reported. See \
            Tests/EndToEnd/build-release for how to build an older commit.
            """,
        flags: [compareRounds, compareSeconds, clients, valueBytes, keys, threads, work, comparedBuild, plot],
        examples: [
            .init("compare-builds --old /tmp/previous/concordd --work put,get", "Compare writes and reads")
        ])

    private static let compareTLS = CommandDeclaration(
        "compare-tls", summary: "Measures the cost of TLS and tokens in alternating rounds.",
        discussion: """
            Runs two local three-member clusters. One uses TLS on both ports, and the other uses none. \
            Needs the concord program next to the server.
            """,
        flags: [compareRounds, compareSeconds, clients, valueBytes, keys, threads, work, withToken, plot],
        examples: [.init("compare-tls --clients 64 --work put,get", "Compare writes and reads")])

    private static let compareProduction = CommandDeclaration(
        "compare-production", summary: "Compares the CPU time of production requests with that of plain ones.",
        discussion: """
            Runs two local three-member clusters in alternating rounds. One has TLS on both ports, a token with a \
            limited role and a guard on another path, and its writes have If-Match and a retry id. The other has none \
            of these. Exits with 1 if a request is refused, as it is with status 429 after a million idempotency \
            keys. Needs the concord program next to the server.
            """,
        flags: [compareRounds, productionSeconds, productionClients, valueBytes, keys, threads, retryID, plot],
        examples: [.init("compare-production --retry-id client", "With the retry ids of the client library")])

    private static let compareMembers = CommandDeclaration(
        "compare-members", summary: "Compares the write rate of a larger cluster with that of three members.",
        discussion: """
            Runs two local clusters in alternating rounds. All members share this machine's processors and disk, so the \
            result shows the total work of a write rather than the capacity of separate machines.
            """,
        flags: [manyMembers, compareRounds, compareSeconds, growthClients, valueBytes, keys, threads, plot],
        examples: [.init("compare-members --members 7", "Seven members against three")])

    private static let failover = CommandDeclaration(
        "failover", summary: "Repeatedly kills the leader and measures how long writes stall.",
        discussion: """
            Runs a temporary cluster under load. Each round signals the leader, immediately sends a write to another \
            member, and measures the time from the signal to the response. The old leader is restarted before the next \
            round.
            """,
        flags: [rounds, stop, freeze, writers],
        examples: [
            .init("failover --rounds 200", "kill -9, two hundred times"),
            .init("failover --freeze --rounds 100", "Freeze the leader a hundred times"),
            .init("failover --stop", "Use graceful shutdowns instead"),
        ])

    private static let durability = CommandDeclaration(
        "durability", summary: "Kills all members at once, and reads every acknowledged write back.",
        discussion: """
            Each round writes to a temporary cluster until --writes are acknowledged, kills all members with SIGKILL \
            at a random moment, and restarts them. Every acknowledged write must then be present with its value and \
            revision. With --power-cut, unsynced data in the page cache is discarded too. If writes are lost, lists \
            them and exits with 1.
            """,
        flags: [rounds, writers, minimumWrites, powerCut, preload],
        examples: [
            .init("durability --rounds 20", "Crash all members twenty times"),
            .init("durability --power-cut --rounds 5", "As root: five power cuts"),
            .init(
                "durability --power-cut --rounds 1 --preload ./no-fdatasync.so",
                "Disable syncing to confirm that the check fails"),
        ])

    private static let disk = CommandDeclaration(
        "disk", summary: "Injects a disk fault on the leader and measures how long writes stall.",
        discussion: """
            Requires root. Runs a temporary cluster under load, with a separate file system for each member. 'full' \
            fills a tmpfs, 'fsync' causes a real fsync error by filling the tmpfs under an ext4 image, and 'hang' \
            freezes an ext4 file system.

            Measures the time from the fault to the first write acknowledged by a new leader. The fault is then \
            cleared. The member must recover (for 'fsync', by exiting and being restarted), and every acknowledged \
            write must be present. Exits with 1 if the stall exceeds its bound or any check fails.
            """,
        flags: [fault, diskRounds, diskWriters],
        examples: [
            .init("disk --fault full --rounds 5", "As root: fill the disk five times"),
            .init("disk --fault fsync", "As root: fsync fails for real"),
            .init("disk --fault hang --rounds 1", "As root: make disk writes hang"),
        ])

    private static let frozenLeader = CommandDeclaration(
        "frozen-leader", summary: "Checks that a paused and resumed leader serves no stale reads.",
        discussion: """
            Pauses the leader of a temporary cluster with SIGSTOP and sends it reads, both before and after the other \
            members commit a newer value. Then resumes the old leader. Exits with 1 if any read returns the stale \
            value.
            """,
        flags: [rounds],
        examples: [.init("frozen-leader --rounds 50", "Run fifty rounds")])

    private static let rollingUpgrade = CommandDeclaration(
        "rolling-upgrade", summary: "Checks a rolling upgrade and rollback under load.",
        discussion: """
            Starts a temporary cluster on the previous build (--old) under constant write load. One member at a time, \
            it upgrades to this build (--concordd) with the feature level capped, rolls back, upgrades again and \
            finally removes the cap. No request may fail, and no acknowledged write may be lost or duplicated. The \
            feature level must rise once all members support it, after which the previous build must refuse to start. \
            Tests/EndToEnd/run upgrade builds the last release and runs this command.
            """,
        flags: [previousBuild, upgradeWriters, writesBetween],
        examples: [
            .init("rolling-upgrade --old /tmp/previous/concordd", "Upgrade from that build to this one")
        ])
}
