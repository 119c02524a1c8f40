import ConcordCommandLine
import ConcordLoad

// The lock, watch and lease benchmarks.
extension BenchDeclaration {
    static let waiters = Flag(
        "waiters", .integer(in: 2...5000), default: "100", help: "Number of clients contending for one lock.")

    static let connections = Flag(
        "connections", .integer(in: 1...60_000), default: "10000",
        help: "Number of watchers, each on its own connection, spread across the members.")
    static let perConnection = Flag(
        "per-connection", .integer(in: 1...WatchLoad.watchesPerStreamMax), default: "1",
        help: "Number of watches that share each connection's stream.")
    static let depth = Flag(
        "depth", .list(of: .integer(in: 1...1000)), default: "1,8",
        help: "Maximum number of changes awaiting delivery. Each value gets its own run.")
    static let watchSeconds = Flag(
        "seconds", short: "s", .integer(in: 1...3600), default: "10", help: "Duration of each run, in seconds.")
    static let watchValueBytes = Flag(
        "value-bytes", .size(in: 0...(64 << 10)), default: "64", help: "Size of the watched value.")

    static let leasesCount = Flag(
        "leases", .integer(in: 1...100_000), default: "100000", help: "Number of leases to keep alive.")
    /// The TTL is capped so that renewals arrive within the server's 60 s idle connection timeout.
    static let ttl = Flag(
        "ttl", .duration(in: .seconds(3) ... .seconds(120)), default: "60s",
        help: "TTL of each lease. Leases are renewed three times per TTL.")
    static let batch = Flag(
        "batch", .integer(in: 1...10_000), default: "1000", help: "Number of leases renewed per request.")
    static let leaseSeconds = Flag(
        "seconds", short: "s", .integer(in: 1...3600), default: "40", help: "How long to keep renewing, in seconds.")

    static let locks = CommandDeclaration(
        "locks", summary: "Compares uncontended and contended locks with plain writes.",
        discussion: """
            Runs three workloads on a temporary cluster: one client writing, one client acquiring and releasing a \
            lock, and many clients contending for one lock, so that every operation is a hand-off. The workloads \
            alternate over several rounds, and the median is reported.
            """,
        flags: [compareRounds, compareSeconds, waiters],
        examples: [.init("locks --waiters 100", "One lock, a hundred clients")])

    static let watches = CommandDeclaration(
        "watches", summary: "Measures watch fan-out speed and memory per watcher.",
        discussion: """
            On a temporary cluster, all watchers watch one node. One client updates it whenever fewer than --depth \
            changes are awaiting delivery. Exits with 1 if a watcher misses a change or receives one twice or out of \
            order. With --per-connection, each stream watches that many nodes, and a change is a transaction that writes \
            them all.

            Memory is measured as growth of the members' resident set (VmRSS). The cost of a connection is taken after \
            three reads on each. The cost of a watch is the further growth after each has received one change.
            """,
        flags: [membersCount, connections, perConnection, depth, watchSeconds, watchValueBytes],
        examples: [
            .init("watches --connections 10000", "Ten thousand watchers at three members"),
            .init("watches --connections 100 --per-connection 100", "Ten thousand watches on shared streams"),
            .init("watches --members 1 --connections 8000 --depth 1", "Put all watchers on a single member"),
        ])

    static let leases = CommandDeclaration(
        "leases", summary: "Measures the leader's CPU cost of keeping many leases alive.",
        discussion: """
            Renews leases in batches on a temporary cluster, three times per TTL, and reports the leader's CPU usage \
            with and without them. Exits with 1 if a lease expires or the Raft log grows, because only the first \
            keep-alive of a lease may cause a write.
            """,
        flags: [leasesCount, ttl, batch, leaseSeconds],
        examples: [.init("leases --leases 100000 --ttl 60s", "Keep 100,000 one-minute leases alive")])
}
