import ConcordCommandLine

// The benchmarks for large snapshots and follower catch-up.
extension BenchDeclaration {
    static let membersCount = Flag("members", .integer(in: 1...9), default: "3", help: "Number of members.")
    static let state = Flag(
        "state", .size(in: (1 << 20)...(3 << 30)), default: "1GiB",
        help: "Total size of all values. Each member needs several times this much memory.")
    static let stateValueBytes = Flag(
        "value-bytes", .size(in: 64...(1 << 20)), default: "64KiB", help: "Size of each value.")
    static let stateWriters = Flag(
        "writers", .integer(in: 1...1000), default: "16", help: "Number of concurrent writers.")
    static let snapshots = Flag(
        "snapshots", .integer(in: 1...1000), default: "2",
        help: "Minimum number of snapshots per member during the overwrite phase. Two enclose a time without one.")
    static let snapshotAfter = Flag(
        "snapshot-after", .size(in: 4096...(1 << 40)), default: "64MiB",
        help: "Passed to the servers as --snapshot-after.")

    static let entries = Flag(
        "entries", .integer(in: 1...10_000_000), default: "100000",
        help: "Minimum number of log entries that the follower misses.")
    static let catchUpClients = Flag(
        "clients", short: "c", .integer(in: 1...1000), default: "16",
        help: "Number of closed-loop clients that write those entries to the leader.")
    static let catchUpWriters = Flag(
        "writers", .integer(in: 1...1000), default: "8",
        help: "Number of background writers, which run throughout and must never see an error.")
    static let catchUpSnapshotAfter = Flag(
        "snapshot-after", .size(in: 4096...(1 << 40)), default: "1MiB",
        help: "Passed to the servers as --snapshot-after.")

    static let snapshot = CommandDeclaration(
        "snapshot", summary: "Measures write latency during large snapshots, and restart time.",
        discussion: """
            Fills a temporary cluster and overwrites values until each member has taken enough snapshots. Then \
            restarts one member, followed by all members. Reports the snapshots, write latency with and without a \
            snapshot in progress, each member's longest event loop iteration and memory usage, and the time from start \
            to ready. Exits with 1 if the load causes an election.
            """,
        flags: [membersCount, state, stateValueBytes, stateWriters, snapshots, snapshotAfter],
        examples: [
            .init("snapshot --state 256MiB", "Three members with 256 MiB each"),
            .init("snapshot --members 1 --state 1GiB --json", "One member with 1 GiB, as JSON"),
        ])

    static let followerCatchUp = CommandDeclaration(
        "behind", summary: "Measures how quickly a lagging follower catches up.",
        discussion: """
            Kills a follower of a temporary cluster while retrying clients keep writing. Once the other members have \
            compacted the entries that it needs, the follower is restarted and must catch up from a snapshot. No \
            client may see an error, and all members must reach the same state.
            """,
        flags: [entries, catchUpClients, catchUpWriters, catchUpSnapshotAfter],
        examples: [.init("behind --entries 100000", "A hundred thousand entries behind")])
}
